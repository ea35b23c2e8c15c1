package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/cespare/xxhash/v2"
)

var terms = Terms{View: 3, Incarnations: []wire.Incarnation{4, 5, 6}}

// newEarly is [newOne] for a leader that replies early.
func newEarly(t failer) *one {
	o := newOne(t)
	o.cfg.Early = func() bool { return true }
	return o
}

// logged puts everything that is proposed into the log. The entries are not applied.
func (o *one) logged() {
	o.Logged(uint64(len(o.pending))-(o.unapplied.logged-o.unapplied.applied), terms)
	o.takeReady()
}

// proposal returns what a client sends to all replicas.
func (o *one) proposal(kind wire.Kind, body []byte) *wire.Proposal {
	p := &wire.Proposal{Command: participant.Encode(kind, body)}
	if c, _ := o.decoder.Decode(p.Command); c != nil {
		p.Cells, _ = tapir.Cells(c.ID(), c.(participant.Transaction).Work())
	}
	return p
}

// early returns the early reply to a transaction, or 0.
func (o *one) early(kind wire.Kind, body []byte) (status txn.Status) {
	o.t.Helper()
	o.replies = nil
	p := o.proposal(kind, body)
	o.Propose(o.now, alice, p)
	o.takeReady()
	o.logged()
	for _, r := range o.replies {
		var e txn.EarlyReply
		if err := txn.EarlyReplyBody.Decode(r.Body, &e); r.Kind != wire.KindEarly || err != nil || e.View != terms.View || len(e.Incarnations) != 3 {
			o.t.Fatalf("%v %+v %v", r.Kind, e, err)
		}
		if want := xxhash.Sum64(p.Command); e.Hash != want {
			o.t.Fatalf("the reply has the hash %#x, and the client expects %#x", e.Hash, want)
		}
		status = e.Status
	}
	return status
}

// An early reply has the XXH64 of the command, also if the shard uses XXH3 for it.
func TestALargeProposalGetsItsEarlyReply(t *testing.T) {
	work := txn.Work{Writes: []txn.Write{{Key: []byte("k"), Value: make([]byte, 1100)}}}
	if got := newEarly(t).early(wire.KindSubmit, submit(2, work)); got != txn.StatusCommitted {
		t.Errorf("early reply: %v", got)
	}
}

func TestABusyLeaderWantsNoProposals(t *testing.T) {
	o := newEarly(t)
	for n := uint64(1); n <= busyAhead; n++ {
		o.send(wire.KindSubmit, submit(1+n, writes("k")))
		if o.logged(); o.wantsProposals() != (n < busyAhead) {
			t.Fatalf("with %d unapplied commands: %v", n, o.wantsProposals())
		}
	}
	if o.Tick(o.now.Add(times.BusyFor)); !o.wantsProposals() {
		t.Error("the leader stays busy")
	}
}

// What the leader says early is what the log says. Where an unapplied entry may change it, the
// leader says nothing.
func TestEarlyReplies(t *testing.T) {
	if wrong := earlyRepliesAreWrong(t); wrong != "" {
		t.Error(wrong)
	}
}

func earlyRepliesAreWrong(t *testing.T) (wrong string) {
	others := func(kind wire.Kind, body []byte) func(*one) {
		return func(o *one) { o.send(kind, body) }
	}
	for name, c := range map[string]struct {
		before func(*one)
		want   txn.Status
	}{
		"alone":                        {func(*one) {}, txn.StatusCommitted},
		"behind another key":           {others(wire.KindSubmit, submit(2, writes("x"))), txn.StatusCommitted},
		"behind a write of its key":    {others(wire.KindSubmit, submit(2, writes("k"))), 0},
		"behind a read of its key":     {func(o *one) { o.send(wire.KindPrepare, prepare(2, o.saw("k"))); o.endWait() }, 0},
		"when a version has changed":   {func(o *one) { o.put("r") }, txn.StatusNo},
		"behind a refusal of itself":   {others(wire.KindResolve, resolve(9)), 0},
		"behind any refusal":           {others(wire.KindResolve, resolve(2)), 0},
		"behind an abort that refuses": {others(wire.KindAbort, abort(2)), 0},
		"behind an abort": {func(o *one) {
			o.status(wire.KindPrepare, prepare(2, writes("x")))
			o.send(wire.KindAbort, abort(2))
		}, txn.StatusCommitted},
		"behind a commit": {func(o *one) {
			o.status(wire.KindPrepare, prepare(2, writes("x")))
			o.send(wire.KindCommit, commit(2))
		}, txn.StatusCommitted},
		"behind a Collect":              {func(o *one) { o.proposeOwn(wire.KindCollect, enc(&twopc.Collect{})); o.takeReady() }, 0},
		"behind the end of its session": {others(wire.KindEndSession, enc(&txn.EndSession{Client: me, First: 1, Session: 1, LowWater: 1})), 0},
		"behind many": {func(o *one) {
			for i := range uint64(maxAhead + 1) {
				o.send(wire.KindSubmit, submit(20+i, writes("x")))
			}
		}, 0},
	} {
		o := newEarly(t)
		work := join(o.saw("r"), writes("k"))
		c.before(o)
		if got := o.early(wire.KindSubmit, submit(9, work)); got != c.want {
			wrong += fmt.Sprintf("%s: %v, want %v\n", name, got, c.want)
		}
		o.flush()
		if r := o.record(9); c.want != 0 && (r == nil || r.Status != c.want) {
			wrong += fmt.Sprintf("%s: the log says %+v\n", name, r)
		}
	}
	return wrong
}

