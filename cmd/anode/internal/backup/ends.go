package backup

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// Damage makes a journal look shorter than it is, or hides it altogether. Then an old backup of
// another node can seem to be the newest one. So a restore finds out how far each journal goes
// without a replay, and compares.

// journalEnd is how far the backup of a journal goes.
type journalEnd struct {
	journal.End
	dir string
	// lost is the time of day that the journal has reached in files that are missing or cannot be
	// read, or 0.
	lost txn.Timestamp
	// lostSegment means that a whole segment is among them.
	lostSegment bool
	// cut says why no run gets to the end, or is nil. An unusable run counts, see damage.go.
	cut error
}

// journalEnds are those of several journals.
type journalEnds []*journalEnd

// readEnd measures a journal. Its backup may be running, so the order is index, last entry, replay:
// without damage, each of them gets at least as far as the one before.
func readEnd(dir string) *journalEnd {
	indexed := readIndex(dir)
	x := &journalEnd{End: journal.ReadEnd(dir), dir: dir}
	if len(indexed.Runs) == 0 {
		return x
	}
	last := indexed.Runs[len(indexed.Runs)-1]
	if last.Last > x.Position {
		x.lost = cmp.Or(last.Wall, last.End)
		for first := range indexed.Sizes {
			x.lostSegment = x.lostSegment || first >= x.Position
		}
	}
	return x
}

// readEnds measures all journals of an archive.
func readEnds(dir string) (all journalEnds) {
	const journals = "shard-*/journal-*"
	found := opendir.Glob(dir, journals)
	if len(found) == 0 {
		found = opendir.Glob(dir, "*/"+journals)
	}
	for _, dir := range found {
		all = append(all, readEnd(dir))
	}
	return all
}

// endOfNode returns the time of day up to which a node was backed up. If none of its journals shows
// that, it may be later than any other.
func (all journalEnds) endOfNode(node string) (end txn.Timestamp) {
	for _, x := range all {
		if x.node() == node {
			end = max(end, x.wall())
		}
	}
	return cmp.Or(end, twopc.Never)
}

// wall returns the time of day of the last entry.
func (x *journalEnd) wall() txn.Timestamp { return txn.Timestamp(x.Proposed) }

// node returns the directory of the journal's node.
func (x *journalEnd) node() string { return filepath.Dir(filepath.Dir(x.dir)) }

// hasLost reports whether the journal in a directory has lost its end.
func (all journalEnds) hasLost(dir string) bool {
	return slices.ContainsFunc(all, func(x *journalEnd) bool { return x.dir == dir && x.lost != 0 })
}

// stopped reports whether the backup of a shard ends with an orderly stop of its node.
func (a *Archive) stopped() bool {
	return slices.ContainsFunc(a.replicas, func(replicas []*replica) bool {
		return len(replicas) > 0 && slices.ContainsFunc(a.ends, func(x *journalEnd) bool {
			return x.Closed && x.dir == longest(replicas).dir
		})
	})
}

// compare finds out which journals of an archive are cut short. It returns warnings.
func (all journalEnds) compare(a *Archive) (warnings []error) {
	usable := byDir(a.replicas)
	for _, x := range all {
		if r := usable[x.dir]; r != nil {
			x.cut = r.shortOf(x)
		} else {
			undescribed := fmt.Errorf("%s is missing, or lacks a shard", filepath.Join(x.node(), infoFile))
			x.cut = cmp.Or(a.cutOff[x.dir], a.unread[x.dir], undescribed)
			if errors.Is(x.cut, journal.ErrNone) {
				x.cut = fmt.Errorf("%w; copy that directory again, or move it out of the backup", x.cut)
			}
			if x.Position == 0 && x.lost == 0 { // nothing is left of it
				x.lost = all.endOfNode(x.node())
			}
		}
		switch {
		case x.cut != nil:
			warnings = append(warnings, x.cut)
		case x.lost != 0:
			// This is a whole backup of an earlier time, as a copy of a running one usually is.
			warnings = append(warnings, fmt.Errorf("%s ends at %s, but its index at %s: "+
				"it was probably copied while the backup ran", x.dir, formatTime(x.wall()), formatTime(x.lost)))
		}
	}
	return warnings
}

// shortOf says why no run gets to the end of the journal. It returns nil if one does, or if only
// the last timestamp waits for a checkpoint.
func (r *replica) shortOf(x *journalEnd) error {
	switch {
	case r.last().Damage != "":
		return errors.New(r.last().Damage)
	case r.hiddenEnd() != nil:
		return r.hiddenEnd()
	case x.lost != 0 && x.Torn != nil:
		return x.Torn
	case x.lostSegment && !near(x.lost, x.wall()):
		return fmt.Errorf("%s lacks its newest log file, which went on until %s", r.dir, formatTime(x.lost))
	case r.reaches(x.Position):
		return nil
	case r.Unbroken(r.last().Last) < x.Position:
		return fmt.Errorf("%s goes on until %s, but records after %s are missing or damaged",
			r.dir, formatTime(x.wall()), formatTime(r.end))
	case !near(x.wall(), r.wall): // a snapshot has replaced the state
		return fmt.Errorf("%s goes on until %s, but its checkpoint after %s is missing, or not saved yet",
			r.dir, formatTime(x.wall()), formatTime(r.end))
	}
	return nil
}

// reaches reports whether a replay gets to a position. The last checkpoint begins no run while its
// rollback is due, and yet nothing is missing then.
func (r *replica) reaches(position uint64) bool {
	reached := r.last().Last
	if reached < position && len(r.Checkpoints) > 0 {
		// An error only says why it stops.
		reached, _ = r.NewSkimmer(slices.Max(r.Checkpoints), &span{}).Read(func() bool { return false })
	}
	return reached >= position
}

// unreplaced returns the errors of a shard's journals that are cut short, unless a whole one goes
// about as far.
func (all journalEnds) unreplaced(id topology.ID) (why error) {
	all = slices.DeleteFunc(slices.Clone(all), func(x *journalEnd) bool {
		return filepath.Dir(x.dir) != shardDir(x.node(), id)
	})
	for _, x := range all {
		if x.cut != nil && !slices.ContainsFunc(all, x.replacedBy) {
			why = errors.Join(why, x.cut)
		}
	}
	return why
}

// replacedBy reports whether another journal is whole, and ends at most a moment earlier. Ops say
// which one is earlier, because clocks may have been set.
func (x *journalEnd) replacedBy(other *journalEnd) bool {
	if other.cut != nil || other.wall()+lagTime < x.lost {
		return false
	}
	return other.Op >= x.Op || near(x.wall(), other.wall())
}
