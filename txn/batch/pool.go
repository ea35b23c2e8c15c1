package batch

import "github.com/anodekv/anode/txn/coordinator"

// Calls and batches are reused, because there is a call for each operation of a program. get
// returns a zeroed value, whose buffers are empty.

// maxPooled bounds the calls that are kept, and the batches.
const maxPooled = 1024

type pool struct {
	calls   []*call
	batches []*batch
}

func take[T any](free *[]*T) *T {
	last := len(*free) - 1
	if last < 0 {
		return new(T)
	}
	x := (*free)[last]
	*free = (*free)[:last]
	return x
}

func (p *pool) getCall() *call   { return take(&p.calls) }
func (p *pool) getBatch() *batch { return take(&p.batches) }

func (p *pool) putCall(k *call) {
	clear(k.result.Values)
	*k = call{batches: k.batches[:0], result: coordinator.ReadResult{Values: k.result.Values[:0]}, shards: k.shards[:0], bytes: k.bytes[:0]}
	if len(p.calls) < maxPooled {
		p.calls = append(p.calls, k)
	}
}

func (p *pool) putBatch(b *batch) {
	*b = batch{members: b.members[:0], shards: b.shards[:0], bytes: b.bytes[:0]}
	if len(p.batches) < maxPooled {
		p.batches = append(p.batches, b)
	}
}
