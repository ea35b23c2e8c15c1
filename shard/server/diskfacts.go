package server

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/backupage"
)

// diskFacts has all that the status needs from the data directory. One goroutine reads it there, so
// that a disk that hangs cannot hold up the status, which reports it.
type diskFacts struct {
	task        diskTask
	room        atomic.Pointer[int64]
	backups     atomic.Pointer[backupage.Times]
	directories atomic.Pointer[map[backupage.Backup]time.Time]
}

// watch renews the facts until the node stops.
func (f *diskFacts) watch(run context.Context, dir string) {
	for again := true; again; again = wait.Sleep(run, watchEvery) {
		f.task.step()
		if _, free, err := statDisk(dir); err == nil {
			f.room.Store(&free)
		} else {
			f.room.Store(nil)
		}
		f.backups.Store(new(backupage.Read(dir)))
		f.directories.Store(new(backupage.ByDirectory(dir)))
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

// backupAges returns the age of each backup directory, and the highest age for each mode.
func (f *diskFacts) backupAges() (all []admin.BackupStatus, byMode map[string]uint64) {
	byMode = map[string]uint64{}
	if times := f.directories.Load(); times != nil {
		for b, last := range *times {
			mode, age := string(b.Mode), uint64(time.Since(last).Abs().Seconds())
			all = append(all, admin.BackupStatus{Mode: mode, Metadata: b.Directory, Age: age})
			byMode[mode] = max(byMode[mode], age)
		}
	}
	slices.SortFunc(all, func(a, b admin.BackupStatus) int {
		return cmp.Or(cmp.Compare(a.Metadata, b.Metadata), cmp.Compare(a.Mode, b.Mode))
	})
	return all, byMode
}
