package dump

import (
	"fmt"
	"io"
	"strings"
)

// foreignFiles are what a dump is often turned into, known by some bytes at an offset.
var foreignFiles = []struct {
	offset      int
	magic, what string
}{
	{0, "\x1f\x8b", "is compressed with gzip: unpack it with gunzip"},
	{0, "\x28\xb5\x2f\xfd", "is compressed with zstd: unpack it with unzstd"},
	{0, "\xfd7zXZ", "is compressed with xz: unpack it with unxz"},
	{0, "BZh", "is compressed with bzip2: unpack it with bunzip2"},
	{0, "\x04\x22\x4d\x18", "is compressed with lz4: unpack it with unlz4"},
	{0, "PK\x03\x04", "is a zip archive: unpack it with unzip"},
	{0, "7z\xbc\xaf", "is a 7z archive: unpack it with 7z x"},
	{257, "ustar", "is a tar archive: unpack it with tar -xf"},
	{0, "age-encryption.org", "is encrypted with age: decrypt it"},
	{0, "Salted__", "is encrypted with openssl: decrypt it"},
	{0, "-----BEGIN ", "is encrypted: decrypt it"},
	{0, "REDIS", "is a dump of Redis, which anode cannot read"},
	{0, "\xff\xfe", "was saved as UTF-16 text, as by > in PowerShell, and is damaged: use 'anode dump FILE'"},
	{0, "dumped: ", "has only the summary that 'anode dump FILE' prints: the dump is in FILE"},
}

// identifyBytes is how much of a file shows its kind.
const identifyBytes = 512

// identify returns an error that says what a file is, if it is of a known kind and no dump.
func identify(f io.ReaderAt) error {
	head, err := io.ReadAll(io.NewSectionReader(f, 0, identifyBytes))
	if err != nil {
		return err
	}
	if len(head) == 0 {
		return damaged("this file is empty")
	}
	for _, kind := range foreignFiles {
		if len(head) > kind.offset && strings.HasPrefix(string(head[kind.offset:]), kind.magic) {
			return fmt.Errorf("this file %s", kind.what)
		}
	}
	return nil
}
