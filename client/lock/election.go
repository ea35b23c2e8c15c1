package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
)

// Lead lets a candidate stand in the election with a name, and calls work whenever it is elected.
// The leader is the owner of the lock with that name, see [Acquire]. candidate is what [Leader]
// tells others, such as an address.
//
// The context of work ends with ctx, and when the leadership is in doubt. If work fails after the
// leadership is lost, the candidate stands again. Otherwise it resigns when work returns, and Lead
// returns that result. It also returns the errors of Acquire, such as that of a full shard.
func Lead(ctx context.Context, db *client.Client, name, candidate string, ttl time.Duration, work func(context.Context, *Lock) error) error {
	for {
		l, err := acquire(ctx, db, name, candidate, ttl)
		if err != nil {
			return err
		}
		if lost, err := l.serve(ctx, work); err == nil || !lost {
			return err
		}
	}
}

// serve runs one term.
func (l *Lock) serve(ctx context.Context, work func(context.Context, *Lock) error) (lost bool, err error) {
	defer func() { _ = l.Release() }() // otherwise the lock expires
	term, end := l.place.while(ctx)
	defer end()
	err = work(term, l)
	return errors.Is(err, ErrLost) || errors.Is(context.Cause(l.Context()), ErrLost), err
}

// Leader returns the candidate that leads an election, or [client.ErrNotFound] if none does.
func Leader(ctx context.Context, db *client.Client, name string) (string, error) {
	at, err := keysOf(name)
	if err != nil {
		return "", fmt.Errorf("lock %.64q: %w", name, err)
	}
	return client.ViewValue(ctx, db, func(ctx context.Context, tx *client.Txn) (string, error) {
		owner, err := at.liveOwner(ctx, tx)
		if err == nil && owner.Number == 0 {
			err = fmt.Errorf("election %.64q has no leader: %w", name, client.ErrNotFound)
		}
		return string(owner.Candidate), err
	})
}
