package leader

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// answered removes the replies about transactions, and returns them as "seq status" in order.
func (o *one) answered() string {
	o.t.Helper()
	var out []string
	for _, r := range o.replies {
		if r.Kind == wire.KindRefusal {
			f := o.refusal(r)
			out = append(out, f.ID.String()[17:]+" "+f.Reason.String())
			continue
		}
		x := o.txnReply(r)
		out = append(out, x.ID.String()[17:]+" "+x.Status.String())
	}
	o.replies = nil
	return strings.Join(out, ", ")
}

func (o *one) wantAnswers(want string) {
	o.t.Helper()
	if got := o.answered(); got != want {
		o.t.Errorf("answered %q, want %q", got, want)
	}
}

// hold returns a leader on which transaction 1 is prepared with some work.
func hold(t *testing.T, w txn.Work) *one {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, w)), txn.StatusYes, "hold")
	o.replies = nil
	return o
}

func TestWritersWaitInOrderOfArrival(t *testing.T) {
	o := hold(t, writes("k"))
	o.send(wire.KindPrepare, prepare(2, writes("k")))
	o.send(wire.KindPrepare, prepare(3, writes("k")))
	o.send(wire.KindSubmit, submit(4, writes("k")))
	o.wantPending()
	o.wantAnswers("")

	o.send(wire.KindCommit, commit(1))
	o.wantPending(1, 2) // 3 and 4 would only be voted down behind it
	o.send(wire.KindPrepare, prepare(5, writes("k")))
	o.wantPending(1, 2) // who comes now does not overtake them
	o.flush()
	o.wantPrepared(2)
	o.wantAnswers("1 committed, 2 yes")

	o.send(wire.KindAbort, abort(2))
	o.flush()
	o.wantPrepared(3)
	o.send(wire.KindCommit, commit(3))
	o.flush()
	o.wantAnswers("2 aborted, 3 yes, 3 committed, 4 committed, 5 yes")
	if o.waits() != 0 || o.inFlight.len() != 0 || o.claims() != 0 {
		t.Errorf("left behind: %+v", o.Stats())
	}
}

func TestAWaiterKeepsItsPlaceFromKeyToKey(t *testing.T) {
	o := hold(t, writes("a"))
	o.want(o.status(wire.KindPrepare, prepare(2, writes("b"))), txn.StatusYes, "hold b")
	o.send(wire.KindPrepare, prepare(3, writes("a", "b"))) // waits for a
	o.send(wire.KindPrepare, prepare(4, writes("b")))      // waits for b
	o.status(wire.KindAbort, abort(1))                     // now 3 waits for b as well
	o.replies = nil
	o.status(wire.KindAbort, abort(2))
	o.wantAnswers("2 aborted, 3 yes")
	o.status(wire.KindAbort, abort(3))
	o.wantAnswers("3 aborted, 4 yes")
}

func TestOneThatWaitsIsAnsweredByTheLog(t *testing.T) {
	o := hold(t, writes("k"))
	o.send(wire.KindPrepare, prepare(2, writes("k")))
	o.log(participant.Encode(wire.KindPrepare, prepare(2, writes("k")))) // as another leader proposed it
	o.wantAnswers("2 no")
	o.status(wire.KindAbort, abort(1))
	o.wantAnswers("1 aborted")
	if o.s.Applied() != 4 || o.waits() != 0 {
		t.Errorf("proposed again: op %d, %d wait", o.s.Applied(), o.waits())
	}
}

func TestSubmitsDoNotHinderEachOther(t *testing.T) {
	o := hold(t, writes("k"))
	for seq := uint64(2); seq < 5; seq++ {
		o.send(wire.KindSubmit, submit(seq, writes("k")))
	}
	o.wantPending()
	o.status(wire.KindCommit, commit(1))
	o.wantAnswers("1 committed, 2 committed, 3 committed, 4 committed")
	if o.s.Applied() != 3 {
		t.Errorf("the Commit and three blind writes took %d entries, want one", o.s.Applied()-2)
	}
}

func TestAPrepareInFlightIsWaitedFor(t *testing.T) {
	o := newOne(t)
	o.send(wire.KindPrepare, join2(o.saw("k"), writes("k"), 1))
	o.send(wire.KindPrepare, prepare(2, writes("k")))
	o.wantPending(1)
	o.put("k") // the first one loses
	o.flush()
	o.wantAnswers("1 no, 2 yes")
}

func join2(a, b txn.Work, seq uint64) []byte { return prepare(seq, join(a, b)) }

