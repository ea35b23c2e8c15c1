package client

import (
	"github.com/anodekv/anode/internal/prefetch"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// While a call waits behind thousands of others, its memory leaves the processor's caches. These
// functions load it shortly before it is used. They follow only pointers that the step before has
// loaded, so that they rarely wait for memory themselves.

// prefetchWaiting loads what is needed to start the calls that wait behind k.
func prefetchWaiting(k *call) {
	if k = k.next; k == nil {
		return
	}
	prefetch.Bytes(k.text)
	if len(k.work.Writes) > 0 {
		prefetch.Bytes(k.work.Writes[0].Value)
	}
	if k = k.next; k == nil {
		return
	}
	if len(k.work.Writes) > 0 {
		prefetch.Object(&k.work.Writes[0])
	}
	if k.next != nil {
		prefetch.Object(k.next)
	}
}

// prefetchDone loads what is needed to complete the next calls.
func (l *loop) prefetchDone(next []coordinator.Completion) {
	if len(next) >= 2 {
		prefetch.Chan(l.pending[next[0].Token].done)
		prefetch.Object(l.pending[next[1].Token])
	}
}

// prefetchCaller loads what a goroutine needs to return the result of its call.
func prefetchCaller(k *call) {
	prefetch.Object(k)
	prefetch.Stack()
}
