package batch

import (
	"slices"

	"github.com/anodekv/anode/txn/coordinator"
)

// A call belongs to the layout in which it was made, as an operation of the coordinator does. If it
// has waited here until there is another one, it is not sent: its reads may be of other shards.

// outdated completes a call of an earlier layout, and reports whether it is one.
func (c *Coordinator) outdated(k *call) bool {
	if k.layout == c.Layout() {
		return false
	}
	c.complete(k, &coordinator.Completion{Result: coordinator.ResultMoved})
	return true
}

// owned reports whether all keys have an owner. Other calls go alone, so that only they wait.
func (c *Coordinator) owned(keys [][]byte) bool {
	l := c.Layout()
	return l.Complete() || !slices.ContainsFunc(keys, func(key []byte) bool { _, ok := l.Of(key); return !ok })
}
