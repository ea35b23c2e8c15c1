package leader

import (
	"fmt"
	"math"
	"slices"

	"github.com/anodekv/anode/txn"
)

// diskCopies is how many times its size a command can take of a disk's room: in the journal, and
// twice in the checkpoint for which the node keeps a reserve, as data and as history for watches.
const diskCopies = 3

// DiskRoom is what the disks of a shard can take, in bytes.
type DiskRoom struct {
	// Now is what the leader and a majority can store. Later is what a majority can store after
	// its checkpoints.
	Now, Later int64
	// Shared is among how many shards the room is divided while several commands are in flight.
	Shared int
	// Node is the node with the least room.
	Node string
}

// NoDiskLimit is the room of a shard whose disks report none.
var NoDiskLimit = DiskRoom{Now: math.MaxInt64, Later: math.MaxInt64, Shared: 1}

// diskLimit keeps the log out of the reserves of the disks. Unlike in memory, an overwrite takes
// room there.
type diskLimit struct {
	DiskRoom
	memory *memoryLimit

	// refused is the room that the last refused command has needed. wanted is the same for one that
	// waits, until the owner has taken it.
	refused, wanted int64
}

// SetDiskRoom sets what the disks of the shard can take. It returns the room for which a command
// has waited since the last call, or 0.
func (l *Leader) SetDiskRoom(room DiskRoom) (wanted int64) {
	l.disk.DiskRoom, wanted, l.disk.wanted = room, l.disk.wanted, 0
	return wanted
}

// full reports whether there is no room for ordinary writes: for the last one that was refused, or
// for the longest key. A shard that only refuses large values is not full.
func (d *diskLimit) full() bool {
	return d.Later < min(max(d.refused, diskCopies*txn.MaxKeyBytes), diskCopies*quickBytes)
}

// check returns why a new request must wait for disk space or is refused, or nil.
func (d *diskLimit) check(r *request) *txn.Refusal {
	needs, inFlight := int64(diskCopies*len(r.bytes)), int64(diskCopies*d.memory.inFlight.bytes)
	if (needs+inFlight)*int64(d.Shared) <= d.Now || !d.takesRoom(r) {
		return nil
	}
	switch {
	case needs > max(d.Now, d.Later):
		d.refused = needs
		return &txn.Refusal{Reason: txn.ReasonOutOfMemory, Detail: fmt.Sprintf(
			"no majority of the shard's nodes has disk space for %d kB, and node %s has the least: free space there, or delete keys",
			needs/1e3+1, d.Node)}
	case needs > d.Now:
		d.wanted = needs
		return &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: fmt.Sprintf("the disk of node %s is short of space, or fails", d.Node)}
	case inFlight > 0:
		return &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "the disks are nearly full, and other writes are in flight"}
	}
	return nil
}

// takesRoom reports whether a request needs room outside of the reserve. Deletes and the outcomes
// of transactions need none. Nor does small work that shrinks the data, such as the removal of an
// element, which also overwrites the size of its collection.
func (d *diskLimit) takesRoom(r *request) bool {
	work := r.work()
	if !writesValues(work) {
		return false
	}
	deletes := slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return w.Delete })
	return !deletes || len(r.bytes) > quickBytes || d.memory.growth(work) >= 0 && !txn.AsksForReserve(work)
}
