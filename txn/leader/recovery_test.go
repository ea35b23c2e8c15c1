package leader

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/recovery"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// peer is a replica of another shard.
var peer = netip.MustParseAddrPort("10.0.1.5:7000")

// newPeer returns a leader of shard 0 in generation 2 that knows shards of three, with the session
// of me open by its first op.
func newPeer(t failer) *one {
	s := participant.New(participant.Config{Map: topology.NewMap(1)})
	o := &one{t: t, s: s, Leader: New(&s.Reader, Config{Replicas: func(g wire.ShardID) int {
		if g > 9 {
			return 0
		}
		return 3
	}})}
	o.now = 1_000_000
	o.s.RestoreEmpty(2)
	o.s.Apply(opened, 0, firstEntry(feature.Newest), nil)
	o.Lead(o.now, 3)
	return o
}

// opened is the op that opened the session.
const opened = wire.Op(2)<<48 + 1

func submitHere(seq uint64, w txn.Work) []byte {
	return enc(&txn.Submit{ID: tid(seq), Session: opened, LowWater: 1, Work: w})
}

func resolveHere(seq uint64) []byte { return enc(&twopc.Resolve{ID: tid(seq), Session: opened}) }

// among returns a Prepare of shard 0 and others, as a client knows them in generation 2, with the
// low-water mark 1.
func among(seq uint64, w txn.Work, others ...wire.ShardID) []byte {
	p := twopc.Prepare{ID: tid(seq), LowWater: 1, Members: []twopc.Member{{Shard: 0, Generation: 2, Session: opened}}, Work: w, Secrets: hashes}
	for _, g := range others {
		p.Members = append(p.Members, twopc.Member{Shard: g, Generation: 4, Session: 9})
	}
	return enc(&p)
}

// pass lets time pass and returns the requests to other shards.
func (o *one) pass(d wire.Duration) (asked []route.Outgoing) {
	o.now = o.now.Add(d)
	o.Tick(o.now)
	r := o.Ready()
	o.keep(&r)
	return r.Ask
}

// found delivers the answer of another shard.
func (o *one) found(g wire.ShardID, f twopc.InquiryReply) {
	o.InquiryReply(o.now, route.Target{Shard: g}, enc(&f))
	o.takeReady()
}

// inquired sends an inquiry of another shard, lets the log continue, and returns the answer.
func (o *one) inquired(q twopc.Inquiry) (f twopc.InquiryReply) {
	o.t.Helper()
	o.Inquiry(o.now, peer, enc(&q))
	o.takeReady()
	o.flush()
	if len(o.replies) == 0 {
		return f
	}
	r := o.replies[len(o.replies)-1]
	o.replies = nil
	if err := twopc.InquiryReplyBody.Decode(r.Body, &f); r.Kind != wire.KindInquiryReply || r.To != peer || err != nil {
		o.t.Fatalf("%v to %v: %v, want an InquiryReply", r.Kind, r.To, err)
	}
	return f
}

func (o *one) inquiries(sent []route.Outgoing) (shards []wire.ShardID) {
	for _, m := range sent {
		var q twopc.Inquiry
		if err := twopc.InquiryBody.Decode(m.Body, &q); m.Kind != wire.KindInquiry || err != nil || q.Of != m.To.Shard || q.Generation != 4 || q.Session != 9 {
			o.t.Errorf("%v to %v: %+v, %v", m.Kind, m.To, q, err)
		}
		shards = append(shards, m.To.Shard)
	}
	return shards
}