func TestEveryLockIsWaitedFor(t *testing.T) {
	for name, c := range map[string]struct{ held, next txn.Work }{
		"write after write":       {writes("k"), writes("k")},
		"write after read":        {txn.Work{Reads: []txn.Read{{Key: []byte("k"), At: txn.After(1)}}}, writes("k")},
		"write inside a scan":     {txn.Work{Ranges: []txn.Range{{Start: []byte("a"), End: []byte("z"), At: txn.After(1)}}}, writes("k")},
		"write in an open scan":   {txn.Work{Ranges: []txn.Range{{Start: []byte("a"), At: txn.After(1)}}}, writes("k")},
		"read after write":        {writes("k"), txn.Work{Reads: []txn.Read{{Key: []byte("k"), At: txn.After(9)}}}},
		"scan over a write":       {writes("k"), txn.Work{Ranges: []txn.Range{{Start: []byte("a"), At: txn.After(9)}}}},
		"the second key of three": {writes("x", "k", "y"), writes("a", "k", "b")},
	} {
		o := hold(t, c.held)
		o.send(wire.KindPrepare, prepare(2, c.next))
		if len(o.pending) != 0 || o.waits() != 1 {
			t.Errorf("%s: proposed against a lock", name)
		}
		o.status(wire.KindAbort, abort(1))
		o.wantPrepared(2)
		o.wantAnswers("1 aborted, 2 yes")
	}
}

func TestWaitingIsNoVote(t *testing.T) {
	o := hold(t, writes("k"))
	o.send(wire.KindPrepare, prepare(2, writes("k")))
	due, ok := o.NextDeadline()
	if !ok || due != o.now.Add(times.DefaultLockTimeout) {
		t.Fatalf("due at %d %v", due, ok)
	}
	o.Tick(due - 1)
	o.takeReady()
	o.wantPending()
	o.Tick(due)
	o.takeReady()
	o.wantPending(2) // at the bound it is voted on as things stand
	o.flush()
	o.wantAnswers("2 no")
	o.wantPrepared(1)
}

// A Submit holds no locks. So it waits until transaction recovery has settled the transaction of a
// dead client.
func TestASubmitWaitsForTransactionRecovery(t *testing.T) {
	o := hold(t, writes("k"))
	o.send(wire.KindSubmit, submit(2, writes("k")))
	o.Tick(o.now.Add(times.DefaultRecoverAfter + times.DefaultReadTimeout/4))
	o.takeReady()
	o.wantPending()
	o.status(wire.KindCommit, commit(1))
	o.wantAnswers("1 committed, 2 committed")

	o.status(wire.KindPrepare, prepare(3, writes("k")))
	o.replies = nil
	o.send(wire.KindSubmit, submit(4, writes("k")))
	o.Tick(o.now.Add(times.DefaultReadTimeout))
	o.takeReady()
	o.wantPending(4) // it does not wait for ever
	o.flush()
	o.wantAnswers("4 no")
}

// If much is in flight, a Submit waits no longer than a Prepare. Otherwise one locked key could
// cause refusals of other requests.
func TestSubmitsWaitBrieflyIfMuchIsInFlight(t *testing.T) {
	o := hold(t, writes("k"))
	large := writes("k")
	large.Writes[0].Value = make([]byte, txn.BasicValueBytes)
	seq := uint64(2)
	for ; o.inFlight.bytes <= maxInFlightBytes/2; seq++ {
		o.send(wire.KindSubmit, submit(seq, large))
	}
	o.Tick(o.now.Add(times.DefaultLockTimeout))
	o.takeReady()
	o.wantPending(seq - 1)
}

func TestStaleWorkDoesNotWait(t *testing.T) {
	o := newOne(t)
	stale := join(o.saw("s"), writes("k"))
	o.put("s")
	o.status(wire.KindPrepare, prepare(1, writes("k")))
	o.send(wire.KindPrepare, prepare(2, stale))
	o.wantPending(2)
}

func TestOutcomesNeverWait(t *testing.T) {
	o := hold(t, writes("k"))
	o.send(wire.KindPrepare, prepare(2, writes("k")))
	o.send(wire.KindAbort, abort(2))
	o.wantPending(2)
	o.flush()
	o.wantAnswers("2 refused")
	o.status(wire.KindCommit, commit(1))
	o.wantPrepared()
	o.wantAnswers("1 committed, 2 refused") // the one that waited finds the refusal
}

