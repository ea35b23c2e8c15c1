package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/shard/admin"
)

const (
	// unsyncedLimit is for how long writes may wait for the disk, or fail, before that is a
	// problem.
	unsyncedLimit = time.Second
	// hangLimit is for how much longer they may wait before the disk counts as dead.
	hangLimit = 9 * time.Second
)

// Space is what the disk of a node has left, in bytes. See [paxos.Space] for Room and Later.
type Space struct {
	// Low says that the node saves space.
	Low                        bool
	Free, Reserve, Room, Later int64
}

// unsyncedLimit returns for how long a write may wait for the disk.
func (n *Node) unsyncedLimit() time.Duration {
	if n.Durability == "async" {
		return max(unsyncedLimit, n.LossWindow)
	}
	return unsyncedLimit
}

// DiskIsDead reports whether the writes of a replica's journal keep failing, or hang.
func (n *Node) DiskIsDead(r *Replica) bool {
	j := &r.Journal
	return j.Failing && time.Duration(j.Stalled) >= unsyncedLimit || time.Duration(max(j.Stalled, j.Unsynced)) >= n.unsyncedLimit()+hangLimit
}

// ofSpace returns the warning that the disk of a node is short of space.
func (n *Node) ofSpace() (p admin.Problem, low bool) {
	s := &n.Space
	effect := "it writes checkpoints sooner, and keeps only one for each shard"
	if s.Room <= 0 {
		effect = "it stores only what its shards cannot do without"
	}
	return admin.Problem{Cause: admin.CauseDiskSpace, Severity: admin.Warning, Resolved: "the disk has enough space again", Text: fmt.Sprintf(
		"the disk is short of space: %s has %d MiB free, and the node keeps a reserve of %d MiB; %s. Free space there, or delete keys",
		n.DataDir, s.Free>>20, s.Reserve>>20, effect)}, s.Low
}

// rests returns the problem of a replica that stores no entries.
func (s *diagnosis) rests() admin.Problem {
	if s.node.DiskIsDead(s.Replica) {
		return admin.Problem{} // see ofJournal
	}
	p := s.problem(admin.CauseDiskSpace, admin.Failure, "the replica stores no writes, because %s has no space for them, and the shard depends on "+
		"the other members; do not stop another node. It catches up when you have freed space there, or deleted keys", s.node.DataDir)
	if space := &s.node.Space; space.Later > max(space.Room, 0) { // its checkpoints make room
		p.Severity = admin.Passing
	}
	p.Resolved = "the replica stores writes again"
	return p
}

// ofJournal reports a disk that is dead, or cannot follow the writes.
func (s *diagnosis) ofJournal() admin.Problem {
	j := &s.Journal
	age, limit := time.Duration(max(j.Unsynced, j.Stalled)), s.node.unsyncedLimit()
	var p admin.Problem
	switch {
	case s.node.DiskIsDead(s.Replica):
		if s.reported(admin.CauseDisk) {
			return p
		}
		p = s.deadDisk()
	case age < limit:
		return p
	default:
		p = s.slowDisk(limit)
	}
	p.Since = s.now.Add(-age).Round(time.Millisecond)
	return p
}

func (s *diagnosis) deadDisk() admin.Problem {
	what := "hang"
	if s.Journal.Failing {
		what = "fail: " + s.Journal.LastFailure
	}
	p := s.problem(admin.CauseDisk, admin.Failure, "the disk does not store the journal, and the shard depends on the other members; "+
		"do not stop another node, and repair or replace the disk. Writes to %s %s", s.node.DataDir, what)
	p.Resolved = "the disk works again"
	return p
}

func (s *diagnosis) slowDisk(limit time.Duration) admin.Problem {
	effect, severity := "the shard depends on the disks of the other members", admin.Warning
	if s.Waits {
		severity, effect = admin.Failure, "the replica pauses until the disk has them"
	}
	p := s.problem(admin.CauseUnsynced, severity, "the disk does not keep up: writes wait for %s for more than %v, and %s", s.node.DataDir, limit, effect)
	if s.Journal.LastFailure != "" {
		p.Text += "; the last failure was: " + s.Journal.LastFailure
	}
	p.Resolved = "the disk has caught up"
	return p
}

// reported reports whether a part of the node has found a problem of the replica's shard itself.
func (s *diagnosis) reported(cause admin.Cause) bool {
	return slices.ContainsFunc(s.node.Reported, func(p admin.Problem) bool { return p.Cause == cause && p.Shard != nil && *p.Shard == s.Group })
}

// ofFullDisks returns the problem that the shard refuses writes for lack of disk space. It is a
// warning, because deletes need nodes that are ready.
func (s *diagnosis) ofFullDisks() admin.Problem {
	p := s.problem(admin.CauseFull, admin.Warning, "full: writes are refused, except for deletes, because no majority of the members has disk space "+
		"for them, and %s has the least; free space on their disks, or delete keys", s.Transactions.DiskFullAt)
	p.Resolved = "the shard takes all writes again"
	return p
}
