package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// Dump writes a dump of the cluster at a time, with its users and all revocations. The zero time
// stands for the end of the backup. Meanwhile $TMPDIR needs room for the data. out may be nil, see
// [dump.Write].
func (a *Archive) Dump(at time.Time, out, progress io.Writer) (dump.Summary, error) {
	for {
		s, err := a.tryDump(at, out, progress)
		if !errors.Is(err, errWrongIndex) {
			return s, err
		}
		if err := a.refresh(); err != nil {
			return s, err
		}
	}
}

// errWrongIndex means that the time of a dump has to be chosen again. Nothing is written yet.
var errWrongIndex = errors.New("a log lacks a time that its index has")

func (a *Archive) tryDump(at time.Time, out, progress io.Writer) (s dump.Summary, err error) {
	then := shifts{}
	t, err := a.choose(at, then)
	if err != nil {
		return s, err
	}
	var parts partFiles
	for range a.replicas {
		f, err := os.CreateTemp("", "anode-restore-*.part")
		if err != nil {
			return s, err
		}
		defer f.Close()
		if err := os.Remove(f.Name()); err != nil {
			return s, err
		}
		parts.byShard = append(parts.byShard, f)
	}
	if out == nil {
		parts.blank = make([]byte, txn.MaxValueBytes)
	}
	var later error // why no later time is restored
	for {
		c, err := a.cutAt(parts, t, then, progress)
		switch {
		case err != nil:
			return s, err
		case len(c.orphans) == 0:
			a.Restoring = c.restoring()
			return dump.Write(out, a.headOf(c, cmp.Or(at, timeOf(t))), func(w *dump.Writer) error { return c.merge(parts, w) })
		case dropWrongIndexes(slices.Concat(a.replicas...)):
			return s, errWrongIndex
		case c.undecided() > 0 && !at.IsZero():
			return s, fmt.Errorf("%w; it lacks the outcome of a transaction of %s", a.outside(t), formatTime(c.undecided()))
		case c.undecided() > 0:
			later = fmt.Errorf("the backup lacks the outcome of a transaction of %s, so only an earlier time could be restored", formatTime(c.undecided()))
			t = c.undecided() - 1
		default:
			return s, errors.Join(later, c.incomplete(a.info, a.Times()))
		}
	}
}

// choose returns the commit time to restore. A replay can succeed a little beyond [Archive.Times],
// so it may try any time that the logs reach.
func (a *Archive) choose(at time.Time, then shifts) (txn.Timestamp, error) {
	end := a.times(false, nil).end()
	switch {
	case end == 0:
		return 0, fmt.Errorf("the backup is not complete yet: at no time has it all shards%w%w\n"+
			"Hint: repeat the backups of all nodes", also(a.extents()), also(a.Damaged))
	case at.IsZero() && (a.confirmed() && !a.stopped() || slices.ContainsFunc(a.replicas, endsUnusable)):
		return txn.Timestamp(a.End().UnixNano()), a.cutShort(end)
	case at.IsZero(): // no later timestamps show which of the last votes were a no
		return end, a.cutShort(end)
	}
	t, err := a.commitTime(txn.Timestamp(at.UnixNano()), end, then)
	if err == nil && (t < a.earliest() || t > end) {
		err = errors.Join(a.outside(t), a.cutShort(end))
	}
	return t, err
}

// cutShort returns an error if the backup ends because files are missing, so that nobody gets old
// data without asking for it.
func (a *Archive) cutShort(end txn.Timestamp) (why error) {
	ends := slices.ContainsFunc(a.replicas, func(all []*replica) bool { return lastEnd(all) == end })
	shortest := twopc.Never
	for id, replicas := range a.replicas {
		switch id := topology.ID(id); {
		case a.info.vacantAt(id, end):
		case len(replicas) == 0:
			if !ends { // else the shard has got its slots later
				why = errors.Join(why, fmt.Errorf("%v is missing%w", id, also(a.Damaged)))
			}
		case lastEnd(replicas) <= end || !ends: // else another shard has nothing later anyway
			why = errors.Join(why, a.ends.unreplaced(id))
			shortest = min(shortest, lastEnd(replicas))
		}
	}
	if why == nil && !ends && shortest > end+lagTime {
		for _, id := range a.Behind(timeOf(end)) {
			why = errors.Join(why, fmt.Errorf("%v has a gap, because its log was not saved in time or is damaged%w",
				id, also(slices.Concat(gapAfter(a.replicas[id], end), a.Damaged))))
		}
	}
	if why == nil {
		return nil
	}
	return fmt.Errorf("the backup has no owner of the slots of a shard after %s: %w\n%s", formatTime(end), why, a.Times().hint())
}

// extents says where the backup of each shard begins and ends.
func (a *Archive) extents() (notes []error) {
	for id, replicas := range a.replicas {
		if len(replicas) == 0 && !a.info.vacant(topology.ID(id)) {
			notes = append(notes, fmt.Errorf("%v is missing", topology.ID(id)))
		}
		for _, r := range replicas {
			notes = append(notes, fmt.Errorf("%s goes %v", r.dir, Period{timeOf(max(r.first, r.starts[0].clock)), timeOf(r.end)}))
		}
	}
	return notes
}

func (a *Archive) headOf(c *cut, at time.Time) dump.Head {
	h := dump.Head{Cluster: a.info.Cluster, Time: at.UnixNano()}
	users := a.revokedAfter(c.at)
	for i, p := range c.parts {
		users = users.Union(p.users)
		if len(c.shares[i]) > 0 {
			h.Shards++
		}
	}
	h.SetUsers(users)
	return h
}

func (a *Archive) outside(t txn.Timestamp) error {
	return fmt.Errorf("%s is outside of the backup, which has %v", formatTime(t), a.Times())
}

const timeFormat = time.RFC3339Nano

func formatTime(t txn.Timestamp) string { return timeOf(t).Format(timeFormat) }

// also returns an error that lists what may be the reason of another one, or nothing.
func also(reasons []error) error {
	var b strings.Builder
	for _, err := range reasons {
		if note := "\nNote: " + err.Error(); !strings.Contains(b.String(), note) {
			b.WriteString(note)
		}
	}
	return errors.New(b.String())
}