func TestCopiesInFlightShareOneEntry(t *testing.T) {
	o := newOne(t)
	body := submit(1, writes("k"))
	o.sendFrom(alice, wire.KindSubmit, body)
	o.sendFrom(alice, wire.KindSubmit, body)
	o.sendFrom(bob, wire.KindSubmit, body)
	o.wantPending(1)
	o.flush()
	if len(o.replies) != 2 || o.replies[0].To != alice || o.replies[1].To != bob || !bytes.Equal(o.replies[0].Body, o.replies[1].Body) {
		t.Errorf("%+v", o.replies)
	}
	o.replies = nil
	o.sendFrom(bob, wire.KindSubmit, body)
	o.wantPending() // answered from what is applied
	o.wantAnswers("1 committed")
}

func TestACopyOfWhatWaitsAttaches(t *testing.T) {
	o := hold(t, writes("k"))
	o.sendFrom(alice, wire.KindPrepare, prepare(2, writes("k")))
	o.sendFrom(bob, wire.KindPrepare, prepare(2, writes("k")))
	o.status(wire.KindAbort, abort(1))
	o.wantAnswers("2 a key is locked, 1 aborted, 2 yes, 2 yes")
	if o.waits() != 0 {
		t.Error("a copy waits still")
	}
}

func TestTheRequestsBytesAreNotKept(t *testing.T) {
	o := newOne(t)
	body := submit(1, writes("k"))
	o.send(wire.KindSubmit, body)
	clear(body) // the datagram's buffer is used again
	o.flush()
	o.wantAnswers("1 committed")
}

func TestAFullLogIsNoVote(t *testing.T) {
	o := newOne(t)
	o.send(wire.KindPrepare, prepare(1, writes("k")))
	o.send(wire.KindPrepare, prepare(2, writes("k")))
	b := o.pending[0]
	o.pending = nil
	o.NotProposed(b)
	o.takeReady()
	o.wantPending(2) // its claim went away
	o.wantAnswers("1 overloaded")
	o.flush()
	o.wantPrepared(2)
}

func TestFollowersSendClientsOn(t *testing.T) {
	o := hold(t, writes("k"))
	o.send(wire.KindPrepare, prepare(2, writes("k")))
	o.send(wire.KindRead, readKeys("k"))
	o.send(wire.KindSubmit, submit(3, writes("free")))
	o.Follow(4)
	o.takeReady()
	for i, want := range []wire.Kind{wire.KindPrepare, wire.KindRead} {
		if f := o.refusal(o.replies[i]); f.Kind != want || f.Reason != txn.ReasonNotLeader || f.View != 4 {
			t.Errorf("%+v", f)
		}
	}
	if len(o.replies) != 2 {
		t.Errorf("%d replies: of what was proposed nothing is known", len(o.replies))
	}
	o.replies = nil
	o.send(wire.KindPrepare, prepare(4, writes("k")))
	o.wantAnswers("4 not the leader")
	o.Elect(5)
	o.send(wire.KindPrepare, prepare(4, writes("k")))
	o.wantAnswers("4 leader not ready")
	o.flush() // what was proposed is chosen after all
	o.wantAnswers("")
	if !o.has("free") || o.Stats().InFlight != 0 || o.Stats().Waiting != 0 {
		t.Errorf("%+v", o.Stats())
	}
	o.Lead(o.now, 5)
	o.want(o.status(wire.KindSubmit, submit(3, writes("free"))), txn.StatusCommitted, "asked again")
	o.wantPrepared(1)
}

// The refusals of a shard that has lost its data say so, until a replica with a copy is back.
func TestRefusalsOfALostShardSaySo(t *testing.T) {
	o := newOne(t)
	for _, take := range []func(){func() { o.Follow(4) }, func() { o.Elect(5) }} {
		take()
		for _, closed := range []bool{true, false} {
			o.SetLost(closed)
			o.replies = nil
			o.send(wire.KindPrepare, prepare(4, writes("k")))
			o.send(wire.KindRead, readAs(2, true, "k"))
			if len(o.replies) != 2 {
				t.Fatalf("%d replies", len(o.replies))
			}
			for _, r := range o.replies {
				if f := o.refusal(r); (f.Reason == txn.ReasonDataLoss) != closed {
					t.Errorf("closed %v: %+v", closed, f)
				}
			}
		}
	}
}

func TestNothingIsProposedAfterTheTerm(t *testing.T) {
	o := newOne(t)
	o.Request(o.now, alice, wire.KindSubmit, submit(1, writes("k")))
	o.Request(o.now, alice, wire.KindRead, readAs(1, true, "k"))
	o.Follow(4)
	if r := o.Ready(); len(r.Propose)+r.Confirm.Reads != 0 {
		t.Errorf("%+v", r)
	}
}

