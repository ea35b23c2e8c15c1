package conn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
)

// The calls of operations are reused.

const (
	// maxPooledKeys bounds the lists that a pooled object keeps, and maxPooledText the bytes of its
	// keys.
	maxPooledKeys = 64
	maxPooledText = 4 << 10
)

// NewCall returns an empty call.
func (c *Conn) NewCall(kind Kind) *Call {
	k, ok := c.calls.Get().(*Call)
	if !ok {
		k = newCall()
	}
	k.kind = kind
	return k
}

// newCall allocates a call together with the lists of a small one. Apart, those of many calls would
// share cache lines, to which callers on all cores write.
func newCall() *Call {
	m := new(struct {
		call   Call
		shards [2]wire.ShardID
		claims [2]claim
		keys   [2][]byte
		text   [64]byte
	})
	m.call = Call{
		completed: make(chan struct{}, 1),
		// Nil and empty lists are encoded differently, so a new call must equal a reused one.
		Commit: coordinator.Commit{Work: txn.Work{Reads: []txn.Read{}, Writes: []txn.Write{}}},
		Read:   txn.KeyRead{Keys: m.keys[:0]},
		text:   m.text[:0],
		demand: demand{shards: m.shards[:0]},
		place:  place{claims: m.claims[:0]},
	}
	return &m.call
}

// Release takes back a call that is complete or was never submitted.
func (c *Conn) Release(k *Call) {
	keys, reads, writes := k.Read.Keys, k.Commit.Work.Reads, k.Commit.Work.Writes
	if max(cap(keys), cap(k.values), cap(reads), cap(writes)) > maxPooledKeys || cap(k.text) > maxPooledText {
		return
	}
	clear(keys)
	clear(k.values)
	clear(reads)
	clear(writes)
	*k = Call{
		Read:   txn.KeyRead{Keys: keys[:0]},
		Commit: coordinator.Commit{Work: txn.Work{Reads: reads[:0], Writes: writes[:0]}},
		values: k.values[:0], text: k.text[:0], completed: k.completed,
		demand: demand{shards: k.shards[:0]}, place: place{claims: k.claims[:0]},
	}
	c.calls.Put(k)
}