func TestWhatTheOthersSayDecides(t *testing.T) {
	const none = txn.Status(0)
	for name, c := range map[string]struct {
		five, six txn.Status
		want      txn.Status // of the transaction here, afterwards
	}{
		"all voted yes":              {txn.StatusYes, txn.StatusYes, txn.StatusCommitted},
		"one has not answered":       {txn.StatusYes, none, txn.StatusYes},
		"one committed":              {none, txn.StatusCommitted, txn.StatusCommitted},
		"one voted no":               {none, txn.StatusNo, txn.StatusAborted},
		"one refused":                {txn.StatusYes, txn.StatusRefused, txn.StatusAborted},
		"one aborted":                {txn.StatusYes, txn.StatusAborted, txn.StatusAborted},
		"one has no record":          {txn.StatusNone, txn.StatusYes, txn.StatusAborted},
		"one lost its data":          {txn.StatusLost, txn.StatusYes, txn.StatusYes}, // and is frozen
		"one lost it, one committed": {txn.StatusLost, txn.StatusCommitted, txn.StatusCommitted},
		"one lost it, one refused":   {txn.StatusLost, txn.StatusRefused, txn.StatusAborted},
		"both lost their memory":     {txn.StatusLost, txn.StatusLost, txn.StatusYes},
	} {
		t.Run(name, func(t *testing.T) {
			o := newPeer(t)
			o.want(o.status(wire.KindPrepare, among(2, writes("k"), 5, 6)), txn.StatusYes, "prepare")
			own := o.record(2).Time
			if sent := o.pass(times.DefaultRecoverAfter - 1); len(sent) > 0 {
				t.Fatalf("asked before the bound: %v", sent)
			}
			if got := o.inquiries(o.pass(1)); !slices.Equal(got, []wire.ShardID{5, 6}) {
				t.Fatalf("asked %v", got)
			}
			for g, status := range map[wire.ShardID]txn.Status{5: c.five, 6: c.six} {
				if status != none {
					o.found(g, twopc.InquiryReply{ID: tid(2), Status: status, Time: own + txn.Timestamp(g)})
				}
			}
			o.flush()
			r := o.record(2)
			o.want(r.Status, c.want, "afterwards")
			if c.want == txn.StatusCommitted && r.Time != own+6 {
				t.Errorf("committed at %d, want the largest vote's %d", r.Time, own+6)
			}
			if o.has("k") != (c.want == txn.StatusCommitted) || o.Stats().Alarms > 0 {
				t.Errorf("written %v, alarms %d", o.has("k"), o.Stats().Alarms)
			}
			if lost := c.want == txn.StatusYes && c.five == txn.StatusLost; (o.Stats().Undecidable > 0) != lost {
				t.Errorf("%d lost", o.Stats().Undecidable)
			}
			o.restored()
		})
	}
}

// freezes expects that the leader freezes transaction 2, and returns the shards that it asks to do
// the same.
func (o *one) freezes() (shards []wire.ShardID) {
	o.t.Helper()
	if len(o.pending) != 1 || o.pending[0][0] != byte(wire.KindResolve) {
		o.t.Fatalf("%d proposed, want the freezing", len(o.pending))
	}
	batch := o.pending
	o.pending = nil
	o.apply(0, batch...)
	r := o.Ready()
	o.keep(&r)
	if x := o.record(2); !x.Frozen || x.Status != txn.StatusYes {
		o.t.Fatalf("not frozen: %+v", x)
	}
	for _, m := range r.Ask {
		var q twopc.Inquiry
		if err := twopc.InquiryBody.Decode(m.Body, &q); err != nil || !q.Freeze {
			o.t.Errorf("%+v, %v", q, err)
		}
	}
	return o.inquiries(r.Ask)
}

// If a participant has lost its data, the transaction is aborted when it is frozen at all others
// and none of them knows an outcome.
func TestWhatALostShardLeavesIsSettled(t *testing.T) {
	frozen := twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes, Frozen: true}
	for name, c := range map[string]struct {
		six  []twopc.InquiryReply
		want txn.Status
	}{
		"the other froze it":           {[]twopc.InquiryReply{frozen}, txn.StatusAborted},
		"the other had committed":      {[]twopc.InquiryReply{{ID: tid(2), Status: txn.StatusCommitted, Time: 7}}, txn.StatusCommitted},
		"the other had voted no":       {[]twopc.InquiryReply{{ID: tid(2), Status: txn.StatusNo}}, txn.StatusAborted},
		"the other lost it too":        {[]twopc.InquiryReply{{ID: tid(2), Status: txn.StatusLost}}, txn.StatusAborted},
		"an old yes of the other":      {[]twopc.InquiryReply{{ID: tid(2), Status: txn.StatusYes}}, txn.StatusYes},
		"an old yes, then a commit":    {[]twopc.InquiryReply{{ID: tid(2), Status: txn.StatusYes}, {ID: tid(2), Status: txn.StatusCommitted, Time: 7}}, txn.StatusCommitted},
		"an old yes, then it froze it": {[]twopc.InquiryReply{{ID: tid(2), Status: txn.StatusYes}, frozen}, txn.StatusAborted},
	} {
		t.Run(name, func(t *testing.T) {
			o := newPeer(t)
			o.status(wire.KindPrepare, among(2, writes("k"), 5, 6))
			o.pass(times.DefaultRecoverAfter)
			o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusLost})
			o.found(6, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes})
			if got := o.freezes(); !slices.Equal(got, []wire.ShardID{5, 6}) || o.Stats().Undecidable != 1 {
				t.Fatalf("asked %v, %d lost", got, o.Stats().Undecidable)
			}
			o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusLost})
			for _, f := range c.six {
				o.found(6, f)
			}
			o.flush()
			o.want(o.record(2).Status, c.want, "afterwards")
			s := o.Stats()
			if o.has("k") != (c.want == txn.StatusCommitted) || s.Alarms > 0 || (s.Undecidable > 0) != (c.want == txn.StatusYes) {
				t.Errorf("written %v, %+v", o.has("k"), s)
			}
			if given := c.want == txn.StatusAborted && name != "the other had voted no"; (s.SettledLost > 0) != given {
				t.Errorf("%d given up", s.SettledLost)
			}
			o.restored()
		})
	}
}

