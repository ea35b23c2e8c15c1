package leader

import (
	"slices"

	"github.com/anodekv/anode/internal/txn/usage"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// meter samples who makes the load. No decision of the leader depends on it.
type meter struct{ usage.Meter }

// Usage returns who has made the load lately, and at which keys.
func (l *Leader) Usage() usage.Report { return l.meter.Report(l.now) }

func (m *meter) countRead(now wire.Time, r *read) {
	m.Calls(now, r.from, r.calls(&txn.ReadReply{}))
	m.Keys(now, len(r.keys), func(i int) []byte { return r.keys[i] })
}

func (m *meter) countCommand(now wire.Time, from wire.Caller, r *request) {
	m.Calls(now, from, r.calls(&participant.Result{}))
	if work := r.work(); work != nil {
		m.Keys(now, len(work.Writes), func(i int) []byte { return work.Writes[i].Key })
	}
}

// countWaits samples the requests that wait for locks and turns.
func (m *meter) countWaits(l *Leader) {
	m.Waits(l.now, len(l.turns.places)+l.waiting.byKey.Len(), func(i int) (usage.Client, bool) {
		if i < len(l.turns.places) {
			return l.turns.places[i].holder()
		}
		w, _ := l.waiting.byKey.GetAt(i - len(l.turns.places))
		return w.holder(l)
	})
}

// holder returns the client at the head of the queue in which a place waits.
func (p *place) holder() (usage.Client, bool) {
	first := p
	for steps := 0; first.waits && first.blocker != nil && steps < maxQueued; steps++ {
		first = first.blocker
	}
	return usage.ClientOf(first.read.from), first != p
}

// holder returns the client whose turn, lock or claim a request waits for.
func (w *waiter) holder(l *Leader) (usage.Client, bool) {
	if w.request != nil {
		if p, _ := l.turns.barrier(w.request); p != nil {
			return usage.ClientOf(p.read.from), true
		}
	}
	if id, locked := l.state.Holder(w.key); locked {
		record, _ := l.state.Find(id)
		return usage.Client{User: record.Credential, Host: l.recovery.Holder(id).Host}, true
	}
	id, claimed := l.claims.Holder(w.key)
	if i := slices.IndexFunc(l.unapplied.list[l.unapplied.removed:], func(r *request) bool {
		return claimed && r.claimed && r.id() == id && len(r.senders) > 0
	}); i >= 0 {
		return usage.ClientOf(l.unapplied.list[l.unapplied.removed+i].senders[0].Caller), true
	}
	return usage.Client{}, false
}
