package server

import (
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

// SmallDisk is a disk that holds one data directory. Its writes never fail, but it remembers how
// full it has been.
type SmallDisk struct {
	total int64
	// Taken is what other programs take.
	Taken atomic.Int64
	// LeastFree is the least that any measurement has found.
	LeastFree atomic.Int64
}

var smallDisks sync.Map // by directory

func init() {
	system := statDisk
	statDisk = func(dir string) (total, free int64, err error) {
		found, ok := smallDisks.Load(dir)
		if !ok {
			return system(dir)
		}
		d := found.(*SmallDisk)
		free = d.total - d.Taken.Load()
		_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
			if err != nil {
				return nil //nolint:nilerr // the node has just removed it
			}
			if info, err := e.Info(); err == nil {
				free -= info.Size()
			}
			return nil
		})
		d.LeastFree.Store(min(d.LeastFree.Load(), free))
		return d.total, max(free, 0), nil
	}
}

// Leave lets other programs take all but some bytes of what is free.
func (d *SmallDisk) Leave(dir string, bytes int64) {
	_, free, _ := statDisk(dir)
	d.Taken.Add(free - bytes)
}

// UseSmallDisk puts a data directory on a disk of some bytes.
func UseSmallDisk(tb testing.TB, dir string, total int64) *SmallDisk {
	d := &SmallDisk{total: total}
	d.LeastFree.Store(total)
	smallDisks.Store(dir, d)
	tb.Cleanup(func() { smallDisks.Delete(dir) })
	return d
}
