package journal

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/opendir"
)

// Asynchronous writes do the same as usual ones, and so does the journal where the system has no
// more of them.
func TestAsynchronousWrites(t *testing.T) {
	dir, err := opendir.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	opened, size, err := (&system{dir}).open("file")
	if err != nil || size != 0 {
		t.Fatal(size, err)
	}
	defer opened.close()
	f := opened.(*systemFile)
	f.oneRequest = true // this test needs no durability
	p, got := aligned(4*block), aligned(4*block)
	readOnly, err := os.Open(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	defer readOnly.Close()
	offset := int64(0)
	check := func(way string) {
		t.Helper()
		for i := range 10 { // each write overwrites a part of the one before, and extends the file
			copy(p, bytes.Repeat([]byte{way[0], byte(i)}, len(p)/2))
			if err := f.write(offset, p[:block], p[block:3*block], p[3*block:]); err != nil {
				t.Fatalf("%s: %v", way, err)
			}
			if _, err := f.ReadAt(got, offset); err != nil || !bytes.Equal(got, p) {
				t.Fatalf("%s: the file has other data, %v", way, err)
			}
			offset += block
		}
		if info, err := f.Stat(); err != nil || info.Size() != offset+3*block {
			t.Errorf("%s: the file has %d bytes, want %d, %v", way, info.Size(), offset+3*block, err)
		}
		if err := (&systemFile{File: readOnly, size: f.size, oneRequest: true}).write(0, p); !errors.Is(err, unix.EBADF) {
			t.Errorf("%s: a write to a file that is open for reading: %v", way, err)
		}
	}
	check("asynchronous")

	// Without descriptors, the system makes no other writer.
	w := takeAsyncWriter()
	if w == nil {
		t.Skip("the system has no asynchronous writes")
	}
	defer w.release()
	for len(idleWriters.all) > 0 { // earlier tests may have left some
		defer takeAsyncWriter().release()
	}
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
			t.Error(err)
		}
	}()
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	if err := writeAsync(f.File, 0, p); !errors.Is(err, unix.EAGAIN) {
		t.Fatalf("an asynchronous write without descriptors: %v", err)
	}
	check("usual")
}
