package backup

import (
	"errors"
	"path/filepath"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// Report says what the directory of all nodes can restore.
type Report struct {
	// Times disregards the shards in Absent and Elsewhere.
	Times Times
	// Absent are the shards of the bootstrap that the directory lacks, as if each node has one of
	// its own. Elsewhere are those for which an empty directory says that this is intended.
	Absent, Elsewhere []topology.ID
	// Behind is that of [Archive.Behind]. Stranded are the shards that have moved to nodes without
	// a recent backup here, or were added there.
	Behind, Stranded []topology.ID
	// Damaged is that of [Archive].
	Damaged []error

	// Shards counts the shards with slots of this node, and Of those of the cluster.
	Shards, Of int
	// Saved is the time up to which the shards of this node are saved.
	Saved time.Time
	// Changed is the time of the last entry of these shards that did more than move a clock.
	Changed time.Time
	// CutOff names the damaged checkpoints because of which Saved stands still.
	CutOff error

	journals []string // that still grow
}

// Follow prepares for frequent reports. They then leave the logs of running backups to those, and
// can be a few seconds behind them.
func (b *Backup) Follow() { b.archive.follows = true }

// Report reads what is new in the directory of all nodes.
func (b *Backup) Report() (*Report, error) {
	a := b.archive
	if err := a.refresh(); err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	a.learn(b.known) // a full disk may lack it
	r := &Report{Damaged: a.Damaged}
	saved, changed := twopc.Never, txn.Timestamp(0)
	for _, s := range b.shards {
		r.journals = append(r.journals, s.Dir())
		if !a.info.vacant(s.id) {
			r.Shards++
			saved = min(saved, a.savedUntil(s.id, s.Dir()))
			changed = max(changed, a.changedAt(s.id, s.Dir()))
			r.CutOff = errors.Join(r.CutOff, a.cutOff[s.Dir()])
		}
	}
	var excused slots.Set
	for id := range topology.ID(len(a.replicas)) {
		if a.info.vacant(id) {
			continue
		}
		r.Of++
		switch members := b.membersOf(id); {
		case slices.Contains(members, b.node.Name):
			continue
		case a.has(id, "journal-*") || a.info.added(id) && !a.has(id, ""):
			if a.stranded(id, members) {
				r.Stranded = append(r.Stranded, id)
			}
			continue
		case a.has(id, ""):
			r.Elsewhere = append(r.Elsewhere, id)
		default:
			r.Absent = append(r.Absent, id)
		}
		g := wire.ShardID(id)
		excused = excused.Union(slots.AtBootstrap(a.shardMap(), g)).Union(b.entries.Of(a.shardMap(), g).Slots)
	}
	r.Times, r.Saved, r.Changed = a.times(true, excused), timeOf(saved), timeOf(changed)
	if len(r.Times) > 0 && len(excused) == 0 {
		r.Behind = a.Behind(r.Times.Last().To)
	}
	return r, nil
}

func (b *Backup) membersOf(id topology.ID) []string {
	if int(id) >= len(b.top.Groups) { // another node has heard of it first
		return nil
	}
	return b.top.Groups[id].Members
}

// savedUntil returns the last time that one journal has, or 0.
func (a *Archive) savedUntil(id topology.ID, dir string) (end txn.Timestamp) {
	for _, p := range covered(slices.DeleteFunc(slices.Clone(a.replicas[id]), func(r *replica) bool { return r.dir != dir }), true) {
		end = max(end, p.To)
	}
	return end
}

// changedAt returns [replica.changed] of one journal, or 0.
func (a *Archive) changedAt(id topology.ID, dir string) txn.Timestamp {
	for _, r := range a.replicas[id] {
		if r.dir == dir {
			return r.changed
		}
	}
	return 0
}

// has reports whether a pattern matches in any node's directory of a shard.
func (a *Archive) has(id topology.ID, pattern string) bool {
	return len(opendir.Glob(a.dir, filepath.Join(shardDir("*", id), pattern))) > 0
}

// stranded reports whether the archive has a shard from none of its members, or much longer from a
// former one.
func (a *Archive) stranded(id topology.ID, members []string) bool {
	present := slices.DeleteFunc(slices.Clone(a.replicas[id]), func(r *replica) bool {
		return !slices.ContainsFunc(members, func(name string) bool { return dirName(name) == filepath.Base(r.node) })
	})
	return len(present) == 0 || lastEnd(a.replicas[id]) > lastEnd(present)+lagTime
}