// A frozen transaction accepts no outcome from its coordinator, and none that was found before.
func TestAFrozenTransactionAcceptsNoOtherOutcome(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5, 6))
	f := o.inquired(twopc.Inquiry{Generation: 2, Session: opened, ID: tid(2), Freeze: true})
	if f.Status != txn.StatusYes || !f.Frozen {
		t.Fatalf("%+v", f)
	}
	if again := o.inquired(twopc.Inquiry{Generation: 2, Session: opened, ID: tid(2), Freeze: true}); again != f {
		t.Errorf("asked again: %+v", again)
	}
	o.want(o.status(wire.KindCommit, commit(2)), txn.StatusYes, "a commit of the coordinator")
	o.log(participant.Encode(wire.KindSettle, enc(&twopc.Settle{ID: tid(2), Commit: true, Because: 5})))
	o.want(o.record(2).Status, txn.StatusYes, "after what all votes had been")
	if p := o.restored(); !p.record(2).Frozen || p.s.Hash() != o.s.Hash() {
		t.Error("a snapshot does not tell that it is frozen")
	}
	o.log(participant.Encode(wire.KindSettle, enc(&twopc.Settle{ID: tid(2), Because: 0, Frozen: true})))
	o.want(o.record(2).Status, txn.StatusAborted, "when it is decided")
	o.want(o.status(wire.KindCommit, commit(2)), txn.StatusLost, "a commit of the coordinator afterwards")
	if s := o.Stats(); s.Alarms != 0 || o.has("k") {
		t.Errorf("%+v", s)
	}
	o.restored()
}

// Another shard freezes a transaction just before this leader's Settle is logged. That Settle has
// no effect, so the leader must ask again.
func TestRecoveryContinuesAfterAnOutdatedSettle(t *testing.T) {
	if got := afterOutdatedSettle(t); got != txn.StatusCommitted {
		t.Errorf("after the next inquiry the transaction is %v", got)
	}
}

func afterOutdatedSettle(t *testing.T) txn.Status {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.pass(times.DefaultRecoverAfter)
	o.Inquiry(o.now, peer, enc(&twopc.Inquiry{Generation: 2, Session: opened, ID: tid(2), Freeze: true}))
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes})
	o.flush()
	o.want(o.record(2).Status, txn.StatusYes, "after the outdated Settle")
	o.pass(times.DefaultRecoverAfter)
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes, Frozen: true})
	o.flush()
	return o.record(2).Status
}

// Clients cannot freeze a transaction.
func TestClientsCannotFreeze(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.replies = nil
	o.send(wire.KindResolve, enc(&twopc.Resolve{ID: tid(2), Session: opened, Freeze: true}))
	if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonMalformed || o.record(2).Frozen || len(o.pending) > 0 {
		t.Errorf("%+v", f)
	}
}

