package backup

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/anodekv/anode/internal/parse"
)

// indexFile has the index of a journal's backup, in its directory: a checksum, and JSON. Another
// format needs another name.
const indexFile = "index-1"

// index is what reading a journal's log has shown. Its file only saves the time to read the log
// again, so it may be missing, outdated or damaged.
type index struct {
	// Sizes are those of the segments that were read, by their positions.
	Sizes map[uint64]int64 `json:"Sizes"`
	// EndsWithTail is [journal.History.HasTail] for these segments.
	EndsWithTail bool   `json:"EndsWithTail,omitempty"`
	Runs         []*run `json:"Runs"`
	// Unloadable has the errors of the checkpoints that were read beyond their heads, and failed.
	Unloadable map[uint64]string `json:"Unloadable"`
}

// maxIndexBytes bounds the file. Without it, the journal is read again.
const maxIndexBytes = 16 << 20

func readIndex(dir string) (x index) {
	b, err := parse.ReadFile(filepath.Join(dir, indexFile), maxIndexBytes)
	if err != nil || len(b) < crc32.Size {
		return index{}
	}
	if text := b[crc32.Size:]; binary.LittleEndian.Uint32(b) != crc32.ChecksumIEEE(text) || json.Unmarshal(text, &x) != nil {
		return index{}
	}
	return x
}

// write overwrites the file, because a new one would cost several blocks of metadata for each shard
// and timestamp. The checksum shows a reader what is torn.
func (x *index) write(dir string) error {
	text, err := json.Marshal(x)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(dir, indexFile), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	file := append(binary.LittleEndian.AppendUint32(nil, crc32.ChecksumIEEE(text)), text...)
	_, err = f.Write(file)
	return errors.Join(err, f.Truncate(int64(len(file))), f.Close())
}

// compare reports whether the index is still valid for some segments: the oldest may be gone, and
// the log may have grown at its end. The records of a tail may have moved to other files.
func (x *index) compare(sizes map[uint64]int64) (valid, grown bool) {
	if len(x.Sizes) == 0 {
		return false, true
	}
	lasting := slices.Sorted(maps.Keys(x.Sizes))
	if x.EndsWithTail {
		tail := lasting[len(lasting)-1]
		lasting, grown = lasting[:len(lasting)-1], sizes[tail] != x.Sizes[tail]
	}
	first, last := slices.Min(slices.Collect(maps.Keys(sizes))), uint64(0)
	for _, position := range lasting {
		if position >= first && sizes[position] < x.Sizes[position] {
			return false, true
		}
		last = position
	}
	for position, size := range sizes {
		if size != x.Sizes[position] {
			if position < last {
				return false, true
			}
			grown = true
		}
	}
	return true, grown
}
