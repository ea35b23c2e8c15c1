package lock

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/env"
)

// lookBack is among how many numbers a waiter looks for the one before it, until it knows the
// owner's. A scan walks over all places that were deleted lately.
const lookBack = 1024

// errBlocked says why a lock does not pass on. If it did, a former owner could still commit.
var errBlocked = errors.New("it passes on when a guarded transaction of its last owner has ended, which probably waits for another shard; " +
	"`anode status` names that shard. To avoid this, give the lock the hash tag of the data that it guards")

// noteBlocked takes the result of a transaction that writes the owner's key. These have few
// attempts, so that the caller soon learns what it waits for.
func (p *place) noteBlocked(err error) {
	if e, ok := errors.AsType[*client.Error](err); ok && errors.Is(e, client.ErrConflict) && e.Key == p.at.owner() {
		p.blocked.Store(true)
	} else if err == nil {
		p.blocked.Store(false)
	}
}

// wait waits for the places before this one, and takes the lock. It keeps the place through errors
// that pass.
func (p *place) wait(ctx context.Context) (client.Stamp, error) {
	for {
		token, err := p.advance(ctx)
		if !passes(err) || mayHaveCommitted(err) || !env.Sleep(ctx, p.env, retryPause) {
			return token, err
		}
	}
}

// advance is wait until the first error.
func (p *place) advance(ctx context.Context) (token client.Stamp, err error) {
	for from := max(p.number-lookBack, 0); ; {
		before, ahead, err := p.before(ctx, from)
		if err == nil && before == "" {
			var owner int64
			token, owner, err = p.take(ctx)
			p.noteBlocked(err)
			if owner == 0 {
				p.owns.Store(err == nil)
				return token, cmp.Or(lostIfFailed(err), context.Cause(p.held))
			}
			if before = p.at.place(owner); owner < from {
				from = owner
				continue
			}
		}
		if err == nil {
			err = p.awaitDeletion(ctx, before, ahead)
		}
		if err != nil {
			return token, err
		}
	}
}

// before returns the key of the last place before this one, from some number on, or "". It also
// counts those places.
func (p *place) before(ctx context.Context, from int64) (key string, ahead int, _ error) {
	if p.alone {
		return "", 0, nil
	}
	found, err := p.db.Scan(ctx, client.ScanOptions{Start: p.at.place(from), End: p.key(), Reverse: true, Limit: countedPlaces, KeysOnly: true})
	if len(found) == 0 {
		return "", 0, err
	}
	return found[0].Key, len(found), nil
}

// take takes the lock, or returns the number of its owner. That may be a later one, if two callers
// have joined at the same time.
func (p *place) take(ctx context.Context) (token client.Stamp, owner int64, err error) {
	db := extra.Of(p.db).Impatient()
	err = db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return cmp.Or(p.claim(ctx, tx), tx.PutIfAbsent(ctx, p.at.owner(), p.value, p.lingering()))
	}, client.StampTo(&token), client.Attempts(1))
	if !errors.Is(err, client.ErrConditionFailed) {
		return token, 0, err
	}
	owner, err = client.UpdateValue(ctx, db, func(ctx context.Context, tx *client.Txn) (int64, error) {
		if live, err := p.at.liveOwner(ctx, tx); err != nil || live.Number != 0 {
			return live.Number, err
		}
		return 0, cmp.Or(p.claim(ctx, tx), tx.Put(ctx, p.at.owner(), p.value, p.lingering()))
	}, client.StampTo(&token), client.Attempts(2))
	return token, owner, err
}

// claim lets a grant fail if the place is gone, and frees the memory that it needs.
func (p *place) claim(ctx context.Context, tx *client.Txn) error {
	return cmp.Or(p.rewrite(ctx, tx, p.value, p.value), tx.Delete(ctx, p.at.room(p.number)))
}

// awaitDeletion returns when another place may be gone.
func (p *place) awaitDeletion(ctx context.Context, key string, ahead int) error {
	heartbeat := min(time.Duration(ahead)*heartbeatPerPlace, p.ttl/2)
	for commit, err := range p.db.Watch(ctx, client.WatchOptions{Key: key, After: p.since, KeysOnly: true, Heartbeat: heartbeat}) {
		if errors.Is(err, client.ErrTooOld) {
			// With a short history, the write for a new stamp outdates those of other waiters.
			env.Sleep(ctx, p.env, heartbeat)
			return p.renewStamp(ctx)
		}
		if err != nil {
			return err
		}
		p.since = commit.Stamp
		if commit.Changes[0].Deleted {
			break
		}
	}
	return nil
}

// renewStamp replaces the stamp after which the place watches. After an error it keeps the old one:
// a watch without a stamp could miss a deletion.
func (p *place) renewStamp(ctx context.Context) error {
	var now client.Stamp
	if err := p.db.Update(ctx, p.renew, client.StampTo(&now)); err != nil {
		return lostIfFailed(err)
	}
	p.since = now
	return nil
}
