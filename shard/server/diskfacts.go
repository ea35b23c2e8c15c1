package server

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/base/wait"
	"github.com/anodekv/anode/internal/shard/backupage"
)

// diskFacts has all that the status needs from the data directory. One goroutine reads it there, so
// that a disk that hangs cannot hold up the status, which reports it.
type diskFacts struct {
	task    diskTask
	room    atomic.Pointer[int64]
	backups atomic.Pointer[backupage.Times]
}

// watch renews the facts until the node stops.
func (f *diskFacts) watch(run context.Context, dir string) {
	for again := true; again; again = wait.Sleep(run, watchEvery) {
		f.task.step()
		if s := (unix.Statfs_t{}); unix.Statfs(dir, &s) == nil {
			f.room.Store(new(int64(s.Bavail * uint64(s.Bsize))))
		} else {
			f.room.Store(nil)
		}
		f.backups.Store(new(backupage.Read(dir)))
		f.task.end(nil)
	}
}

// free returns the room that is left, or -1.
func (f *diskFacts) free() int64 {
	if free := f.room.Load(); free != nil {
		return *free
	}
	return -1
}

// backupSeconds returns the age for each mode in which a backup has run.
func (f *diskFacts) backupSeconds() map[string]uint64 {
	ages := map[string]uint64{}
	if times := f.backups.Load(); times != nil {
		for mode, last := range *times {
			ages[string(mode)] = uint64(time.Since(last).Abs().Seconds())
		}
	}
	return ages
}
