package fleet

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// leaveWait is how long a server that stops tries to delete its lease.
const leaveWait = 500 * time.Millisecond

// lease says that a server lives. Only the lease expires, so an idle server writes one key whatever
// its clients have subscribed to.
type lease struct {
	// term is random, and begins the keys of the server's subscriptions. They count while the lease
	// names it. After any failure the server draws another and writes them all again. So a term
	// never returns, everybody may delete the keys of a past one, and a late commit does no harm.
	term uint64
	// version rises with each change of the subscriptions.
	version uint64
}

func (l lease) encode() []byte { return numbers(l.term, l.version) }

func decodeLease(value []byte) lease { return lease{number(value, 0), number(value, 1)} }

// own is the lease and the subscriptions of this server.
type own struct {
	lease
	counts table
	// queue has the subscriptions that must be written, and waiting has the same ones. queued
	// counts all that were ever in it, and stored those that are done. The term is complete when
	// stored has reached whole.
	queue                 []subscription
	waiting               map[subscription]bool
	queued, stored, whole int

	// held means that all writes after heldSince have succeeded.
	held      bool
	heldSince time.Time
	// lost says why the server was out of the fleet. It stays until the server has held its lease
	// for a renewal, so that the others have had time to return, too. Without that, a full shard
	// would let each server in whenever the lease of another one has expired.
	lost error
	// alone means that there was no other server at the last write, and none has shown up since.
	alone bool
}

func (o *own) isIn() bool  { return o.held && o.lost == nil }
func (o *own) isOut() bool { return !o.held && o.lost != nil }

func (o *own) enqueue(s subscription) {
	if !o.waiting[s] {
		o.queue, o.waiting[s] = append(o.queue, s), true
		o.queued++
	}
}

func (o *own) beginTerm() {
	o.lease, o.queue, o.stored = lease{term: rand.Uint64()}, nil, o.queued
	clear(o.waiting)
	for kind, names := range o.counts {
		for name := range names {
			o.enqueue(subscription{kind, name})
		}
	}
	o.whole = o.queued
}

// take takes subscriptions from the queue, and returns their keys and numbers.
func (o *own) take() map[string]int {
	batch := map[string]int{}
	for bytes := 0; len(o.queue) > 0 && len(batch) < batchKeys && bytes < batchBytes; o.queue = o.queue[1:] {
		s := o.queue[0]
		delete(o.waiting, s)
		batch[s.key(o.term)], bytes = o.counts[s.kind][s.name], bytes+len(s.name)
	}
	if len(o.queue) == 0 {
		o.queue = nil
	}
	return batch
}

// Set sets the number of this server's subscribers of a name. The other servers learn it soon.
func (f *Fleet) Set(kind Kind, name string, n int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.own.counts.set(subscription{kind, name}, n)
	f.own.enqueue(subscription{kind, name})
	wait.Wake(f.dirty)
}

// Flush waits until the earlier calls of [Fleet.Set] count at all servers, or the context ends. It
// does not wait while the server is out of the fleet, for example because the shard is full.
func (f *Fleet) Flush(ctx context.Context) {
	f.mu.Lock()
	o := &f.own
	queued := o.queued
	f.mu.Unlock()
	_ = f.await(ctx, func() bool { return o.isOut() || o.held && o.stored >= max(queued, o.whole) })
}

// keepLease writes the lease and the subscriptions until the server stops.
func (f *Fleet) keepLease() {
	// A server with a lease is asked questions, so it must follow first.
	if f.await(f.ctx, func() bool { return !f.mirror.stamp.IsZero() }) != nil {
		return
	}
	defer f.leave()
	for renewed := time.Now(); f.ctx.Err() == nil; {
		written, err := f.renew()
		if err == nil {
			renewed = time.Now()
		}
		refused := errors.Is(err, client.ErrOverloaded) || errors.Is(err, client.ErrUnsupported)
		f.record(written, err, refused || time.Since(renewed) > f.Lease)
		if err != nil {
			wait.Sleep(f.ctx, retryPause)
			continue
		}
		select {
		case <-f.dirty:
		case <-time.After(f.Lease / 3):
		case <-f.ctx.Done():
		}
	}
}

