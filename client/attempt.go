package client

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// attempt is one call of the function of an Update or a View. It is also the function's context.
type attempt struct {
	context.Context
	c        *Client
	began    time.Time
	priority Urgency
	// contender is shared by the attempts of a transaction. It is nil until one of them needs it.
	contender *contender
	rank      atomic.Uint64 // of its turn, or 0
	hot       []string      // the keys for which it has waited without a conflict
	// pipelined means that the caller has chosen [Pipelined]. Only the first attempt may use that,
	// so that the failures of others cannot make a transaction retry for ever.
	pipelined, mayPipeline bool
}

// newAttempt returns the transaction of an attempt. last is that of the attempt before, or nil.
func (c *Client) newAttempt(ctx context.Context, last *Txn, readOnly bool, o *options) *Txn {
	both := &struct { // in one allocation
		attempt attempt
		tx      Txn
	}{
		attempt{Context: ctx, c: c, began: c.env.Now(), priority: o.priority},
		Txn{c: c, readOnly: readOnly, staleness: o.staleness, stamp: o.stamp, versions: conn.Reader{Bounded: true}},
	}
	both.tx.contention.attempt = &both.attempt
	both.attempt.pipelined = o.pipelined
	both.tx.consistency.unobserved = o.pipelined
	both.attempt.mayPipeline = o.pipelined && last == nil
	if last != nil {
		both.attempt.contender = last.contention.attempt.contender
	}
	return both.tx.linked()
}

// Value adds the value for outerRank to those of the caller's context.
func (r *attempt) Value(key any) any {
	if rank := r.rank.Load(); rank != 0 && key == (outerRank{}) {
		return rank
	}
	return r.Context.Value(key)
}

func (r *attempt) contend() *contender {
	if r.contender == nil {
		r.contender = &contender{ownTurn: ownTurn{c: r.c, began: r.began.Add(-time.Duration(r.priority) * times.PriorityAge)}}
	}
	return r.contender
}

// endTurn ends the turn after the last attempt. Transactions that only read a key need not take
// turns at it.
func (r *attempt) endTurn(b *buffer) {
	if r.contender == nil {
		return
	}
	r.contender.end()
	for _, key := range r.hot {
		if e := b.find(key); e != nil && !e.written {
			r.c.hot.forget(key)
		}
	}
}
