package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Large Prepares go first. A participant with a small one would hold its locks while a large one is
// carried and applied elsewhere. It knows no reason for that delay, so transaction recovery would
// abort each attempt. To the protocol, a deferred Prepare is one that the network has delayed.

// largeBody is the size from which a request with few entries is large.
const largeBody = 2 << 20

// large reports whether a Prepare has many bytes, or has got more time for its entries.
func (req *request) large() bool { return len(req.Body) >= largeBody || req.Wait > 0 }

// deferredBelow returns the size below which the other Prepares wait for the large ones, or 0.
func deferredBelow(requests []*request) (bytes int) {
	for _, req := range requests {
		if req.large() {
			bytes = max(bytes, len(req.Body)/2)
		}
	}
	return bytes
}

// sendDeferred sends the deferred Prepares if all others are answered.
func (c *Coordinator) sendDeferred(now wire.Time, t *transaction) {
	if slices.ContainsFunc(t.participants, func(p participant) bool { return p.request != nil }) {
		return
	}
	for i := range t.participants {
		if p := &t.participants[i]; p.deferred != nil && p != t.last {
			c.ask(now, p, p.deferred)
		}
	}
}