// A shard that has lost its data says so, to coordinators as well. It never says that it has no
// record.
func TestALostShardProvesNothing(t *testing.T) {
	o := newPeer(t)
	older := enc(&twopc.Prepare{ID: tid(2), LowWater: 1, Members: []twopc.Member{{Shard: 0, Generation: 1, Session: 9}, {Shard: 5, Generation: 4, Session: 9}}, Work: writes("k")})
	o.want(o.status(wire.KindPrepare, older), txn.StatusLost, "a prepare of the earlier generation")
	o.want(o.status(wire.KindResolve, enc(&twopc.Resolve{ID: tid(2), Session: 9})), txn.StatusLost, "a question about it")
	if o.record(2) != nil {
		t.Error("there is a record of it")
	}
	newer := enc(&twopc.Prepare{ID: tid(3), LowWater: 1, Members: []twopc.Member{{Shard: 0, Generation: 3, Session: 9}}, Work: writes("k")})
	o.want(o.status(wire.KindPrepare, newer), txn.StatusExpired, "a prepare of a later generation")
}

func TestACoordinatorThatRepeatsItsPrepareIsNotSilent(t *testing.T) {
	o := newPeer(t)
	body := among(2, writes("k"), 5)
	o.status(wire.KindPrepare, body)
	o.pass(200 * wire.Millisecond)
	o.send(wire.KindPrepare, body) // the coordinator asks again
	if sent := o.pass(100 * wire.Millisecond); len(sent) > 0 {
		t.Errorf("asked about a transaction whose coordinator was just heard: %v", sent)
	}
	if sent := o.pass(150 * wire.Millisecond); len(sent) != 1 {
		t.Errorf("asked %v, want one inquiry", sent)
	}
}

// A new leader recovers the transactions that it finds prepared.
func TestANewLeaderAsksToo(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.Follow(4)
	if sent := o.pass(wire.Second); len(sent) > 0 {
		t.Errorf("a follower asks: %v", sent)
	}
	o.Lead(o.now, 6)
	if sent := o.pass(times.DefaultRecoverAfter); len(sent) != 1 {
		t.Errorf("asked %v", sent)
	}
	o.want(o.status(wire.KindCommit, commit(2)), txn.StatusCommitted, "the coordinator's commit")
	if sent := o.pass(wire.Second); len(sent) > 0 || o.Stats().Recovering > 0 {
		t.Errorf("asked about what is decided: %v", sent)
	}
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusRefused})
	if len(o.pending) > 0 || o.Stats().Alarms > 0 {
		t.Error("a late reply was acted on")
	}
}

func TestUnansweredInquiriesAreSentAgain(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	first := o.pass(times.DefaultRecoverAfter)
	o.found(5, twopc.InquiryReply{ID: tid(2), Reason: txn.ReasonNotLeader, View: 7})
	if len(first) != 1 || first[0].To != (route.Target{Shard: 5}) {
		t.Fatalf("asked %v", first)
	}
	o.Tick(o.now)
	seen := map[wire.ReplicaID]bool{}
	for range 40 {
		for _, m := range o.pass(50 * wire.Millisecond) {
			seen[m.To.Replica] = true
		}
	}
	if len(seen) != 3 {
		t.Errorf("a silent group was asked at %v, want all three replicas", seen)
	}
}

// An outcome that the log did not accept is not lost.
func TestAnOutcomeThatIsNotProposedIsTriedAgain(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.pass(times.DefaultRecoverAfter)
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes})
	if len(o.pending) != 1 {
		t.Fatalf("%d proposed", len(o.pending))
	}
	o.NotProposed(o.pending[0])
	o.pending = nil
	if sent := o.pass(times.DefaultRecoverAfter); len(sent) != 1 {
		t.Fatalf("asked %v", sent)
	}
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes})
	o.flush()
	o.want(o.record(2).Status, txn.StatusCommitted, "in the end")
}

// A shard that does not answer does not delay the recovery of other transactions for long.
func TestInquiriesTakeTurns(t *testing.T) {
	o := newPeer(t)
	for seq := uint64(2); seq < 2+recovery.MaxInquiries; seq++ {
		o.log(participant.Encode(wire.KindPrepare, among(seq, writes(string(rune('A'+seq))), 5)))
	}
	o.log(participant.Encode(wire.KindPrepare, among(1000, writes("another"), 6)))
	if sent := o.pass(times.DefaultRecoverAfter); len(sent) != recovery.MaxInquiries || o.Stats().Recovering != recovery.MaxInquiries {
		t.Fatalf("%d asked, %d in doubt", len(sent), o.Stats().Recovering)
	}
	six := 0
	for range 20 {
		for _, m := range o.pass(100 * wire.Millisecond) {
			if m.To.Shard == 6 {
				six++
			}
		}
	}
	if six == 0 {
		t.Error("shard 6 is never asked, because shard 5 does not answer")
	}
	if n := o.Stats().Recovering; n > recovery.MaxInquiries {
		t.Errorf("%d inquiries at a time", n)
	}
}

