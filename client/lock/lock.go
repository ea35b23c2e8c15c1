package lock

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

// ErrLost means that a lock may have another owner by now.
var ErrLost = errors.New("the lock is not held any more")

// Lock is a lock that was granted. It is safe for concurrent use.
type Lock struct {
	place *place
	token client.Stamp
}

// Context returns a context that ends when the lock is released, or in doubt. That is the case when
// five sixths of the time to live have passed without a renewal, and when the client is closed. Its
// [context.Cause] is then an [ErrLost]. It has the values of the context that was given to
// [Acquire].
func (l *Lock) Context() context.Context { return l.place.held }

// Token returns the fencing token, which is higher for each new owner. Another system should refuse
// a request with a lower token than it has seen. The texts of tokens sort in the same order.
func (l *Lock) Token() client.Stamp { return l.token }

// Guard lets a transaction commit only if this is still the owner then. It returns [ErrLost] if it
// is not any more. If Guard fails, the commit fails with the same error. Guard reads one key, which
// waiters never write, and renewals only once a day.
//
// If the transaction also has keys in a shard that is down, its client withdraws it. If the client
// cannot, for example because it has died, the lock does not pass on until that shard is back: the
// transaction may still commit. To avoid that, give the lock the hash tag of the data.
func (l *Lock) Guard(ctx context.Context, tx *client.Txn) error {
	if l.place.held.Err() != nil {
		return extra.Of(tx).Fail(ErrLost)
	}
	_, err := l.place.checkOwner(ctx, tx)
	return extra.Of(tx).Fail(err)
}

// SetValue replaces the value that [Leader] returns. The token stays, and guarded transactions that
// are in flight are retried. It fails with [ErrLost] unless this is still the owner.
func (l *Lock) SetValue(ctx context.Context, value string) error {
	p := l.place
	if p.held.Err() != nil {
		return ErrLost
	}
	next := p.recordWith(value)
	return lostIfFailed(p.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		own, err := p.checkOwner(ctx, tx)
		if err != nil {
			return err
		}
		return cmp.Or(p.rewrite(ctx, tx, own, next), tx.Put(ctx, p.at.owner(), next, p.lingering()))
	}))
}

// Release passes the lock on. It also works at a shutdown, because it needs no context. If the
// shard does not answer within 2 s, Release returns an error, and goes on trying until the lock has
// expired. It may be called again, and for a lock that is lost. To learn of a loss, use
// [Lock.Unlock] or [Lock.Do].
func (l *Lock) Release() error { return l.place.leave() }

// Unlock is [Lock.Release], but returns an [ErrLost] if the lock was lost before.
func (l *Lock) Unlock() error {
	err := l.Release()
	if cause := context.Cause(l.Context()); errors.Is(cause, ErrLost) {
		return cause
	}
	if l.place.removal.late.Load() {
		return errBroken
	}
	return err
}

// Do calls work, and then releases the lock. The context of work ends with ctx, and with the
// context of the lock. Do returns the result of work. If the lock was lost, the error is also an
// [ErrLost], even if work has returned nil. A lock that cannot be released expires; [Lock.Unlock]
// then says why.
func (l *Lock) Do(ctx context.Context, work func(context.Context) error) (err error) {
	defer func() {
		switch lost := l.Unlock(); {
		case !errors.Is(lost, ErrLost), errors.Is(err, ErrLost):
		case err == nil:
			err = lost
		default:
			err = fmt.Errorf("%w: %w", lost, err)
		}
	}()
	ctx, end := l.place.while(ctx)
	defer end()
	return work(ctx)
}