// endWait proposes what waits for a lock.
func (o *one) endWait() {
	o.Tick(o.now.Add(times.DefaultLockTimeout))
	o.takeReady()
}

func TestNoEarlyReplies(t *testing.T) {
	o := newEarly(t)
	o.cfg.Early = func() bool { return false }
	if got := o.early(wire.KindSubmit, submit(1, writes("k"))); got != 0 {
		t.Errorf("with commit: log, %v", got)
	}
	o.flush()
	if r := o.txnReply(o.replies[0]); r.Early {
		t.Error("it asks for proposals")
	}
	o = newEarly(t)
	o.send(wire.KindSubmit, submit(1, writes("k")))
	if o.logged(); len(o.replies) != 0 {
		t.Error("nobody has asked for an early reply")
	}
	o.flush()
	if r := o.txnReply(o.replies[0]); !r.Early {
		t.Error("it does not say that it replies early")
	}
	o.replies = nil
	p := o.proposal(wire.KindSubmit, submit(3, writes("l")))
	p.Cells[1]++
	o.Propose(o.now, alice, p)
	o.takeReady()
	if o.logged(); len(o.replies) != 0 {
		t.Error("an early reply to a proposal that no follower keeps")
	}
	o.flush()
	o.replies = nil
	o.Propose(o.now, wire.Addr{}, o.proposal(wire.KindSubmit, submit(2, writes("k"))))
	o.takeReady()
	o.logged()
	o.flush()
	if len(o.replies) != 0 || o.record(2) == nil {
		t.Errorf("a proposal that a follower has sent: %d replies, %+v", len(o.replies), o.record(2))
	}
}

// The client may have reported what the leader has promised. So later reads wait until it is
// applied, and for nothing else.
func TestReadsWaitForEarlyReplies(t *testing.T) {
	if wrong := readsOvertake(t); wrong != "" {
		t.Error(wrong)
	}
}

func readsOvertake(t *testing.T) (wrong string) {
	validate := enc(&txn.ValidateRequest{Nonce: 4, Work: txn.Work{Reads: []txn.Read{{Key: []byte("k"), At: txn.After(1)}}}})
	for name, c := range map[string]struct {
		kind wire.Kind
		body []byte
		want int // replies before the entry is applied
	}{
		"read":                  {wire.KindRead, readKeys("a", "k"), 0},
		"read of another key":   {wire.KindRead, readKeys("a"), 1},
		"read of a later key":   {wire.KindRead, readKeys("l"), 1},
		"scan":                  {wire.KindScan, enc(&txn.ScanRequest{Nonce: 1, Start: []byte("j"), Limit: 9}), 0},
		"scan of another range": {wire.KindScan, enc(&txn.ScanRequest{Nonce: 1, Start: []byte("x"), Limit: 9}), 1},
		"validation":            {wire.KindValidate, validate, 0},
	} {
		o := newEarly(t)
		o.want(o.early(wire.KindSubmit, submit(1, writes("k"))), txn.StatusCommitted, name)
		o.replies = nil
		o.send(c.kind, c.body)
		for _, ticket := range o.tickets {
			o.Confirmed(ticket)
		}
		o.takeReady()
		if len(o.replies) != c.want {
			wrong += fmt.Sprintf("%s: %d answers before the entry is applied, want %d\n", name, len(o.replies), c.want)
		}
		o.send(wire.KindSubmit, submit(2, writes("l")))
		o.logged()
		later := o.pending[1:]
		o.pending = o.pending[:1]
		o.flush()
		o.pending = later
		read := 0
		for _, r := range o.replies {
			if r.Kind != wire.KindTxnReply {
				read++
			}
		}
		if read != 1 || o.waits() != 0 {
			wrong += fmt.Sprintf("%s: %d answers, %d wait\n", name, read, o.waits())
		}
	}
	return wrong
}

// The leader promises the result of an operation only if it is certain, and nothing if the client
// waits for a sum.
func TestEarlyRepliesToOperations(t *testing.T) {
	if wrong := earlyOperations(t); wrong != "" {
		t.Error(wrong)
	}
}

func earlyOperations(t *testing.T) (wrong string) {
	for name, c := range map[string]struct {
		write txn.Write
		want  txn.Status
	}{
		"append":                 {txn.Write{Op: txn.OpAppend}, txn.StatusCommitted},
		"add":                    {txn.Write{Op: txn.OpAdd, Value: txn.Number(1)}, 0},
		"a condition that holds": {txn.Write{Op: txn.OpIfAbsent}, txn.StatusCommitted},
		"a condition that fails": {txn.Write{Op: txn.OpIfEqual}, 0},
	} {
		o := newEarly(t)
		c.write.Key = []byte("k")
		if got := o.early(wire.KindSubmit, submit(9, txn.Work{Writes: []txn.Write{c.write}})); got != c.want {
			wrong += fmt.Sprintf("%s: %v, want %v\n", name, got, c.want)
		}
	}
	return wrong
}