// A transaction that is undecidable is one of those that are recovering, also while no inquiry
// about it is under way.
func TestRecoveringIncludesUndecidable(t *testing.T) {
	o := newPeer(t)
	o.log(participant.Encode(wire.KindPrepare, among(2, writes("another"), 5, 6)))
	o.pass(times.DefaultRecoverAfter)
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusLost})
	if s := o.Stats(); s.Recovering != 1 || s.Undecidable != 1 {
		t.Errorf("%d recovering, %d undecidable, want the same one", s.Recovering, s.Undecidable)
	}
	for seq := uint64(3); seq < 3+recovery.MaxInquiries; seq++ {
		o.log(participant.Encode(wire.KindPrepare, among(seq, writes(string(rune('A'+seq))), 5)))
	}
	o.pass(times.InquiryTime)
	if o.recovery.Inquires(tid(2)) {
		t.Fatal("the oldest inquiry has not made room for others")
	}
	if s := o.Stats(); s.Recovering != recovery.MaxInquiries+1 || s.Undecidable != 1 {
		t.Errorf("%d recovering, %d undecidable, want %d and 1", s.Recovering, s.Undecidable, recovery.MaxInquiries+1)
	}
}

func TestInquiryIsAnswered(t *testing.T) {
	ask := twopc.Inquiry{Of: 0, Generation: 2, Session: opened, ID: tid(2)}
	change := func(f func(*twopc.Inquiry)) twopc.Inquiry {
		q := ask
		f(&q)
		return q
	}
	prepared := func(o *one) { o.status(wire.KindPrepare, among(2, writes("k"), 5)) }
	for name, c := range map[string]struct {
		before func(*one)
		ask    twopc.Inquiry
		want   twopc.InquiryReply
	}{
		"prepared":           {prepared, ask, twopc.InquiryReply{Status: txn.StatusYes}},
		"committed":          {func(o *one) { prepared(o); o.status(wire.KindCommit, commit(2)) }, ask, twopc.InquiryReply{Status: txn.StatusCommitted}},
		"aborted":            {func(o *one) { prepared(o); o.status(wire.KindAbort, abort(2)) }, ask, twopc.InquiryReply{Status: txn.StatusAborted}},
		"no record":          {nil, ask, twopc.InquiryReply{Status: txn.StatusRefused}},
		"of another session": {nil, change(func(q *twopc.Inquiry) { q.Session = opened + 2 }), twopc.InquiryReply{Status: txn.StatusNone}},
		"below the mark": {func(o *one) {
			o.status(wire.KindSubmit, enc(&txn.Submit{ID: tid(5), Session: opened, LowWater: 5, Work: writes("m")}))
		}, ask, twopc.InquiryReply{Status: txn.StatusNone}},
		"of an earlier generation": {nil, change(func(q *twopc.Inquiry) { q.Generation = 1 }), twopc.InquiryReply{Status: txn.StatusLost}},
		"of a later generation":    {nil, change(func(q *twopc.Inquiry) { q.Generation = 3 }), twopc.InquiryReply{Reason: txn.ReasonNotReady, View: 3}},
		"prepared, old generation": {prepared, change(func(q *twopc.Inquiry) { q.Generation = 1 }), twopc.InquiryReply{Status: txn.StatusYes}},
		"not the leader":           {func(o *one) { o.Follow(8) }, ask, twopc.InquiryReply{Reason: txn.ReasonNotLeader, View: 8}},
		"elected":                  {func(o *one) { o.Elect(8) }, ask, twopc.InquiryReply{Reason: txn.ReasonNotReady, View: 8}},
	} {
		t.Run(name, func(t *testing.T) {
			o := newPeer(t)
			if c.before != nil {
				c.before(o)
			}
			o.replies = nil
			got := o.inquired(c.ask)
			if c.want.Status == txn.StatusYes || c.want.Status == txn.StatusCommitted {
				c.want.Time = o.record(2).Time
			}
			c.want.ID = tid(2)
			if got != c.want {
				t.Errorf("%+v, want %+v", got, c.want)
			}
		})
	}
}

