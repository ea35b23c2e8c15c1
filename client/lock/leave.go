package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/env"
)

// removal is the deletion of a place, and of the lock if it has that.
type removal struct {
	begin sync.Once
	// done is closed when it has ended, with the result err.
	done chan struct{}
	err  error
	// late means that the place or its grant was gone before.
	late atomic.Bool
}

// leave ends the place. It waits for its deletion, but not for the end of an outage.
func (p *place) leave() error {
	p.end(p.lapse())
	p.beginRemoval()
	done := p.env.Wait(context.Background(), p.removal.done, leaveWait)
	switch {
	case done && !passes(p.removal.err):
		return p.removal.err
	case p.blocked.Load():
		return fmt.Errorf("%w: the lock %q is not released yet: %w", client.ErrUnavailable, p.at, errBlocked)
	}
	return fmt.Errorf("%w: the lock %q at shard %d is not released yet, and expires within %v",
		client.ErrUnavailable, p.at, p.db.ShardOf(p.at.owner()), p.ttl)
}

func (p *place) beginRemoval() {
	p.removal.begin.Do(func() {
		p.env.Go(func() {
			defer p.detach()
			defer close(p.removal.done)
			p.removal.err = p.remove()
		})
	})
}

// afterLoss is called when the context of a lock has ended. Its owner may be stuck, and never
// release it.
func (p *place) afterLoss() {
	switch cause := context.Cause(p.held); {
	case !errors.Is(cause, ErrLost): // it is being released
	case p.closing.Err() != nil:
		p.beginRemoval()
	case errors.Is(cause, errBroken):
		// The owner gets as much time to stop as before an expiry.
		p.env.Wait(p.closing, p.removal.done, p.ttl-p.trusted())
		p.beginRemoval()
	default: // the place is about to expire
		p.detach()
	}
}

// remove deletes the keys of the place, and all keys of the lock if nobody else needs them.
func (p *place) remove() error {
	if !p.wrote {
		return nil
	}
	ctx, cancel := p.env.WithTimeout(context.WithoutCancel(p.background), max(p.ttl, leaveWait))
	defer cancel()
	if e := p.unknown; e != nil && errors.Is(e, client.ErrOutcomeUnknown) {
		_, _ = p.urgent.Outcome(ctx, e.Txn) // so that it cannot come after the deletion
	}
	length, err := p.vacate(ctx)
	if err != nil || length > 0 {
		return err
	}
	for passes(p.dropCounters(ctx, length)) && ctx.Err() == nil { // otherwise they expire
		env.Sleep(ctx, p.env, leavePause)
	}
	return nil
}

// unknownLength is the length of a queue that was not changed or read.
const unknownLength = -1

// vacate deletes the keys of the place, and returns the length of the queue afterwards.
func (p *place) vacate(ctx context.Context) (length int64, _ error) {
	if p.value == nil {
		return unknownLength, nil
	}
	blind := p.owns.Load()
	for sure := true; ; blind = false {
		length, whole, err := p.deleteOwn(ctx, blind)
		if err == nil {
			p.removal.late.Store(sure && !whole)
			return length, nil
		}
		sure = sure && !mayHaveCommitted(err)
		p.noteBlocked(err)
		again := errors.Is(err, client.ErrConditionFailed) || passes(err) && env.Sleep(ctx, p.env, leavePause)
		if !again {
			return unknownLength, err
		}
	}
}

// deleteOwn deletes the keys that have a record of this place. whole means that the place and the
// owner's key had one. With blind it takes that for granted, and reads nothing.
func (p *place) deleteOwn(ctx context.Context, blind bool) (length int64, whole bool, err error) {
	var left *client.Txn
	err = extra.Of(p.urgent).Impatient().Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		left = nil
		values := [][]byte{p.value, p.value}
		if !blind {
			if values, err = tx.GetAll(ctx, p.key(), p.at.owner()); err != nil {
				return err
			}
		}
		whole = p.has(values[0]) && p.has(values[1])
		if p.has(values[0]) {
			left = tx
			err = cmp.Or(tx.CompareAndSwap(ctx, p.key(), values[0], nil), tx.Delete(ctx, p.at.room(p.number)), p.add(ctx, tx, p.at.length(), -1))
		}
		if p.has(values[1]) {
			err = cmp.Or(err, tx.CompareAndSwap(ctx, p.at.owner(), values[1], nil))
		}
		return err
	}, client.Attempts(1))
	if err != nil || left == nil {
		return unknownLength, whole, err
	}
	return left.Sum(p.at.length()), whole, nil
}

// dropCounters deletes the counters if the queue is empty. A caller that has drawn a number and not
// taken its place yet then draws again.
func (p *place) dropCounters(ctx context.Context, length int64) error {
	return p.urgent.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		empty := []byte("0")
		if length == unknownLength {
			found, err := tx.GetAll(ctx, p.at.length())
			if err != nil {
				return err
			}
			if found[0] == nil { // nobody has come further than to draw a number
				empty = nil
			}
		}
		return cmp.Or(tx.CompareAndSwap(ctx, p.at.length(), empty, nil), tx.Delete(ctx, p.at.last()))
	})
}
