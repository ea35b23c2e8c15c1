package client

import (
	"bytes"
	"context"
	"fmt"
	"sync"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// Shards keep old versions for a few seconds after a read. A client reminds them of the snapshots
// and transactions that last longer.

const (
	// remindEvery is the time between two reminders, or more if the loop sleeps.
	remindEvery = 500 * wire.Millisecond
	// forgottenAfter is for how long after its last read a snapshot or a transaction counts as
	// open, if the client cannot tell.
	forgottenAfter = 30 * wire.Second
	// needStep is the difference of times up to which readers share an entry.
	needStep = 100 * wire.Millisecond
)

// need says which versions a reader needs: those since a commit time, or since a time of the loop.
type need struct {
	at    txn.Timestamp
	since wire.Time
	// bounded means that a call will end it. Otherwise its reader can be forgotten.
	bounded bool
}

// needs counts the readers of old versions. It is safe for concurrent use.
type needs struct {
	mu       sync.Mutex
	readers  map[need]readers
	remindAt wire.Time // belongs to the loop
}

type readers struct {
	n           int
	first, last wire.Time // of their reads
}

// count adds to the readers with a need, and records a read.
func (all *needs) count(now wire.Time, of need, add int) {
	if step := txn.Timestamp(needStep); of.at > step {
		of.at -= of.at % step
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	r, found := all.readers[of]
	if r.n, r.last = r.n+add, now; !found {
		r.first = now
	}
	if add < 0 && r.n <= 0 {
		delete(all.readers, of)
	} else {
		all.readers[of] = r
	}
}

// oldest returns the arguments of a reminder, or zeros. It drops the forgotten readers.
func (all *needs) oldest(now wire.Time) (at txn.Timestamp, age wire.Duration) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for of, r := range all.readers {
		switch {
		case !of.bounded && now.Sub(r.last) >= forgottenAfter:
			delete(all.readers, of)
		case now.Sub(r.first) < remindEvery:
		case of.at == 0:
			age = max(age, now.Sub(of.since))
		case at == 0 || of.at < at:
			at = of.at
		}
	}
	return at, age
}

// remindOfReaders sends a reminder if one is due.
func (l *loop) remindOfReaders(now wire.Time) {
	if now < l.needs.remindAt {
		return
	}
	l.needs.remindAt = now.Add(remindEvery)
	if at, age := l.needs.oldest(now); at != 0 || age != 0 {
		l.coord.KeepVersions(at, age)
	}
}

// keepVersions records that the transaction reads the past, or has read an absent key or a range.
// Those can be validated only while the shard has all later tombstones.
func (t *Txn) keepVersions() {
	if t.keeps && t.need.bounded {
		return
	}
	l, add := t.c.loop, 0
	now := l.now()
	if !t.keeps {
		if t.keeps, t.need.at, add = true, t.at, 1; t.at == 0 {
			t.need.since = now - now%wire.Time(needStep)
		}
	}
	l.needs.count(now, t.need, add)
}

// releaseVersions undoes keepVersions.
func (t *Txn) releaseVersions() {
	if t.keeps {
		t.keeps = false
		t.c.loop.needs.count(t.c.loop.now(), t.need, -1)
	}
}

// explainConflict adds ErrTooOld to a conflict if the shard can no longer tell whether the key or
// the range has changed. An empty range fails its validation only then.
func (t *Txn) explainConflict(ctx context.Context, err error) {
	conflict, ok := asError(err)
	if !ok || !isConflict(err) || conflict.Cause != nil || conflict.Key == "" || conflict.Shard < 0 {
		return
	}
	probe, key := coordinator.Part{Group: wire.GroupID(conflict.Shard)}, []byte(conflict.Key)
	add := func(at txn.Position) {
		probe.Work.Ranges = append(probe.Work.Ranges, txn.Range{Start: key, End: key, At: at})
	}
	if e := t.find(conflict.Key); e != nil && e.read && !e.found {
		add(e.at)
	}
	for _, p := range t.scanned() {
		for _, r := range p.Work.Ranges {
			if p.Group == probe.Group && bytes.Equal(r.Start, key) {
				add(r.At)
			}
		}
	}
	if probe.Work.Empty() {
		return
	}
	k := t.c.pool.getCall(callCommit)
	k.layout, k.scanned = t.c.layout(), []coordinator.Part{probe}
	if _, err := t.c.commit(ctx, k, ""); isConflict(err) {
		conflict.Cause = fmt.Errorf("the transaction is %w: the shard has dropped old versions, and cannot tell whether the key has changed", ErrTooOld)
	}
}