// An inquiry about an unknown transaction logs a refusal. A Prepare that arrives later gets no
// yes-vote.
func TestAnInquiryRefusesForGood(t *testing.T) {
	o := newPeer(t)
	if f := o.inquired(twopc.Inquiry{Generation: 2, Session: opened, ID: tid(2)}); f.Status != txn.StatusRefused {
		t.Fatalf("%+v", f)
	}
	o.want(o.status(wire.KindPrepare, among(2, writes("k"), 5)), txn.StatusRefused, "a late prepare")
	o.log(participant.Encode(wire.KindPrepare, among(2, writes("k"), 5)))
	o.wantPrepared()
	if o.Stats().RefusedLate != 1 {
		t.Errorf("%d late prepares counted", o.Stats().RefusedLate)
	}
}

func TestInquiriesForOthersAreIgnored(t *testing.T) {
	o := newPeer(t)
	for _, q := range []twopc.Inquiry{{Of: 1, Generation: 2, ID: tid(2)}, {Generation: 2}} {
		if f := o.inquired(q); f != (twopc.InquiryReply{}) {
			t.Errorf("%+v: %+v", q, f)
		}
	}
	o.Inquiry(o.now, peer, []byte{0xff})
	o.InquiryReply(o.now, route.Target{Shard: 5}, []byte{0xff})
	if n := o.Stats().Ignored; n != 4 {
		t.Errorf("%d ignored, want 4", n)
	}
}

// Clients cannot send commands of leaders or messages between shards.
func TestClientsCannotSpeakAsReplicas(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.replies = nil
	for _, kind := range []wire.Kind{wire.KindSettle, wire.KindForget, wire.KindExpire, wire.KindInquiry, wire.KindInquiryReply} {
		o.send(kind, enc(&twopc.Settle{ID: tid(2), Commit: true}))
	}
	if len(o.pending)+len(o.replies) > 0 || o.Stats().Ignored != 5 {
		t.Errorf("%d proposed, %d answered, %d ignored", len(o.pending), len(o.replies), o.Stats().Ignored)
	}
}

func TestATransactionNamesShardsThatThereAre(t *testing.T) {
	o := newPeer(t)
	r := o.refusal(o.do(wire.KindPrepare, among(2, writes("k"), 5, 10)))
	if r.Reason != txn.ReasonMalformed || len(o.s.Prepared()) > 0 {
		t.Errorf("%+v", r)
	}
}

// A commit time that no vote can have is accepted only from the logs of the participants. They are
// asked at once.
func TestACommitFarAheadIsNotBelieved(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	far := o.s.Clock() + 2*participant.MaxAhead
	o.Request(o.now, alice, wire.KindCommit, enc(&twopc.Commit{ID: tid(2), Time: far, Secret: ours.commit}))
	r := o.Ready()
	if len(r.Propose) > 0 || len(r.Ask) != 1 || len(r.Replies) != 1 || o.refusal(r.Replies[0]).Reason != txn.ReasonWaited {
		t.Fatalf("a commit far ahead: %+v", r)
	}
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusYes, Time: far})
	o.flush()
	if r := o.record(2); r.Status != txn.StatusCommitted || r.Time != far {
		t.Errorf("%v at %d", r.Status, r.Time)
	}
}

// The leader cannot check a Commit that arrives together with its Prepare, because there is no vote
// yet.
func TestACommitFarAheadCannotOvertakeItsPrepare(t *testing.T) {
	o := newPeer(t)
	const wall = txn.Timestamp(1_700_000_000 * wire.Second)
	o.SetTime(o.now, wall)
	o.send(wire.KindPrepare, among(2, writes("k"), 5))
	o.send(wire.KindCommit, enc(&twopc.Commit{ID: tid(2), Time: 2 * wall, Secret: ours.commit}))
	batch := o.pending
	o.pending = nil
	o.logAt(wall, batch...)
	if o.s.Clock() > wall+participant.MaxAhead {
		t.Errorf("the clock is %d s ahead", (o.s.Clock()-wall)/txn.Timestamp(wire.Second))
	}
	o.wantPrepared(2) // and its participants settle it
}

