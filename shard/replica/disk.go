package replica

import (
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/times"
)

var (
	// ErrBadPromise is returned for a damaged promise file. The replica must not start: without its
	// promise it could vote twice.
	ErrBadPromise = errors.New("promise file is damaged")
	// ErrOldPromise is returned for a promise file of an earlier build. The replica must not start,
	// because that build numbered views in another way.
	ErrOldPromise = errors.New("promise file was written by an earlier build of anode, whose data this one cannot use")
	// ErrForeignPromise is returned for the promise of another replica. The replica must not start,
	// because its own promise is somewhere else.
	ErrForeignPromise = errors.New("promise file belongs to another replica")
)

// Disk stores the promise of one replica. Save returns when the promise is on stable storage. It
// may fail at any time, and is then called again.
type Disk interface {
	// Load returns the last saved promise, and false if there is none.
	Load() (paxos.Promise, bool, error)
	Save(paxos.Promise) error
}

// Load is like [Disk.Load], but knows the mark that [Erase] may have left.
func Load(disk Disk) (p paxos.Promise, written bool, err error) {
	p, written, err = disk.Load()
	return p, written && (p.Cluster != 0 || p.Incarnation != 0), err
}

// Erase deletes the promise of a replica that has ended for good. A disk other than a
// [PromiseFile] gets the zero promise, which [Load] takes for none.
func Erase(disk Disk) error {
	if file, ok := disk.(*PromiseFile); ok {
		return file.remove()
	}
	return disk.Save(paxos.Promise{})
}

// Boot begins a new incarnation of a replica. It loads the promise, raises the incarnation and
// syncs it, before the replica sends anything. If there is no promise, it makes the first one,
// which says who the replica is. The numbers are not compared once the members have changed, or
// if one of them is [paxos.Guest].
func Boot(disk Disk, first paxos.Promise) (paxos.Promise, error) {
	p, err := Recall(disk, first)
	if err != nil {
		return p, err
	}
	p = p.NextIncarnation()
	err = disk.Save(p)
	for errors.Is(err, ErrDiskHangs) { // a starting replica has nothing else to do
		time.Sleep(time.Duration(times.SaveEvery))
		err = disk.Save(p)
	}
	return p, err
}

// Recall returns the promise from which [Boot] would go on, or why it would refuse that promise. It
// writes nothing.
func Recall(disk Disk, first paxos.Promise) (paxos.Promise, error) {
	p, written, err := Load(disk)
	if err != nil {
		return p, err
	}
	if !written {
		p = first
	}
	if p.Bootstrap == 0 { // written by a version without bootstrap numbers
		p.Bootstrap = first.Bootstrap
	}
	numbered := first.Replica != paxos.Guest && p.Replica != paxos.Guest && p.Formation.Epoch.Configuration() == 0
	if p.Cluster != first.Cluster || p.Group != first.Group || numbered && p.Replica != first.Replica {
		return p, fmt.Errorf("%v: %w: it belongs to replica %d of shard %d in cluster %d, and this is replica %d of shard %d in cluster %d: give every node its own data directory",
			disk, ErrForeignPromise, p.Replica, p.Group, uint64(p.Cluster), first.Replica, first.Group, uint64(first.Cluster))
	}
	if p.Bootstrap != first.Bootstrap {
		return p, fmt.Errorf("%v: %w: it was written in an earlier cluster: move the data directory away, and the replica copies its data from the others",
			disk, ErrForeignPromise)
	}
	return p, nil
}

// MemoryDisk stores a promise in memory, for demos and tests that restart replicas in one process.
// Only one replica may use it at a time.
type MemoryDisk struct {
	promise paxos.Promise
	written bool
}

func (*MemoryDisk) String() string { return "promise in memory" }

// Load returns what was saved last.
func (d *MemoryDisk) Load() (paxos.Promise, bool, error) { return d.promise, d.written, nil }

// Save keeps the promise.
func (d *MemoryDisk) Save(p paxos.Promise) error {
	d.promise, d.written = p, true
	return nil
}