func readKeys(keys ...string) []byte { return readAs(1, false, keys...) }

func readAs(nonce uint64, linearizable bool, keys ...string) []byte {
	r := txn.ReadRequest{Nonce: nonce, Linearizable: linearizable}
	for _, k := range keys {
		r.Keys = append(r.Keys, []byte(k))
	}
	return enc(&r)
}

// values returns the values of the last reply, with "-" for an absent key.
func (o *one) values() string {
	o.t.Helper()
	if len(o.replies) == 0 {
		return "no reply"
	}
	var r txn.ReadReply
	last := o.replies[len(o.replies)-1]
	if err := txn.ReadReplyBody.Decode(last.Body, &r); last.Kind != wire.KindReadReply || err != nil {
		o.t.Fatalf("%v %v", last.Kind, err)
	}
	var out []string
	for _, v := range r.Values {
		if v.Found {
			out = append(out, string(v.Value))
		} else if out = append(out, "-"); v.At != txn.After(o.s.Applied()) {
			o.t.Errorf("absent at %v, applied is %d", v.At, o.s.Applied())
		}
	}
	return strings.Join(out, " ")
}

func TestReads(t *testing.T) {
	o := newOne(t)
	o.put("a")
	o.log(participant.Encode(wire.KindSubmit, submit(2, deletes("d"))))
	o.send(wire.KindRead, readKeys("a", "b", "d"))
	if got := o.values(); got != "v - -" {
		t.Errorf("%q", got)
	}
}

func TestAReadWaitsForThePreparedWrite(t *testing.T) {
	for outcome, c := range map[wire.Kind]struct {
		body []byte
		want string
	}{
		wire.KindCommit: {commit(1), "- v"}, wire.KindAbort: {abort(1), "- -"},
	} {
		o := hold(t, writes("k"))
		o.send(wire.KindRead, readKeys("a", "k"))
		o.send(wire.KindRead, readKeys("a", "k")) // a copy
		if len(o.replies) != 1 || o.refusal(o.replies[0]).Reason != txn.ReasonLocked || o.waits() != 1 {
			t.Fatalf("%d replies, %d wait", len(o.replies), o.waits())
		}
		o.replies = nil
		o.send(outcome, c.body)
		o.flush()
		if got := o.values(); got != c.want {
			t.Errorf("after %v: %q, want %q", outcome, got, c.want)
		}
	}
}

// The bytes of a request are valid only until the next one arrives.
func TestAReadThatWaitsKeepsItsKeys(t *testing.T) {
	o := hold(t, writes("k"))
	request := readKeys("a", "k")
	o.send(wire.KindRead, request)
	for i := range request {
		request[i] = 'x'
	}
	o.send(wire.KindCommit, commit(1))
	o.flush()
	if got := o.values(); got != "- v" {
		t.Errorf("%q", got)
	}
}

func TestAReadDoesNotWaitForReadersOrCommandsInFlight(t *testing.T) {
	o := newOne(t)
	o.status(wire.KindPrepare, prepare(1, o.saw("k")))
	o.send(wire.KindPrepare, prepare(2, writes("l")))
	o.send(wire.KindRead, readKeys("k", "l"))
	if got := o.values(); got != "- -" {
		t.Errorf("%q", got)
	}
}

func TestAReadThatWaitsTooLong(t *testing.T) {
	o := hold(t, writes("k"))
	o.send(wire.KindRead, readAs(9, false, "k"))
	o.Tick(o.now.Add(times.DefaultReadTimeout))
	o.takeReady()
	if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonWaited || f.Nonce != 9 || f.Kind != wire.KindRead {
		t.Errorf("%+v", f)
	}
}

func TestWaitersAreBounded(t *testing.T) {
	o := hold(t, writes("k"))
	for i := range uint64(maxWaiting) {
		o.send(wire.KindRead, readAs(i, false, "k"))
	}
	o.send(wire.KindRead, readAs(maxWaiting, false, "k"))
	o.send(wire.KindRead, readAs(maxWaiting, true, "z"))
	o.send(wire.KindPrepare, prepare(2, writes("k")))
	if len(o.replies) != 3 || o.waits() != maxWaiting {
		t.Fatalf("%d refused, %d wait", len(o.replies), o.waits())
	}
	for _, r := range o.replies {
		if f := o.refusal(r); f.Reason != txn.ReasonOverloaded {
			t.Errorf("%+v", f)
		}
	}
	o.replies = nil
	o.send(wire.KindCommit, commit(1)) // room is made by what is never turned away
	o.flush()
	if len(o.replies) != maxWaiting+1 || o.waits() != 0 {
		t.Errorf("%d answered, %d wait", len(o.replies), o.waits())
	}
}

