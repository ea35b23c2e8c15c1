package client

import (
	"context"
	"slices"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/fastpath"
)

// consistency keeps all that the caller of a transaction gets within one consistent state. Each
// answer passes a test before the caller sees it. If it fails the test, all reads are validated. If
// that fails, too, an attempt is stopped, and a transaction from Begin goes on from old versions.
// See docs/design/consistent-reads.md.
type consistency struct {
	// unobserved means that nobody acts on the reads before the commit has validated them.
	unobserved bool
	// window is that of all answers so far. Its To holds only if followers confirm the doubt.
	window fastpath.Window
	doubt  fastpath.Doubt
	// confirms makes further reads linearizable, because a shard's clock is behind what was read.
	// Otherwise each read there would need a validation.
	confirms bool
	// conflict is the result of the validation that has failed, or nil. It fails the commit.
	conflict *Error
}

// SetUnobserved says that nobody acts on the reads of the transaction before its commit has
// validated them. Until then they need not be consistent, which can save a round trip.
func (t txnExtras) SetUnobserved() { t.consistency.unobserved = true }

// admit is called when the buffer has recorded an answer, and before the caller gets it. scan is
// the cursor of a page, or nil. again means that the transaction now reads the past, so the answer
// must be dropped and read again.
func (s *consistency) admit(ctx context.Context, t *Txn, answer shown, scan *cursor) (again bool, _ error) {
	if s.unobserved || answer.window.IsEmpty() {
		return false, nil
	}
	before := s.window
	s.window, s.doubt = before.And(answer.window), s.doubt.And(answer.doubt)
	if t.at != 0 {
		return false, nil
	}
	if s.needsTimestamp(t) {
		t.keepVersions(conn.AllShards)
	}
	if before.Unconfirmed().Admits(answer.window.Unconfirmed()) {
		return false, nil
	}
	// Ticks can admit answers that share no timestamp, so that no old versions continue them.
	if byTicks := !s.needsTimestamp(t) || !before.HasTimestamp(); byTicks {
		if before.Admits(answer.window) && t.c.conn.Confirmed(ctx, s.doubt) {
			s.doubt = fastpath.Doubt{}
			return false, nil
		}
		s.confirms = s.confirms || answer.window.Clock < s.window.Written
	}
	return s.validate(ctx, t, before, scan)
}

// needsTimestamp reports whether the transaction goes on from old versions after a conflict,
// because nobody retries it.
func (s *consistency) needsTimestamp(t *Txn) bool {
	return t.contention.attempt == nil && !s.unobserved
}

// validate is the rest of admit for an answer that has failed the test. seen is the window of the
// answers before it.
func (s *consistency) validate(ctx context.Context, t *Txn, seen fastpath.Window, scan *cursor) (again bool, _ error) {
	t.bulk.dropPrefetched() // the validation does not extend their windows
	for {
		var v coordinator.Interim
		if s.needsTimestamp(t) && s.window.Written != fastpath.Unknown {
			v.After = s.window.Written
		}
		err := sendInterim(ctx, t, t.fetchedReads(), &v)
		if err == nil {
			s.window, s.doubt = s.window.Validated(v.Window), fastpath.Doubt{}
			t.recordValidation(v.Window)
			return false, nil
		}
		conflict, _ := asError(err)
		if isConflict(err) && t.shortenScans(conflict.Key, scan) {
			continue
		}
		if isConflict(err) {
			s.conflict = conflict
			if again, err = s.afterConflict(ctx, t, seen, scan, &v); again {
				return true, nil
			}
		}
		t.failed = failureOfRead(err, scan)
		return false, t.failed
	}
}

// afterConflict stops an attempt, or lets a transaction from Begin go on from old versions.
func (s *consistency) afterConflict(ctx context.Context, t *Txn, seen fastpath.Window, scan *cursor, failed *coordinator.Interim) (again bool, _ error) {
	if !s.needsTimestamp(t) {
		if t.contention.hasReserved && !t.inOneShard(t.c) {
			_ = t.send(ctx, false) // it ends the reservation, if the conflict is at another shard
		}
		scan.passFetched()
		return false, s.conflict
	}
	// The Clock of the window would do, but a quiet shard can keep that long before the transaction
	// has begun. Writes that were acknowledged since then would be missing.
	v := coordinator.Interim{Until: true, After: failed.ConflictAt}
	if err := sendInterim(ctx, t, t.realReads(t.cursors), &v); err != nil {
		return false, err
	}
	at := max(v.Window.Clock, seen.Clock)
	if v.Window.IsEmpty() { // the caller has seen nothing yet
		at = failed.ConflictAt
	} else if v.Window.Clock == 0 {
		return false, s.conflict
	}
	if at == 0 || at < seen.Written {
		return false, s.conflict
	}
	t.at = at
	t.releaseVersions()
	t.keepVersions(conn.AllShards)
	for _, cur := range t.cursors {
		cur.continueAt(at)
	}
	return true, nil
}

// sendInterim validates some reads of a transaction that goes on.
func sendInterim(ctx context.Context, t *Txn, reads *buffer, v *coordinator.Interim) error {
	o := t.contention.turn
	if t.contention.atLockedSnapshot {
		if err := o.setPositions(reads); err != nil {
			return err
		}
	}
	defer o.resume(o.pause())
	_, err := observe(ctx, t.c, Op{Name: "validate"}, func(ctx context.Context, _ *Result) (struct{}, error) {
		return struct{}{}, sender{c: t.c, turn: o, interim: v, large: true}.send(ctx, reads, false)
	})
	return err
}

// failureOfRead returns the error of a validation as that of the read which has needed it.
func failureOfRead(err error, scan *cursor) error {
	e, ok := asError(err)
	if !ok {
		return err
	}
	own := *e
	own.Op = "get"
	if scan != nil {
		own.Op = "scan"
	}
	return &own
}

// fetchedReads returns what the transaction has read, and what its open scans may still return
// without a request.
func (b *buffer) fetchedReads() *buffer {
	cursors := slices.Clone(b.cursors)
	for i, cur := range cursors {
		if cur.isOpen() {
			whole := *cur
			whole.ended = true
			cursors[i] = &whole
		}
	}
	return b.realReads(cursors)
}

// realReads returns a buffer with some cursors, and the entries that are not assumed.
func (b *buffer) realReads(cursors []*cursor) *buffer {
	assumed := func(e entry) bool { return e.isAssumed() }
	reads := &buffer{entries: b.entries, cursors: cursors}
	if slices.ContainsFunc(b.entries, assumed) {
		reads.entries = slices.DeleteFunc(slices.Clone(b.entries), assumed)
	}
	return reads
}
