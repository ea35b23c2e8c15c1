package client

import (
	"context"
	"slices"
	"time"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// Leaders let transactions take turns at contended keys, see [txn.ReadRequest]. Only the first read
// of an attempt waits in their queue, so that transactions never wait for each other in a cycle.

// highPriorityAge is added to the age of a transaction with the priority [High].
const highPriorityAge = time.Second

// queuePlace is what the next attempt of a transaction needs to know after a conflict.
type queuePlace struct {
	began time.Time // the first attempt
	lost  int       // attempts
	keys  []string  // that the last attempt has read at the shard of the conflict
}

// placeAfter returns the place of the next attempt after a conflict, and whether it should begin
// without a pause. Transactions over several shards pause, because they hold a key for much longer.
// They join the queue only after many conflicts, so that those in it cannot starve them.
func (t *Txn) placeAfter(conflict *Error, began time.Time, priority Urgency) (p *queuePlace, atOnce bool) {
	if priority == High {
		began = began.Add(-highPriorityAge)
	}
	p = &queuePlace{began: began, lost: 1}
	if t.place != nil {
		p.lost += t.place.lost
	}
	lost := t.find(conflict.Key)
	if lost == nil || !lost.read {
		return p, false
	}
	p.keys, atOnce = []string{lost.key}, lost.written && priority != Low
	shard := t.c.ShardOf(lost.key)
	for i := range t.entries {
		if e := &t.entries[i]; t.c.ShardOf(e.key) != shard {
			if atOnce = false; p.lost <= txn.QueuedRetries {
				p.keys = nil
				break
			}
		} else if e.read && e != lost && len(p.keys) < txn.MaxQueuedKeys {
			p.keys = append(p.keys, e.key)
		}
	}
	return p, atOnce
}

// joinQueue returns the options for the first read of an attempt. If the last attempt has needed
// other keys than these, it waits for them with a read of its own.
func (t *Txn) joinQueue(ctx context.Context, op string, keys []string) readOptions {
	t.hasQueued = true
	how, p := readOptions{forUpdate: true}, t.place
	if p == nil {
		return how
	}
	how.age = wire.Duration(time.Since(p.began))
	same := len(keys) == len(p.keys) && !slices.ContainsFunc(p.keys, func(key string) bool { return !slices.Contains(keys, key) })
	if same || len(p.keys) == 0 {
		return how
	}
	// The values are dropped, because this attempt may read other keys. So an error does no harm.
	if k, err := t.c.readKeys(ctx, Op{Name: op}, how, p.keys); err == nil {
		t.c.pool.putCall(k)
	}
	return readOptions{}
}
