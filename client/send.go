package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

// sender sends buffers to the shards, to commit or to validate them.
type sender struct {
	c       *Client
	stamp   *Stamp   // see [StampTo]
	turn    *ownTurn // or nil
	counter string   // a contended key to which the commit adds, or ""
	// interim is set for a validation after which the transaction goes on.
	interim *coordinator.Interim
	// large allows a buffer beyond the limits of a request, see [txnExtras.SetMeter].
	large bool
}

// send sends the reads of a buffer and, if writes is set, its writes.
func (s sender) send(ctx context.Context, b *buffer, writes bool) error {
	for {
		if err := s.sendIn(ctx, s.c.conn.Layout(), b, writes); !hasKind(err, errMoved) {
			return err
		}
	}
}

// validate validates some of the reads of a transaction, apart from its turn and its stamp.
func (s sender) validate(ctx context.Context, part *buffer) error {
	return sender{c: s.c, interim: s.interim, large: s.large}.send(ctx, part, false)
}

func (s sender) sendIn(ctx context.Context, l *slots.Layout, b *buffer, writes bool) error {
	if err := b.checkMoves(l); err != nil {
		return err
	}
	if writes && b.hasRequired() && !b.hasWritten() {
		s.stamp = nil
	}
	k := s.c.conn.NewCall(conn.Commit)
	k.Layout = l
	k.Commit.Counter, k.Commit.Interim = s.counter, s.interim
	if s.turn.isOpen() {
		k.Commit.Turn = s.turn.Rank
	}
	b.addWork(k, writes)
	sums, err := s.c.commit(ctx, k, "", s.stamp)
	if len(sums) > 0 {
		b.setSums(l, sums)
	}
	switch {
	case !s.large || !hasKind(err, ErrTooLarge):
		return err
	case writes && b.hasWritten():
		return s.sendCompared(ctx, b, err)
	}
	return s.validateHalves(ctx, b, err)
}

// validateHalves validates reads that have failed with the error tooLarge.
func (s sender) validateHalves(ctx context.Context, b *buffer, tooLarge error) error {
	first, second := b.split()
	if first.isEmpty() {
		return tooLarge
	}
	// All reads have ended. If each part is unchanged some time later, all were current until now.
	if err := s.validate(ctx, &first); err != nil {
		return err
	}
	return s.validate(ctx, &second)
}

// sendCompared commits the transaction with one conditional write in place of the read and the
// write of a key, for as many old values as fit. If the key has that value at the commit, a read at
// the commit would have returned the same. That compares only values, so it leaves out the keys of
// Redis's WATCH, and those whose expiry was read.
func (s sender) sendCompared(ctx context.Context, b *buffer, tooLarge error) error {
	compared := buffer{entries: slices.Clone(b.entries), cursors: b.cursors}
	room := txn.BasicTransactionBytes
	var both []*entry
	for i := range compared.entries {
		e := &compared.entries[i]
		if e.write.Op != txn.OpSet { // its failure would look like a conflict
			return tooLarge
		}
		if room -= len(e.write.Value); e.read && e.written && !e.needsVersion {
			both = append(both, e)
		}
	}
	slices.SortFunc(both, func(a, b *entry) int { return cmp.Compare(len(a.value), len(b.value)) })
	for _, e := range both {
		if room -= len(e.value); room < 0 {
			break
		}
		e.read, e.write = false, e.comparingWrite()
	}
	once := sender{c: s.c, stamp: s.stamp, turn: s.turn}
	err := once.send(ctx, &compared, true)
	if e, ok := asError(err); ok && hasKind(err, ErrConditionFailed) {
		e.Kind = ErrConflict
	}
	return err
}
