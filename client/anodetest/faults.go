package anodetest

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// faults counts the faults of each kind that have begun and not ended.
type faults struct{ outages, lostAnswers atomic.Int32 }

func (f *faults) loses(k wire.Kind) bool {
	return f.outages.Load() > 0 && (k.FromClient() || k.ToClient()) || f.lostAnswers.Load() > 0 && k == wire.KindTxnReply
}

// Outage cuts all clients off from the shards, until end is called or the test ends. The data
// stays, and keys go on expiring.
//
// Calls wait for the end of the outage. If their context ends first, reads fail with
// [client.ErrUnavailable]. So do writes, or with [client.ErrOutcomeUnknown] if they were sent.
func (c *Cluster) Outage(t testing.TB) (end func()) { return begin(t, &c.faults.outages) }

// LoseAnswers drops the answers to all commits, until end is called or the test ends. So a write
// takes effect, but fails with [client.ErrOutcomeUnknown] when its context ends. Reads of keys
// work. After the end, [client.Client.Outcome] tells the result.
func (c *Cluster) LoseAnswers(t testing.TB) (end func()) { return begin(t, &c.faults.lostAnswers) }

func begin(t testing.TB, count *atomic.Int32) (end func()) {
	count.Add(1)
	end = sync.OnceFunc(func() { count.Add(-1) })
	t.Cleanup(end)
	return end
}
