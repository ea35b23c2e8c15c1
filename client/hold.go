package client

import (
	"bytes"
	"context"
	"math"
	"slices"
	"unicode"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/turn"
)

// Locked snapshot reads. A function that only reads, and keeps losing, reads at one past time.
//
// A snapshot alone would not be strictly serializable. The shards reach its time one after the
// other, so with unequal clocks it can have a write and lack an earlier one. Here the transaction
// that finds the time also locks keys. At one instant it has all locks. Earlier writes of the keys
// have earlier times than its commit, and later ones have later times. Other keys count only if
// they have not changed from before the locks until the end of the attempt.

// lockedTimestamp locks the keys of the turn for an instant, and returns the time of that. The turn
// lets the writers that have locks finish, and keeps new ones away meanwhile.
func (o *ownTurn) lockedTimestamp(ctx context.Context, op string) (txn.Timestamp, error) {
	defer o.end()
	if err := o.take(ctx); err != nil {
		return 0, err
	}
	k := o.c.conn.NewCall(conn.Timestamp)
	k.Layout, k.Timestamp.Turn = o.layout, o.Rank
	for _, p := range o.Parts {
		locks := slices.Clone(p.Stable)
		for i := range locks {
			locks[i].At = txn.After(math.MaxUint64) // nothing changes after it, so the range only locks
		}
		k.Timestamp.Locks = append(k.Timestamp.Locks, coordinator.Part{Shard: p.Shard, Work: txn.Work{Ranges: locks}})
	}
	now, err := o.c.commitTimestamp(ctx, op, k)
	return now.at.Time, err
}

// hold lets a new attempt read at a timestamp at which the keys of the last attempt were locked, or
// more. If that is not possible, it reads the present.
func (n *contention) hold(ctx context.Context, b *buffer, w *contender) error {
	step := w.step
	o := n.turn
	var before turn.Spans
	for _, p := range o.Parts {
		before = append(before, p.Stable...)
	}
	for range maxResends {
		o.plan(turn.ForTimestamp, turn.MaxLength)
		o.addRelated(w.last, w.related)
		o.addAttempt(w.last, true)
		switch step {
		case turn.HoldPrefix:
			prefix := o.commonPrefix(before)
			o.addRange(slots.OfPrefix(prefix), turn.Prefix(prefix), false)
		case turn.HoldAll:
			o.addRange(slots.All(), txn.Range{}, false)
		}
		if len(o.Parts) == 0 {
			return nil
		}
		switch at, err := o.lockedTimestamp(ctx, "commit"); {
		case err == nil:
			b.at = at
			n.atLockedSnapshot, n.hasQueued = true, true
			return nil
		case ctx.Err() != nil:
			return err
		case !hasKind(err, errMoved) && (!isConflict(err) || !o.Granted()):
			return nil
		}
	}
	return nil
}

// commonPrefix returns a prefix of the keys of the turn, and of some others. It does not end within
// a word or a number, where the next keys will probably differ.
func (o *ownTurn) commonPrefix(others turn.Spans) []byte {
	for _, p := range o.Parts {
		others = append(others, p.Stable...)
	}
	if others = turn.Join(others); len(others) == 0 {
		return nil
	}
	prefix := turn.PrefixOf(txn.Range{Start: others[0].Start, End: others[len(others)-1].End})
	return bytes.TrimRightFunc(prefix, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) })
}

// leaveTimestamp lets an attempt go on in the present, because it reads a shard that knows nothing
// of its timestamp. The commit then validates all of its reads.
func (b *buffer) leaveTimestamp() { b.at = 0 }

// sendAtLockedSnapshot is send for an attempt that has read at a locked snapshot.
func (n *contention) sendAtLockedSnapshot(ctx context.Context, s sender, b *buffer, writes bool) error {
	o, rest := n.turn, b
	if b.at != 0 && (!writes || !b.hasWritten()) {
		rest = o.unlocked(b)
		if !rest.hasRead() {
			return nil
		}
	}
	if err := o.setPositions(rest); err != nil {
		return err
	}
	if rest == b {
		b.leaveTimestamp()
		n.atLockedSnapshot = false
		return s.send(ctx, b, writes)
	}
	for i := range rest.entries {
		e := &rest.entries[i]
		if p := o.partOf(e.key); p != nil && e.found && e.at.Op > p.Applied {
			return newError("commit", e.key, ErrConflict, nil)
		}
	}
	return s.validate(ctx, rest)
}

// setPositions prepares reads at the timestamp for a validation. The position of an answer about
// the past says nothing. The state at the timestamp includes what its shard had applied before the
// locks.
func (o *ownTurn) setPositions(reads *buffer) error {
	if !o.c.conn.Layout().Kept(o.layout, slots.All()) { // a former owner may have answered
		return newError("commit", "", ErrConflict, errReadMoved)
	}
	for i := range reads.entries {
		e := &reads.entries[i]
		if p := o.partOf(e.key); p != nil && e.read && !e.found {
			e.at = txn.After(p.Applied)
		}
	}
	for _, cur := range reads.cursors {
		for _, shard := range cur.shards {
			for i := range shard.ranges {
				if p := o.Find(shard.next.Shard); p != nil {
					shard.ranges[i].At = txn.After(p.Applied)
				}
			}
		}
	}
	return nil
}

// unlocked returns the reads that had no lock at the timestamp.
func (o *ownTurn) unlocked(b *buffer) *buffer {
	rest := &buffer{}
	for i := range b.entries {
		if e := &b.entries[i]; e.read && !o.coversKey(e.key) {
			rest.entries = append(rest.entries, *e)
		}
	}
	for _, cur := range b.cursors {
		for of, r := range cur.spans(false) {
			if !o.covers(of, r) {
				rest.cursors = append(rest.cursors, cur)
				break
			}
		}
	}
	return rest
}