func TestValidate(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*one)
		want      bool
	}{
		"nothing":               {func(*one) {}, true},
		"another key":           {func(o *one) { o.put("x") }, true},
		"a key read":            {func(o *one) { o.put("a") }, false},
		"an absent key read":    {func(o *one) { o.put("b") }, false},
		"a prepared write":      {func(o *one) { o.log(participant.Encode(wire.KindPrepare, prepare(1, writes("b")))) }, false},
		"a prepared read":       {func(o *one) { o.log(participant.Encode(wire.KindPrepare, prepare(1, o.saw("a")))) }, true},
		"a phantom in the scan": {func(o *one) { o.put("n") }, false},
	} {
		o := newOne(t)
		o.put("a")
		w := join(o.saw("a", "b"), o.scanned("m", "p"))
		o.send(wire.KindValidate, enc(&txn.ValidateRequest{Nonce: 4, Work: w}))
		if len(o.tickets) != 1 || len(o.replies) != 0 {
			t.Fatalf("%s: %d tickets, %d replies", name, len(o.tickets), len(o.replies))
		}
		c.meanwhile(o)
		o.Confirmed(o.tickets[0])
		o.takeReady()
		var r txn.ValidateReply
		if err := txn.ValidateReplyBody.Decode(o.replies[0].Body, &r); err != nil || r.Nonce != 4 || r.Valid != c.want {
			t.Errorf("%s: %+v %v, want %v", name, r, err, c.want)
		}
	}
}

func TestRefusedBeforeAnythingIsAppended(t *testing.T) {
	long, big := strings.Repeat("k", txn.MaxKeyBytes+1), make([]byte, txn.BasicValueBytes)
	many := func(n int, value []byte) (w txn.Work) {
		for i := range n {
			w.Writes = append(w.Writes, txn.Write{Key: fmt.Append(nil, "k", i), Value: value})
		}
		return w
	}
	foreign := "a"
	if topology.NewMap(2).Of([]byte("a")) == 0 {
		foreign = "b"
	}
	if topology.NewMap(2).Of([]byte(foreign)) != 1 {
		t.Fatal("both keys are of one shard")
	}
	for name, c := range map[string]struct {
		kind   wire.Kind
		body   []byte
		shards uint32
		reason txn.Reason
	}{
		"foreign write":     {wire.KindSubmit, submit(1, writes(foreign)), 2, txn.ReasonWrongShard},
		"foreign prepare":   {wire.KindPrepare, prepare(1, writes(foreign)), 2, txn.ReasonWrongShard},
		"foreign read":      {wire.KindRead, readKeys(foreign), 2, txn.ReasonWrongShard},
		"long key":          {wire.KindSubmit, submit(1, writes(long)), 1, txn.ReasonTooLarge},
		"long key read":     {wire.KindRead, readKeys(long), 1, txn.ReasonTooLarge},
		"many keys read":    {wire.KindRead, readKeys(make([]string, txn.MaxReadKeys+1)...), 1, txn.ReasonTooLarge},
		"large value":       {wire.KindSubmit, submit(1, many(1, make([]byte, txn.MaxValueBytes+1))), 1, txn.ReasonTooLarge},
		"large transaction": {wire.KindSubmit, submit(1, many(txn.MaxTransactionBytes/len(big)+1, big)), 1, txn.ReasonTooLarge},
		"large command":     {wire.KindSubmit, submit(1, many(txn.MaxCommandBytes/len(big)+1, big)), 1, txn.ReasonTooLarge},
		"many entries":      {wire.KindPrepare, prepare(1, many(txn.MaxEntries+1, nil)), 1, txn.ReasonTooLarge},
		"empty key":         {wire.KindSubmit, submit(1, writes("")), 1, txn.ReasonMalformed},
		"empty key read":    {wire.KindRead, readKeys(""), 1, txn.ReasonMalformed},
		"reserved key":      {wire.KindSubmit, submit(1, writes("\x00k")), 1, txn.ReasonMalformed},
		"reserved key read": {wire.KindRead, readKeys("\x00k"), 1, txn.ReasonMalformed},
		"no body":           {wire.KindSubmit, nil, 1, txn.ReasonMalformed},
		"noise":             {wire.KindPrepare, []byte("noise"), 1, txn.ReasonMalformed},
		"noise read":        {wire.KindRead, []byte("noise"), 1, txn.ReasonMalformed},
		"noise validate":    {wire.KindValidate, []byte("noise"), 1, txn.ReasonMalformed},
		"writes validated":  {wire.KindValidate, enc(&txn.ValidateRequest{Work: writes("a")}), 1, txn.ReasonMalformed},
		"nobody's":          {wire.KindResolve, enc(&twopc.Resolve{ID: txn.ID{Seq: 1}}), 1, txn.ReasonMalformed},
		"mark above itself": {wire.KindSubmit, enc(&txn.Submit{ID: tid(1), LowWater: 2, Work: writes("a")}), 1, txn.ReasonMalformed},
		"not a participant": {wire.KindPrepare, enc(&twopc.Prepare{ID: tid(1), Members: []twopc.Member{{Shard: 5}}, Work: writes("a")}), 1, txn.ReasonMalformed},
		"participants twice": {wire.KindPrepare, enc(&twopc.Prepare{ID: tid(1), Members: []twopc.Member{{Shard: 0}, {Shard: 0}},
			Work: writes("a")}), 1, txn.ReasonMalformed},
	} {
		o := newShardOf(t, Config{}, c.shards)
		o.Lead(0, 3)
		o.send(c.kind, c.body)
		f := o.refusal(o.replies[0])
		if f.Reason != c.reason || f.Kind != c.kind || f.Detail == "" || len(o.pending)+len(o.tickets) != 0 {
			t.Errorf("%s: %+v, %d proposed", name, f, len(o.pending))
		}
		if c.reason == txn.ReasonWrongShard && f.Shard != 1 {
			t.Errorf("%s: sent to shard %d", name, f.Shard)
		}
		if c.kind != wire.KindRead && c.kind != wire.KindValidate {
			before := o.s.Store().Hash()
			o.log(participant.Encode(c.kind, c.body)) // and from the log it changes nothing
			if o.Stats().Unreadable != 1 || o.s.Store().Hash() != before {
				t.Errorf("%s: %d unreadable, or changed", name, o.Stats().Unreadable)
			}
		}
	}
}

