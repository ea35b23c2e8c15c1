package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

// ErrHeld means that [TryAcquire] has not taken a lock, because it has an owner or waiters.
var ErrHeld = errors.New("it is held")

// TryAcquire is [AcquireAs] without a wait. It fails with [ErrHeld] unless the lock is free. Of
// several callers that try a free lock at once, one gets it.
func TryAcquire(ctx context.Context, db *client.Client, name, value string, ttl time.Duration) (*Lock, error) {
	return acquire(ctx, db, name, ttl, func(ctx context.Context, p *place) (client.Stamp, error) { return p.try(ctx, value) })
}

// try takes a place and the lock in one transaction. So a caller that fails is in nobody's way.
func (p *place) try(ctx context.Context, candidate string) (token client.Stamp, err error) {
	var sent time.Time
	err = extra.Of(p.db).Impatient().Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		last, err := p.at.checkFree(ctx, tx)
		if err != nil {
			return err
		}
		sent = p.env.Now()
		p.number = last + 1
		p.value = p.recordWith(candidate)
		return cmp.Or(
			tx.Put(ctx, p.at.last(), strconv.AppendInt(nil, p.number, 10), p.lingering()),
			tx.Put(ctx, p.at.length(), []byte("1"), p.lingering()),
			tx.Put(ctx, p.key(), p.value, client.WithTTL(p.ttl)),
			tx.Put(ctx, p.at.owner(), p.value, p.lingering()))
	}, client.StampTo(&token), client.Attempts(2))
	p.wrote = mayHaveCommitted(err)
	if errors.Is(err, client.ErrConflict) && !errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return token, fmt.Errorf("%w: others have just used it, or %w", ErrHeld, errBlocked)
	}
	if err != nil {
		return token, err
	}
	p.owns.Store(true)
	return token, p.keep(sent)
}

// checkFree returns the last number of a lock without a live place, or ErrHeld.
func (k keys) checkFree(ctx context.Context, tx *client.Txn) (last int64, _ error) {
	values, err := tx.GetAll(ctx, k.last(), k.length(), k.owner())
	if err != nil {
		return 0, err
	}
	owner, err := k.liveOwner(ctx, tx)
	switch {
	case err != nil:
		return 0, err
	case owner.Number != 0:
		return 0, fmt.Errorf("%w by the process %s", ErrHeld, cmp.Or(owner.Process, "of an unknown host"))
	case values[1] != nil:
		for _, err := range tx.Scan(ctx, client.ScanOptions{Start: k.place(0), End: k.place(math.MaxInt64), Reverse: true, Limit: 1, KeysOnly: true}) {
			return 0, cmp.Or(err, ErrHeld)
		}
	}
	last, err = strconv.ParseInt(cmp.Or(string(values[0]), "0"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%w: the key %q is not that of a lock: %w", client.ErrInvalid, k.last(), err)
	}
	return last, nil
}
