package lock

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/client"
)

const (
	// lookBack is among how many numbers a waiter looks for the one before it, until it knows the
	// owner's. A scan walks over all places that were deleted lately.
	lookBack = 1024
	// heartbeatPerPlace lengthens the heartbeat of a watch for each place ahead, up to
	// countedPlaces. So a long queue costs about as many requests a second as a short one.
	heartbeatPerPlace, countedPlaces = 50 * time.Millisecond, 100
)

// wait waits for the places before this one, and takes the lock.
func (p *place) wait(ctx context.Context) (token client.Stamp, err error) {
	ctx, end := p.while(ctx)
	defer end()
	for from := max(p.number-lookBack, 0); ; {
		before, ahead, err := p.before(ctx, from)
		if err == nil && before == "" {
			var owner int64
			if token, owner, err = p.take(ctx); owner == 0 {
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
	err = p.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return cmp.Or(p.renew(ctx, tx), tx.PutIfAbsent(ctx, p.at.owner(), p.value, p.lingering()))
	}, client.StampTo(&token))
	if !errors.Is(err, client.ErrConditionFailed) {
		return token, 0, err
	}
	owner, err = client.UpdateValue(ctx, p.db, func(ctx context.Context, tx *client.Txn) (int64, error) {
		if live, err := p.at.liveOwner(ctx, tx); err != nil || live.Number != 0 {
			return live.Number, err
		}
		return 0, cmp.Or(p.renew(ctx, tx), tx.Put(ctx, p.at.owner(), p.value, p.lingering()))
	}, client.StampTo(&token))
	return token, owner, err
}

// awaitDeletion returns when another place may be gone.
func (p *place) awaitDeletion(ctx context.Context, key string, ahead int) error {
	heartbeat := min(time.Duration(ahead)*heartbeatPerPlace, p.ttl/2)
	for commit, err := range p.db.Watch(ctx, client.WatchOptions{Prefix: key, After: p.since, KeysOnly: true, Heartbeat: heartbeat}) {
		if errors.Is(err, client.ErrTooOld) {
			return lostIfFailed(p.db.Update(ctx, p.renew, client.StampTo(&p.since)))
		}
		if p.since = commit.Stamp; err != nil || commit.Changes[0].Deleted {
			return err
		}
	}
	return nil
}