// Many commits, each a little ahead of the previous one, cannot move the shard's clock far ahead of
// the wall clocks.
func TestCommitsCannotPushTheClockAhead(t *testing.T) {
	o := newPeer(t)
	const wall = txn.Timestamp(1_700_000_000 * wire.Second)
	for seq := uint64(2); seq < 52; seq++ {
		o.SetTime(o.now, wall)
		o.logAt(wall, participant.Encode(wire.KindPrepare, among(seq, writes(fmt.Sprint("k", seq)), 5)))
		o.do(wire.KindCommit, enc(&twopc.Commit{ID: tid(seq), Time: o.s.Clock() + participant.MaxAhead*9/10}))
	}
	if o.s.Clock() > wall+participant.MaxAhead {
		t.Errorf("the clock is %d s ahead", (o.s.Clock()-wall)/txn.Timestamp(wire.Second))
	}
}

func TestSessionsExpire(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindSubmit, submitHere(1, writes("a")))
	o.status(wire.KindPrepare, among(2, writes("open"), 5))
	o.status(wire.KindPrepare, among(3, writes("done"), 5))
	o.status(wire.KindPrepare, among(4, writes("dropped"), 5))
	o.status(wire.KindCommit, commit(3))
	o.status(wire.KindAbort, abort(4))
	o.logAt(o.s.Clock()+txn.Timestamp(times.DefaultSessionTimeout), participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
	for range 2 {
		o.pass(times.DefaultSessionTimeout / recovery.IdleChecks)
		o.flush()
	}
	if _, open := o.session(me); open || o.Stats().Sessions != 1 || o.Stats().Expired != 1 {
		t.Fatalf("open %v, %d expired", open, o.Stats().Expired)
	}
	o.restored()
	o.wantPrepared(2)
	if o.record(1) != nil || o.record(4) != nil || o.record(3) == nil {
		t.Error("what nobody needs is kept, or what others need is gone")
	}
	o.want(o.status(wire.KindSubmit, submitHere(7, writes("b"))), txn.StatusExpired, "in the expired session")
	o.want(o.status(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1})), txn.StatusExpired, "a late copy of the opening")
	o.want(o.status(wire.KindResolve, resolveHere(1)), txn.StatusNone, "what became of a forgotten one")
	o.want(o.status(wire.KindCommit, commit(2)), txn.StatusCommitted, "the commit of what was prepared")
	if !o.has("open") || o.orphans() != 2 {
		t.Errorf("written %v, %d orphans", o.has("open"), o.orphans())
	}
	o.restored()
}

// Programs that end without Close can leave more sessions than one batch removes.
func TestManySessionsExpireInSeconds(t *testing.T) {
	o := newPeer(t)
	for i := range recovery.MaxExpired + 10 {
		o.log(participant.Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: me + 1 + txn.ClientID(i), First: 1})))
	}
	o.logAt(o.s.Clock()+2*txn.Timestamp(times.DefaultSessionTimeout), participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
	for _, d := range []wire.Duration{times.DefaultSessionTimeout / recovery.IdleChecks, times.DefaultSessionTimeout / recovery.IdleChecks, times.ExpiryPause} {
		o.pass(d)
		for range 10 { // the search takes some ticks
			o.pass(wire.Millisecond)
		}
		o.flush()
	}
	if s := o.Stats(); s.Sessions != 0 || s.Expired <= recovery.MaxExpired {
		t.Errorf("%d sessions are left, and %d have expired", s.Sessions, s.Expired)
	}
}

