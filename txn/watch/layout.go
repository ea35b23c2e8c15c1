package watch

import (
	"math"
	"slices"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// Slots move, and their changes stay in the history of the shard that made them. So a watch asks
// all shards that may have owned its slots since its position. It keeps its layout until a shard
// refuses it, which that shard does after it has reported everything up to the move. So the
// position never passes a change of a shard that the watch does not ask.

// SetLayout lets the watch ask the shards that a layout names for the slots of its keys. Call it
// before the first round, and after each round that has ended because of a move. Shards of [New]
// that are not needed are dropped. The error is [slots.ErrMoving] or [slots.ErrRemoved], and the
// watch is unchanged then.
func (w *Watch) SetLayout(l *slots.Layout, of slots.Set) error {
	after := w.position()
	since := max(after.Time, 1)
	if after == txn.EndOf(since) && since < math.MaxInt64 {
		since++
	}
	shards, err := l.OwnersSince(of, int64(since))
	if err != nil {
		return err
	}
	sources := make([]source, len(shards))
	w.narrowAt = 0
	for i, g := range shards {
		sources[i].ID = g
		if at := slices.IndexFunc(w.sources, func(s source) bool { return s.ID == g }); at >= 0 {
			sources[i] = w.sources[at]
		}
		f := l.Entry(g)
		if sources[i].version = f.Version; !f.Slots.Overlaps(of) {
			w.narrowAt = max(w.narrowAt, txn.Timestamp(f.Changed))
		}
	}
	// An idle shard would keep the position before narrowAt, until a former owner is removed.
	w.need = max(w.need, w.narrowAt)
	w.layout, w.slots, w.sources, w.request.After = l, of, sources, after
	return nil
}

// pending reports whether Next has a commit. That can come about without a reply: the watch has
// dropped the former owner for which the commit has waited.
func (w *Watch) pending() bool {
	resolved := w.Resolved()
	return slices.ContainsFunc(w.sources, func(s source) bool { return len(s.changes) > 0 && !resolved.Before(s.changes[0].Stamp) })
}

// position returns a stamp up to which Next has returned all commits.
func (w *Watch) position() txn.Stamp {
	if resolved := w.Resolved(); w.request.After.Before(resolved) && !w.pending() {
		return resolved
	}
	return w.request.After
}

// narrow drops the former owners when the watch has all of their changes.
func (w *Watch) narrow() {
	if w.narrowAt != 0 && !w.position().Before(txn.EndOf(w.narrowAt)) {
		_ = w.SetLayout(w.layout, w.slots) // a later position needs no other entries
	}
}
