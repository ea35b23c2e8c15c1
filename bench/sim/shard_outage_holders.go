package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// The exceptions: the transactions that may keep keys locked through an outage. A cold start is a
// further one, which these runs do not have. Each is a situation, and counts transactions.
const (
	heldByDead     = "locks in an outage, of a client that has died"
	heldByReported = "locks in an outage, of a commit that was reported"
	heldByLast     = "locks in an outage, of a commit whose Last was sent"
)

// unnoticed is for how long after the start of an outage a near client may still report a commit or
// send a Last. Until the loss window has passed, hanging disks do not show.
const unnoticed = lossWindow + 50*wire.Millisecond

// holders knows from the network to which payments the transactions with locks belong.
type holders struct {
	o         *shardOutage
	byAccount map[string]*payment
	sent      map[txn.ID]*sentPayments
}

// sentPayments is one transaction. It has several payments if it is merged, and none if it finds
// the timestamp of a reader.
type sentPayments struct {
	process  *process
	payments []*payment
	// firstAt is when its first Prepare was sent, and lastAt when the one marked Last was, or 0.
	// votedAt is when the faulty shard has sent a yes that arrives, or 0.
	firstAt, lastAt, votedAt wire.Time
	withdrawnAt              wire.Time // or 0
	counted                  bool
}

func (h *holders) start(o *shardOutage) {
	*h = holders{o: o, byAccount: map[string]*payment{}, sent: map[txn.ID]*sentPayments{}}
	o.c.net.tap = h.tap
}

func (h *holders) tap(from *port, to wire.Addr, data []byte) {
	o, net := h.o, h.o.c.net
	if i := slices.IndexFunc(o.programs, func(p *program) bool { return p.port == from }); i >= 0 {
		eachFrame(data, nil, func(f *wire.Frame) { h.overhear(o.programs[i].process, f) }, wire.KindPrepare, wire.KindPropose)
		eachFrame(data, nil, h.overhearWithdrawal, wire.KindResolve)
	} else if o.isFaulty(from) && (net.badPorts == nil || net.badPorts(from, net.ports[to]).loss == 0) {
		eachFrame(data, nil, h.overhearVote, wire.KindTxnReply)
	}
}

func (h *holders) overhearVote(f *wire.Frame) {
	var m txn.TxnReply
	if txn.TxnReplyBody.Decode(f.Body, &m) != nil || m.Status != txn.StatusYes {
		return
	}
	if t := h.sent[m.ID]; t != nil && t.votedAt == 0 {
		t.votedAt = h.o.w.now
	}
}

func (h *holders) overhearWithdrawal(f *wire.Frame) {
	var m twopc.Resolve
	if twopc.ResolveBody.Decode(f.Body, &m) != nil || m.Withdraw == (twopc.Secret{}) {
		return
	}
	if t := h.sent[m.ID]; t != nil && t.withdrawnAt == 0 {
		t.withdrawnAt = h.o.w.now
	}
}

// withdrawnBefore reports whether the client of a transaction had withdrawn it by a time.
func (h *holders) withdrawnBefore(id txn.ID, at wire.Time) bool {
	t := h.sent[id]
	return t != nil && t.withdrawnAt != 0 && t.withdrawnAt < at
}

func (h *holders) add(p *payment) { h.byAccount[p.account] = p }

func (h *holders) overhear(from *process, f *wire.Frame) {
	var m twopc.Prepare
	if kind, body := unwrap(f.Kind, f.Body); kind != wire.KindPrepare || twopc.PrepareBody.Decode(body, &m) != nil {
		return
	}
	t := h.sent[m.ID]
	if t == nil {
		t = &sentPayments{process: from, firstAt: h.o.w.now}
		h.sent[m.ID] = t
	}
	if m.Last != 0 && t.lastAt == 0 {
		t.lastAt = h.o.w.now
	}
	for _, w := range m.Work.Writes {
		if p := h.byAccount[string(w.Key)]; p != nil && !slices.Contains(t.payments, p) {
			t.payments = append(t.payments, p)
		}
	}
}

// of returns a transaction that has locked a key, or nil.
func (h *holders) of(key string) (txn.ID, *sentPayments) {
	leader := h.o.leaderOf(h.o.c.shardOf([]byte(key)))
	if leader == nil {
		return txn.ID{}, nil
	}
	id, _ := leader.engine.Participant().Holder([]byte(key))
	return id, h.sent[id]
}

// excuses reports whether one of the exceptions has locked a key.
func (h *holders) excuses(key string) bool {
	_, t := h.of(key)
	if t == nil {
		return false
	}
	exception := t.exception(h.o.showsAt.Add(unnoticed + h.o.slack()))
	if exception != "" && !t.counted {
		t.counted = true
		h.o.c.situations[exception]++
	}
	return exception != ""
}

// exception returns which one the transaction is, or "". Clients must have noticed the outage by a
// time.
func (t *sentPayments) exception(noticed wire.Time) string {
	switch {
	case t.process.dead:
		return heldByDead
	case t.lastAt != 0 && t.lastAt < noticed:
		return heldByLast
	case slices.ContainsFunc(t.payments, func(p *payment) bool { return p.committed() && p.ended < noticed }):
		return heldByReported
	case len(t.payments) == 0 && t.votedAt != 0 && t.votedAt < noticed: // no call returns with a timestamp
		return heldByReported
	}
	return ""
}

func (h *holders) describe(key string) string {
	id, t := h.of(key)
	if t == nil {
		return "no transaction has locked it"
	}
	text := fmt.Sprintf("it is locked by %v of client %d, sent at %.3f s", id, t.process.program.id, float64(t.firstAt)/1e9)
	if t.lastAt != 0 {
		text += fmt.Sprintf(" with a Last at %.3f s", float64(t.lastAt)/1e9)
	}
	for _, p := range t.payments {
		text += fmt.Sprint(", for ", p)
		if p.ended != 0 {
			text += fmt.Sprintf(", which has returned %v at %.3f s", p.err, float64(p.ended)/1e9)
		}
	}
	return text
}
