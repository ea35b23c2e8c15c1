package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/usage"
)

// meter samples who makes the load. No decision of the leader depends on it.
type meter struct{ usage.Meter }

// Usage returns who has made the load lately, and at which keys.
func (l *Leader) Usage() usage.Report { return l.meter.Report(l.now) }

func (m *meter) countRead(now wire.Time, r *read) {
	m.Calls(now, r.from, r.calls(&txn.ReadReply{}))
	m.Keys(now, len(r.Keys), func(i int) []byte { return r.Keys[i] })
}

func (m *meter) countCommand(now wire.Time, from wire.Caller, r *request) {
	m.Calls(now, from, r.calls(&participant.Result{}))
	if work := r.work(); work != nil {
		m.Keys(now, len(work.Writes), func(i int) []byte { return work.Writes[i].Key })
	}
}

// countWaits samples the requests that wait for locks and turns.
func (m *meter) countWaits(now wire.Time, order *concurrency.Manager) {
	m.Waits(now, order.Contenders(), func(i int) (usage.Client, bool) {
		from, found := order.Delayer(i)
		return usage.ClientOf(from), found
	})
}
