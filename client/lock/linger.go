package lock

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/env"
)

// lifetime is the time to live of the counters and of the owner's key.
func (p *place) lifetime() time.Duration { return max(p.ttl, p.ttl+linger) } // the sum may overflow

func (p *place) lingering() client.PutOption { return client.WithTTL(p.lifetime()) }

func (p *place) add(ctx context.Context, tx *client.Txn, counter string, delta int64) error {
	return tx.AddExpiring(ctx, counter, delta, p.lingering())
}

// counters selects last and length.
func (k keys) counters() client.ScanOptions {
	return client.ScanOptions{Start: k.last(), End: k.length() + "\x00"}
}

// aged reports whether a counter is due to be prolonged, or has no expiry.
func (p *place) aged(counter client.Pair) bool {
	return env.Until(p.env, counter.Expires) < p.lifetime()-prolongEvery
}

// checkCounters prolongs the counters if that is due. A queue can last longer than all its places,
// and would lose its order if the numbers began again.
func (p *place) checkCounters(ctx context.Context) error {
	counters, err := p.db.Scan(ctx, p.at.counters())
	if !slices.ContainsFunc(counters, p.aged) {
		return err
	}
	return p.db.Update(ctx, p.prolongCounters)
}

func (p *place) prolongCounters(ctx context.Context, tx *client.Txn) error {
	for counter, err := range tx.Scan(ctx, p.at.counters()) {
		if err == nil && p.aged(counter) {
			err = tx.Put(ctx, counter.Key, counter.Value, p.lingering())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// renewAt renews the place, and with it the other keys if that is due. So those outlive it.
func (p *place) renewAt(ctx context.Context, now time.Time) error {
	if now.Sub(*p.prolonged.Load()) < prolongEvery {
		return p.urgent.Update(ctx, p.renew)
	}
	err := p.urgent.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if err := cmp.Or(p.renew(ctx, tx), p.prolongCounters(ctx, tx)); err != nil || !p.owns.Load() {
			return err
		}
		own, err := p.checkOwner(ctx, tx)
		if err != nil {
			return err
		}
		return tx.Put(ctx, p.at.owner(), own, p.lingering())
	})
	if err == nil {
		p.prolonged.Store(&now)
	}
	return err
}
