package client

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/anodekv/anode/client/internal/large"
	"github.com/anodekv/anode/internal/slots"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// This file implements [large.Hold].
//
// A snapshot alone would not be strictly serializable. The shards reach its time one after the
// other, so with unequal clocks it can have a write and lack an earlier one. Here the transaction
// that finds the time also locks keys. At one instant it has all locks. Earlier writes of the keys
// have earlier times than its commit, and later ones have later times.

func init() {
	large.Hold = func(ctx context.Context, tx, earlier any, follows func(string) bool) error {
		return tx.(*Txn).hold(ctx, earlier.(*Txn), follows)
	}
	large.Unheld = func(tx any) {
		if t := tx.(*Txn); t != nil && t.held != nil {
			t.held.broken = true
		}
	}
	large.OnlyRead = func(tx any) (keys int) {
		entries := tx.(*Txn).entries
		if slices.ContainsFunc(entries, func(e entry) bool { return e.written }) {
			return 0
		}
		return len(entries)
	}
}

// held describes the instant at which a transaction reads.
type held struct {
	keys    map[string]bool // that were locked
	follows func(key string) bool
	layout  *slots.Layout
	parts   []coordinator.Part
	// before is a time that the shards of parts had passed when they took the locks.
	before txn.Timestamp
	// broken means that the transaction has read something that cannot be validated.
	broken bool
}

// scans records a scan of the keys with a prefix. h may be nil.
func (h *held) scans(prefix string) {
	if h != nil && !h.follows(prefix) {
		h.broken = true
	}
}

// partOf returns the index of the part for a key, or -1.
func (h *held) partOf(key []byte) int {
	g, owned := h.layout.Of(key)
	return slices.IndexFunc(h.parts, func(p coordinator.Part) bool { return owned && p.Group == g })
}

func (t *Txn) hold(ctx context.Context, earlier *Txn, follows func(string) bool) error {
	const op = "snapshot"
	h := &held{keys: map[string]bool{}, follows: follows}
	var keys []string
	for i := range earlier.entries {
		if key := earlier.entries[i].key; !follows(key) {
			keys, h.keys[key] = append(keys, key), true
		}
	}
	if len(keys) == 0 {
		return large.ErrUnheld
	}
	if err := t.charge(len(keys) * entryBytes); err != nil {
		return err
	}
	return t.c.withLayout(ctx, op, func(l *slots.Layout) error {
		groups, err := l.Owners(slots.OfKeys(keys))
		if err != nil {
			return err
		}
		h.layout, h.parts = l, make([]coordinator.Part, len(groups))
		for i, g := range groups {
			h.parts[i].Group = g
		}
		for _, key := range keys {
			end := txn.NextKey([]byte(key))
			w := &h.parts[h.partOf(end[:len(key)])].Work
			// Nothing has changed after the last position, so the range only takes a lock.
			w.Ranges = append(w.Ranges, txn.Range{Start: end[:len(key)], End: end, At: txn.After(math.MaxUint64)})
		}
		before, err := t.c.momentAt(ctx, op, l, groups)
		if err := cmp.Or(err, t.c.checkSize(ctx, op, "", &txn.Work{}, h.parts)); err != nil {
			return err
		}
		now, err := t.c.momentAt(ctx, op, l, groups, h.parts...)
		t.held, h.before, t.at = h, before.at.Time, now.at.Time
		return err
	})
}

// commitHeld validates the keys that had no lock. Each must have had one version from before the
// locks until now.
func (t *Txn) commitHeld(ctx context.Context) error {
	h := t.held
	if h.broken {
		return large.ErrUnheld
	}
	var keys []string
	for i := range t.entries {
		switch e := &t.entries[i]; {
		case h.keys[e.key] || h.follows(e.key):
		case !e.found || h.partOf([]byte(e.key)) < 0:
			return newError("commit", e.key, ErrConflict, errors.New("the earlier attempt has not read the key"))
		default:
			keys = append(keys, e.key)
		}
	}
	if len(keys) == 0 {
		return nil
	}
	past := &Txn{c: t.c, readOnly: true, meter: t.meter, readTime: readTime{at: h.before}}
	if err := past.fetch(ctx, "get", keys...); err != nil {
		return err
	}
	if t.c.layout().ChangedSince(int64(h.before)) || slices.ContainsFunc(past.entries, func(e entry) bool { return !e.found }) {
		return newError("commit", "", ErrConflict, nil)
	}
	past.at = 0
	return past.send(ctx, false)
}