// renew writes the lease with the next subscriptions, and returns their number.
func (f *Fleet) renew() (int, error) {
	f.mu.Lock()
	o := &f.own
	held := o.held
	if !held {
		o.beginTerm()
	}
	old, batch := o.lease, o.take()
	if len(batch) > 0 {
		o.version++
	}
	next := o.lease
	f.mu.Unlock()

	ctx, cancel := context.WithTimeout(f.ctx, f.Lease)
	defer cancel()
	return len(batch), f.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if err := writeCounts(ctx, tx, batch); err != nil {
			return err
		}
		if !held {
			return tx.Put(ctx, key(leaseKey, f.id), next.encode(), client.WithTTL(f.Lease))
		}
		return tx.CompareAndSwap(ctx, key(leaseKey, f.id), old.encode(), next.encode(), client.WithTTL(f.Lease))
	})
}

func writeCounts(ctx context.Context, tx *client.Txn, counts map[string]int) (err error) {
	for key, n := range counts {
		if n == 0 {
			err = tx.Delete(ctx, key)
		} else {
			err = tx.Put(ctx, key, numbers(uint64(n)))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// record notes the result of renew. out means that an error puts the server out of the fleet.
func (f *Fleet) record(written int, err error, out bool) {
	var before, after error
	f.update(func() {
		o := &f.own
		if !o.held {
			o.heldSince = time.Now()
		}
		before, o.held = o.lost, err == nil
		if o.held {
			o.stored += written
		} else if out {
			o.lost = err
		}
		if o.held && (o.lost == nil || time.Since(o.heldSince) >= f.Lease/3) {
			o.lost, o.alone = nil, len(f.mirror.peers) == 0
		}
		if after = o.lost; o.held && len(o.queue) > 0 {
			wait.Wake(f.dirty)
		}
	})
	switch {
	case f.ctx.Err() != nil:
	case before == nil && after != nil:
		f.Log.Warn("the other Redis servers do not count the clients of this one, because it cannot write its lease; trying again", "error", err)
	case before != nil && after == nil:
		f.Log.Info("the other Redis servers count the clients of this one again")
	}
}

func (f *Fleet) leave() {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(f.ctx), leaveWait)
	defer cancel()
	_ = f.DB.Delete(ctx, key(leaseKey, f.id)) // otherwise it expires
}

// sweep deletes the subscriptions of past terms, until the server stops.
func (f *Fleet) sweep() {
	for wait.Sleep(f.ctx, f.Lease/3) {
		for f.sweepOnce() {
			wait.Sleep(f.ctx, time.Millisecond)
		}
	}
}

// sweepOnce reports whether it has deleted something.
func (f *Fleet) sweepOnce() bool {
	term, orphans := f.orphans()
	if len(orphans) == 0 {
		return false
	}
	batch := map[string]int{}
	for _, s := range orphans {
		batch[s.key(term)] = 0
	}
	ctx, cancel := context.WithTimeout(f.ctx, f.Lease)
	defer cancel()
	if f.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error { return writeCounts(ctx, tx, batch) }) != nil {
		return false
	}
	f.update(func() {
		for _, s := range orphans {
			f.mirror.set(term, s, 0)
		}
	})
	return true
}

// orphans returns some subscriptions of a past term, if this server has the lowest ID.
func (f *Fleet) orphans() (term uint64, orphans []subscription) {
	f.mu.Lock()
	defer f.mu.Unlock()
	present := map[uint64]bool{f.own.term: true}
	for id, l := range f.mirror.peers {
		if id < f.id {
			return 0, nil
		}
		present[l.term] = true
	}
	for term, counts := range f.mirror.terms {
		if present[term] {
			continue
		}
		bytes := 0
		for kind, names := range counts {
			for name := range names {
				orphans, bytes = append(orphans, subscription{kind, name}), bytes+len(name)
				if len(orphans) == batchKeys || bytes >= batchBytes {
					return term, orphans
				}
			}
		}
		return term, orphans
	}
	return 0, nil
}
