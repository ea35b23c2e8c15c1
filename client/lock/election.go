package lock

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/env"
)

// Campaign lets a candidate stand in an election until the context ends, and calls work whenever it
// is elected. The arguments are the same as for [Lead].
//
// The context of work ends with ctx, and when the leadership is in doubt. When work returns, the
// candidate resigns, and stands again behind the other candidates. Campaign also goes on after
// temporary errors of the cluster, as in an outage or at a full shard, even if work returns them.
//
// Campaign never returns nil. It returns the error of the context, or a permanent error: the client
// is closed, its credential is revoked, or work has failed for a reason of its own while it was
// leading.
func Campaign(ctx context.Context, db *client.Client, name, candidate string, ttl time.Duration, work func(context.Context, *Lock) error) error {
	for {
		l, err := AcquireAs(ctx, db, name, candidate, ttl)
		if err == nil {
			err = l.Do(ctx, func(ctx context.Context) error { return work(ctx, l) })
		}
		goesOn := err == nil || errors.Is(err, ErrLost) || passes(err) || errors.Is(err, client.ErrDataLoss)
		if !goesOn {
			return err
		}
		if !env.Sleep(ctx, extra.Of(db).Env(), retryPause) {
			return ctx.Err()
		}
	}
}

// Lead lets a candidate stand in the election with a name, and calls work whenever it is elected.
// The leader is the owner of the lock with that name, see [Acquire]. candidate is what [Leader]
// returns, such as an address.
//
// The context of work ends with ctx, and when the leadership is in doubt. If work fails after the
// leadership is lost, the candidate stands again. Otherwise it resigns when work returns, and Lead
// returns that result. It also returns the errors of Acquire, for example at a full shard. For a
// job that must always have a leader, use [Campaign].
func Lead(ctx context.Context, db *client.Client, name, candidate string, ttl time.Duration, work func(context.Context, *Lock) error) error {
	for {
		l, err := AcquireAs(ctx, db, name, candidate, ttl)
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

// Leaders follows an election. It yields the candidate that leads now, and then one for each change
// of the leader or its value. That is "" while none leads, so give each candidate a name. After a
// long outage it may skip terms. An error is the last element, as with [client.Client.Follow].
func Leaders(ctx context.Context, db *client.Client, name string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		at, err := keysOf(name)
		if err == nil {
			err = at.follow(ctx, db, yield)
		}
		if err != nil {
			yield("", fmt.Errorf("lock %.64q: %w", name, err))
		}
	}
}

// follow keeps a copy of the keys, and yields each new live owner.
func (k keys) follow(ctx context.Context, db *client.Client, yield func(string, error) bool) error {
	values := map[string][]byte{}
	var told []byte
	for commit, err := range db.Follow(ctx, client.WatchOptions{Prefix: string(k)}) {
		if err != nil {
			return err
		}
		if commit.Reset {
			clear(values)
		}
		for _, change := range commit.Changes {
			if change.Deleted {
				delete(values, change.Key)
			} else {
				values[change.Key] = change.Value
			}
		}
		owner, err := k.liveOwnerIn(values)
		if err != nil {
			return err
		}
		now := owner.encode()
		if !bytes.Equal(now, told) && !yield(string(owner.Candidate), nil) {
			return nil
		}
		told = now
	}
	return nil
}
