package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

// Acquire waits for the lock with a name, and then renews it until [Lock.Release]. The context only
// limits the wait. Waiters are served in order. A lock is not reentrant: a second call of its owner
// waits, too.
//
// If the process dies, the next waiter gets the lock after the time to live, which must be at least
// 500 ms. Owners and waiters keep their lock or place through an outage of up to half that time
// minus a second. After a longer outage, a waiter queues again. In a long queue, a lost packet can
// delay a grant by up to 5 s.
//
// A full shard refuses a new caller with [client.ErrOverloaded]. A caller that already waits still
// gets the lock. But nobody gets it while a guarded transaction of the last owner waits for another
// shard, see [Lock.Guard].
//
// After an error the caller holds nothing. Acquire cleans up like Release, so in an outage it
// returns 2 s after its context has ended, and other callers may have to wait for the time to live.
func Acquire(ctx context.Context, db *client.Client, name string, ttl time.Duration) (*Lock, error) {
	return AcquireAs(ctx, db, name, "", ttl)
}

// AcquireAs is [Acquire] with a value, such as the address of the owner. [Leader] and [Leaders]
// return that value. Keep it short, because each renewal writes it.
func AcquireAs(ctx context.Context, db *client.Client, name, value string, ttl time.Duration) (*Lock, error) {
	return acquire(ctx, db, name, ttl, func(ctx context.Context, p *place) (client.Stamp, error) {
		if err := p.join(ctx, value); err != nil {
			return client.Stamp{}, err
		}
		return p.wait(ctx)
	})
}

// way is how a new place gets the lock.
type way func(context.Context, *place) (token client.Stamp, err error)

func acquire(ctx context.Context, db *client.Client, name string, ttl time.Duration, obtain way) (l *Lock, _ error) {
	at, err := keysOf(name)
	if err == nil && ttl < minTTL {
		err = fmt.Errorf("%w: the time to live is %v, and must be at least %v", client.ErrInvalid, ttl, minTTL)
	}
	if err == nil {
		err = extra.Of(db).Observe(ctx, "lock", name, func(observed context.Context) (err error) {
			l, err = persist(observed, func() *place { return newPlace(ctx, db, at, ttl) }, obtain)
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("lock %.64q: %w", name, err)
	}
	return l, nil
}

// persist takes new places until one gets the lock, or no further one can.
func persist(ctx context.Context, next func() *place, obtain way) (*Lock, error) {
	for lost := 0; ; lost++ {
		p := next()
		l, again, err := p.attempt(ctx, obtain)
		if again {
			continue
		}
		if err != nil && lost > 0 {
			err = fmt.Errorf("%w; places in the queue that were lost before: %d. Shard %d may be too slow for a time to live of %v",
				err, lost, p.db.ShardOf(p.at.owner()), p.ttl)
		}
		return l, err
	}
}

// attempt gets the lock, or leaves the place. again means that another place may get it.
func (p *place) attempt(ctx context.Context, obtain way) (_ *Lock, again bool, _ error) {
	waiting, end := p.while(ctx)
	defer end()
	token, err := obtain(waiting, p)
	if err == nil {
		p.env.AfterFunc(p.held, p.afterLoss)
		return &Lock{p, token}, false, nil
	}
	again = p.held.Err() != nil || errors.Is(err, ErrLost) || errors.Is(err, client.ErrOutcomeUnknown)
	p.unknown, _ = errors.AsType[*client.Error](err)
	blocked := p.blocked.Load()
	_ = p.leave() // otherwise the place expires
	switch {
	case p.closing.Err() != nil:
		return nil, false, context.Cause(p.closing)
	case ctx.Err() == nil:
		return nil, again, err
	case blocked:
		err = fmt.Errorf("%w: %w: %w", client.ErrUnavailable, ctx.Err(), errBlocked)
	case errors.Is(err, client.ErrOutcomeUnknown): // it is undone, so the caller need not ask
		err = fmt.Errorf("%w: a commit got no answer from shard %d in time: %w", client.ErrUnavailable, p.db.ShardOf(p.at.owner()), ctx.Err())
	case !errors.Is(err, client.ErrUnavailable) || !errors.Is(err, ctx.Err()):
		err = notGranted(ctx, err)
	}
	return nil, false, err
}

// notGranted returns the error of a wait whose context has ended, with the last obstacle.
func notGranted(ctx context.Context, last error) error {
	if passes(last) {
		return fmt.Errorf("not granted: %w, after: %v", ctx.Err(), last)
	}
	return fmt.Errorf("not granted: %w", ctx.Err())
}