// The last record of an expired session is removed together with the session.
func TestOrphansAreForgottenByAgreement(t *testing.T) {
	for name, c := range map[string]struct {
		answers []txn.Status
		forgets bool
	}{
		"all have applied it":     {[]txn.Status{txn.StatusCommitted, txn.StatusCommitted}, true},
		"one forgot it already":   {[]txn.Status{txn.StatusCommitted, txn.StatusNone}, true},
		"one lost its data":       {[]txn.Status{txn.StatusLost, txn.StatusCommitted}, true},
		"one holds it prepared":   {[]txn.Status{txn.StatusCommitted, txn.StatusYes}, false},
		"one does not answer":     {[]txn.Status{txn.StatusCommitted}, false},
		"one contradicts the log": {[]txn.Status{txn.StatusCommitted, txn.StatusAborted}, false},
	} {
		t.Run(name, func(t *testing.T) {
			o := newPeer(t)
			o.status(wire.KindPrepare, among(2, writes("k"), 5, 6))
			o.status(wire.KindCommit, commit(2))
			s, _ := o.session(me)
			o.log(participant.Encode(wire.KindExpire, enc(&twopc.Expire{Client: me, Session: opened, Used: s.Used})))
			if o.orphans() != 1 {
				t.Fatal("no orphan")
			}
			if got := o.inquiries(o.pass(times.OrphansInterval)); !slices.Equal(got, []wire.ShardID{5, 6}) {
				t.Fatalf("asked %v", got)
			}
			for i, status := range c.answers {
				o.found(wire.ShardID(5+i), twopc.InquiryReply{ID: tid(2), Status: status})
			}
			o.flush()
			if gone := o.Stats().Sessions == 0 && o.orphans() == 0 && o.Stats().Records == 0; gone != c.forgets {
				t.Errorf("%d sessions, %d orphans, %d records", o.Stats().Sessions, o.orphans(), o.Stats().Records)
			}
			if (o.Stats().Alarms > 0) != slices.Contains(c.answers, txn.StatusAborted) {
				t.Errorf("%d alarms", o.Stats().Alarms)
			}
			o.restored()
			if sent := o.pass(times.OrphansInterval); !c.forgets && len(sent) == 0 {
				t.Error("not asked about again")
			}
		})
	}
}

func TestAnInquiryEndsWithItsOrphan(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.status(wire.KindCommit, commit(2))
	s, _ := o.session(me)
	o.log(participant.Encode(wire.KindExpire, enc(&twopc.Expire{Client: me, Session: opened, Used: s.Used})))
	if len(o.inquiries(o.pass(times.OrphansInterval))) != 1 {
		t.Fatal("no inquiry")
	}
	o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 3}))
	o.status(wire.KindSubmit, enc(&txn.Submit{ID: tid(3), Session: o.s.Applied(), LowWater: 3, Work: writes("k")}))
	o.found(5, twopc.InquiryReply{ID: tid(2), Status: txn.StatusCommitted})
	if o.flush(); o.recovery.Inquires(tid(2)) {
		t.Error("the inquiry keeps one of the few places")
	}
}

// A session that was used between two checks does not expire, even if the shard's clock has jumped.
func TestASessionInUseDoesNotExpire(t *testing.T) {
	o := newPeer(t)
	jumped := o.s.Clock() + 2*txn.Timestamp(times.DefaultSessionTimeout)
	logPending := func() {
		batch := o.pending
		o.pending = nil
		o.logAt(jumped, batch...)
	}
	o.logAt(jumped, participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
	o.pass(times.DefaultSessionTimeout / recovery.IdleChecks)
	o.send(wire.KindSubmit, submitHere(2, writes("a")))
	logPending()
	o.want(o.record(2).Status, txn.StatusCommitted, "submit")
	stale := twopc.Expire{Client: me, Session: opened, Used: 1}
	o.logAt(jumped, participant.Encode(wire.KindExpire, enc(&stale)))
	for range 3 {
		o.pass(times.DefaultSessionTimeout / recovery.IdleChecks)
		logPending()
	}
	if _, open := o.session(me); !open || o.Stats().Expired > 0 {
		t.Errorf("%+v", o.Stats())
	}
}

// A client that opens a new session raises its low-water mark. This does not mean that all
// participants have applied what is below.
func TestReopeningForgetsNoCommit(t *testing.T) {
	o := newPeer(t)
	o.status(wire.KindPrepare, among(2, writes("k"), 5))
	o.status(wire.KindCommit, commit(2))
	reopened := o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 10}))
	var r txn.SessionReply
	if err := txn.SessionReplyBody.Decode(reopened.Body, &r); err != nil || r.Generation != 2 {
		t.Fatalf("%+v, %v", r, err)
	}
	o.replies = nil
	if f := o.inquired(twopc.Inquiry{Generation: 2, Session: opened, ID: tid(2)}); f.Status != txn.StatusCommitted {
		t.Errorf("asked by another participant: %+v", f)
	}
	// A low-water mark that the client sends in a request does mean this.
	o.status(wire.KindSubmit, enc(&txn.Submit{ID: tid(11), Session: r.Session, LowWater: 11, Work: writes("m")}))
	if o.record(2) != nil || o.orphans() > 0 {
		t.Error("a commit that the client knows applied everywhere is kept")
	}
	o.restored()
}
