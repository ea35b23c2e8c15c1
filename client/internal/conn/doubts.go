package conn

import (
	"context"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/fastpath"
)

// doubts has the answers that were used before followers had confirmed them, and the calls that
// wait for a verdict.
type doubts struct {
	fastpath.Doubts
	calls []*Call
}

// Confirmed waits for the followers, and reports whether they have confirmed all answers of a
// doubt. It sends nothing.
func (c *Conn) Confirmed(ctx context.Context, d fastpath.Doubt) bool {
	if d == (fastpath.Doubt{}) {
		return true
	}
	c.mu.Lock()
	v := c.doubts.Verdict(d)
	c.mu.Unlock()
	if v != fastpath.Open {
		return v == fastpath.Confirmed
	}
	k := c.NewCall(verdict)
	defer c.Release(k)
	k.doubt = d
	return c.Do(ctx, k) == nil && k.Done.Result == coordinator.ResultValues
}

// any reports whether an answer or a call waits for followers.
func (d *doubts) any() bool { return d.Len() > 0 || len(d.calls) > 0 }

// settle returns the completions of the calls that have their verdict.
func (d *doubts) settle(now wire.Time) (done []coordinator.Completion) {
	d.Settle(now)
	d.calls = slices.DeleteFunc(d.calls, func(k *Call) bool {
		switch d.Verdict(k.doubt) {
		case fastpath.Open:
			return false
		case fastpath.Confirmed:
			done = append(done, coordinator.Completion{Token: k.token, Result: coordinator.ResultValues})
		default:
			done = append(done, coordinator.Completion{Token: k.token, Result: coordinator.ResultCancelled})
		}
		return true
	})
	return done
}

// cancel returns the completion of a call that waits no longer.
func (d *doubts) cancel(k *Call) []coordinator.Completion {
	d.calls = slices.DeleteFunc(d.calls, func(other *Call) bool { return other == k })
	return []coordinator.Completion{{Token: k.token, Result: coordinator.ResultCancelled}}
}
