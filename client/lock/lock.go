package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
)

// minTTL leaves time for a renewal during a change of leader.
const minTTL = 500 * time.Millisecond

// ErrLost means that a lock may have another owner by now.
var ErrLost = errors.New("the lock is not held any more")

// Lock is a lock that was granted. It is safe for concurrent use.
type Lock struct {
	place *place
	token client.Stamp
}

// Acquire waits for the lock with a name, and then renews it until [Lock.Release]. The context only
// limits the wait. Waiters are served in order. Each takes one of the client's 1,024 watches. A
// lock is not reentrant: a second call of its owner waits, too.
//
// If the process dies, others go on after the time to live, which must be at least 500 ms. An
// outage that is a second shorter than half that time costs neither a lock nor a place in the
// queue. After a longer one, a waiter queues again. In a long queue, a lost packet can delay a
// grant by up to 5 s.
//
// After an error the caller holds nothing. Acquire cleans up like Release, so in an outage it
// returns 2 s after its context has ended, and others may have to wait for the time to live.
func Acquire(ctx context.Context, db *client.Client, name string, ttl time.Duration) (*Lock, error) {
	return acquire(ctx, db, name, "", ttl)
}

func acquire(ctx context.Context, db *client.Client, name, candidate string, ttl time.Duration) (*Lock, error) {
	at, err := keysOf(name)
	if err == nil && ttl < minTTL {
		err = fmt.Errorf("%w: the time to live is %v, and must be at least %v", client.ErrInvalid, ttl, minTTL)
	}
	for err == nil {
		p := newPlace(ctx, db, at, ttl)
		var token client.Stamp
		if err = p.join(ctx, candidate); err == nil {
			token, err = p.wait(ctx)
		}
		if err == nil {
			return &Lock{p, token}, nil
		}
		again := p.held.Err() != nil || errors.Is(err, ErrLost) || errors.Is(err, client.ErrOutcomeUnknown)
		p.unknown, _ = errors.AsType[*client.Error](err)
		_ = p.leave() // otherwise the place expires
		if again && ctx.Err() == nil {
			err = nil
		}
	}
	switch {
	case errors.Is(err, client.ErrOutcomeUnknown): // it is undone, so the caller need not ask
		err = fmt.Errorf("%w: a commit got no answer in time: %w", client.ErrUnavailable, ctx.Err())
	case ctx.Err() != nil && !errors.Is(err, client.ErrUnavailable):
		err = fmt.Errorf("not granted: %w", ctx.Err())
	}
	return nil, fmt.Errorf("lock %.64q: %w", name, err)
}

// Context returns a context that ends when the lock is released, or in doubt. That is the case when
// five sixths of the time to live have passed without a renewal. Its [context.Cause] is then an
// [ErrLost]. It has the values of the context that was given to [Acquire].
func (l *Lock) Context() context.Context { return l.place.held }

// Token returns the fencing token, which is higher for each new owner. Another system should refuse
// a request with a lower token than it has seen. The texts of tokens sort in the same order.
func (l *Lock) Token() client.Stamp { return l.token }

// Guard lets a transaction commit only if this is still the owner then. It returns [ErrLost] if it
// is not any more, so return its error from the function of [client.Client.Update]. Guard reads one
// key, which waiters never write, and renewals only once a day.
func (l *Lock) Guard(ctx context.Context, tx *client.Txn) error {
	if l.place.held.Err() != nil {
		return ErrLost
	}
	return l.place.checkOwner(ctx, tx)
}

// Release passes the lock on. It also works at a shutdown, because it needs no context. If the
// shard does not answer within 2 s, Release returns an error, and goes on trying until the lock has
// expired. It may be called again, and for a lock that is lost.
func (l *Lock) Release() error { return l.place.leave() }