// One answer can contain everything that one transaction can write, and no more.
func TestAnAnswerFitsItsFrame(t *testing.T) {
	o := newOne(t)
	var keys []string
	for i := range uint64(txn.BasicTransactionBytes/txn.BasicValueBytes + 1) {
		keys = append(keys, fmt.Sprint("k", i))
		w := txn.Work{Writes: []txn.Write{{Key: []byte(keys[i]), Value: make([]byte, txn.BasicValueBytes)}}}
		o.want(o.status(wire.KindSubmit, submit(i+1, w)), txn.StatusCommitted, keys[i])
	}
	o.send(wire.KindRead, readKeys(keys[1:]...))
	if r := o.replies[len(o.replies)-1]; r.Kind != wire.KindReadReply || len(r.Body) > wire.MaxStreamBody {
		t.Errorf("%v of %d bytes", r.Kind, len(r.Body))
	}
	o.send(wire.KindRead, readKeys(keys...))
	if f := o.refusal(o.replies[len(o.replies)-1]); f.Reason != txn.ReasonTooLarge {
		t.Errorf("%+v", f)
	}
}

func TestAClientWithTooManyRecordsIsRefused(t *testing.T) {
	o := newOne(t)
	var batch [][]byte
	for i := range uint64(twopc.MaxRecords) {
		batch = append(batch, participant.Encode(wire.KindSubmit, submit(i+1, writes("k"))))
	}
	o.log(batch...)
	o.send(wire.KindSubmit, submit(twopc.MaxRecords+1, writes("k")))
	o.wantAnswers("4097 overloaded")
	o.want(o.status(wire.KindResolve, resolve(twopc.MaxRecords+1)), txn.StatusRefused, "a refusal, for which there is room")
	raised := enc(&txn.Submit{ID: tid(twopc.MaxRecords + 2), Session: 1, LowWater: 3, Work: writes("k")})
	o.want(o.status(wire.KindSubmit, raised), txn.StatusCommitted, "the one that raises the mark")
}

func TestUnknownRequestsAreCounted(t *testing.T) {
	o := newOne(t)
	o.send(wire.KindTopology, nil)
	if o.Stats().Ignored != 1 || len(o.replies) != 0 {
		t.Errorf("%+v", o.Stats())
	}
}
