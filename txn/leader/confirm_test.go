package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/route"
)

func TestLinearizableReadsAskForARound(t *testing.T) {
	o := newOne(t)
	o.Request(o.now, alice, wire.KindRead, readAs(1, true, "k"))
	o.Request(o.now, alice, wire.KindRead, readAs(2, true, "k"))
	o.takeReady()
	o.send(wire.KindRead, readAs(3, true, "k"))
	if len(o.replies) != 0 || len(o.tickets) != 2 || o.tickets[0] == o.tickets[1] {
		t.Fatalf("%d replies, tickets %v, want one for those that came together", len(o.replies), o.tickets)
	}
	o.put("k")
	o.Confirmed(o.tickets[0])
	o.Confirmed(o.tickets[0])
	o.takeReady()
	if got := o.values(); got != "v" || len(o.replies) != 2 {
		t.Errorf("%q, %d replies", got, len(o.replies))
	}
	if due, ok := o.NextDeadline(); !ok || due != o.now.Add(times.DefaultReadTimeout) {
		t.Errorf("due at %d %v", due, ok)
	}
	o.Tick(o.now.Add(times.DefaultReadTimeout))
	o.takeReady()
	if f := o.refusal(o.replies[2]); f.Reason != txn.ReasonNotReady || f.Nonce != 3 {
		t.Errorf("without a round: %+v", f)
	}
	o.Confirmed(o.tickets[1])
	o.takeReady()
	if len(o.replies) != 3 || o.Stats().Waiting != 0 {
		t.Error("a ticket was honoured after its refusal")
	}
}

// A request of an older client, with fewer fields, must not contain fields of the previous request.
func TestAReadHasNoFieldsOfThePreviousOne(t *testing.T) {
	o := newOne(t)
	o.send(wire.KindRead, txn.ReadRequestBody.Append(nil, &txn.ReadRequest{Nonce: 1, Keys: [][]byte{[]byte("k")}, Time: 1}))
	before := len(o.replies)
	o.send(wire.KindRead, []byte{0x93, 2, 0x91, 0xC4, 1, 'k', 0xC3}) // nonce, keys, linearizable
	if len(o.replies) != before || len(o.tickets) != 1 {
		t.Errorf("%d replies, %d tickets: a linearizable read was answered without a round", len(o.replies)-before, len(o.tickets))
	}
	before = len(o.replies)
	o.send(wire.KindRead, []byte{0x91, 3}) // nonce
	if len(o.replies) > before {
		var values txn.ReadReply
		if r := o.replies[before]; r.Kind == wire.KindReadReply && txn.ReadReplyBody.Decode(r.Body, &values) == nil && len(values.Values) > 0 {
			t.Errorf("a read of no keys was answered with %d values", len(values.Values))
		}
	}
}

// A round that begins after the second ticket was issued is valid for both reads.
func TestATicketConfirmsEarlierReads(t *testing.T) {
	o := newOne(t)
	o.send(wire.KindRead, readAs(1, true, "k"))
	o.send(wire.KindRead, readAs(2, true, "k"))
	o.Confirmed(o.tickets[1])
	o.takeReady()
	if len(o.replies) != 2 || o.waits() != 0 {
		t.Errorf("%d replies, %d wait", len(o.replies), o.waits())
	}
}

func TestAReadDoesNotJoinARoundUnderWay(t *testing.T) {
	if joinsLate(t) {
		t.Error("a read was answered by a round that may have begun before it came")
	}
}

// joinsLate reports whether a read is confirmed by a ticket that was issued before it arrived.
func joinsLate(t *testing.T) bool {
	o := newOne(t)
	o.send(wire.KindRead, readAs(1, true, "k"))
	o.send(wire.KindRead, readAs(2, true, "k"))
	o.Confirmed(o.tickets[0])
	o.takeReady()
	return len(o.replies) != 1
}

// A read that arrived since the last Ready has no ticket, and no ticket confirms it.
func TestAReadWithoutATicketIsNotConfirmed(t *testing.T) {
	o := newOne(t)
	o.Request(o.now, alice, wire.KindRead, readAs(1, true, "k"))
	o.Confirmed(1 << 60)
	o.takeReady()
	if len(o.replies) != 0 || len(o.tickets) != 1 {
		t.Errorf("%d replies, tickets %v", len(o.replies), o.tickets)
	}
}

// A confirmed read that finds a prepared write waits for it. Its deadline does not change.
func TestAConfirmedReadWaitsForThePreparedWrite(t *testing.T) {
	o := hold(t, writes("k"))
	request := readAs(1, true, "a", "k")
	o.Request(o.now, alice, wire.KindRead, request)
	clear(request)
	o.send(wire.KindRead, readAs(2, true, "b"))
	o.Confirmed(o.tickets[0])
	o.takeReady()
	if len(o.replies) != 1 || o.waits() != 1 {
		t.Fatalf("%d replies, %d wait", len(o.replies), o.waits())
	}
	if due, ok := o.NextDeadline(); !ok || due > o.now.Add(times.DefaultReadTimeout) {
		t.Errorf("due at %d %v", due, ok)
	}
	for nonce := range uint64(maxPooledReads) { // in the memory of those that have left the line
		o.Request(o.now, alice, wire.KindRead, readAs(3+nonce, true, "x", "y"))
	}
	o.takeReady()
	o.replies = nil
	o.send(wire.KindCommit, commit(1))
	o.flush()
	if got := o.values(); got != "- v" {
		t.Errorf("%q", got)
	}
}

// A client retransmits a read that is not answered in time. The retransmissions take no further
// places.
func TestRepeatedReadsWaitOnce(t *testing.T) {
	o := newOne(t)
	for nonce := range uint64(3) {
		o.send(wire.KindRead, readAs(nonce, true, "k"))
	}
	o.now = o.now.Add(route.DefaultRetry / 2)
	o.send(wire.KindRead, readAs(4, true, "k"))
	for range 100 {
		o.send(wire.KindRead, readAs(1, true, "k"))
	}
	o.sendFrom(bob, wire.KindRead, readAs(1, true, "k"))
	if o.waits() != 5 {
		t.Errorf("%d wait, want 5", o.waits())
	}
}

func TestTheConfirmQueueIsBounded(t *testing.T) {
	o := newOne(t)
	for nonce := range uint64(maxConfirming) {
		o.Request(o.now, alice, wire.KindRead, readAs(nonce, true, "k"))
	}
	o.send(wire.KindRead, readAs(maxConfirming, true, "k"))
	if f := o.refusal(o.replies[0]); f.Reason != txn.ReasonOverloaded || len(o.replies) != 1 || o.Stats().Waiting != maxConfirming {
		t.Errorf("%+v, %d replies, %d wait", f, len(o.replies), o.Stats().Waiting)
	}
	o.Confirmed(o.tickets[0])
	o.takeReady()
	if len(o.replies) != 1+maxConfirming || o.waits()+len(o.confirm.pool) != 0 {
		t.Errorf("%d replies, %d wait, the memory of %d cohorts is kept", len(o.replies), o.waits(), len(o.confirm.pool))
	}
}

func TestTheConfirmQueueKeepsFewBuffers(t *testing.T) {
	o := newOne(t)
	for nonce := range uint64(2 * maxPooledBatches) {
		o.send(wire.KindRead, readAs(nonce, true, fmt.Sprint("key", nonce)))
	}
	o.Confirmed(o.tickets[len(o.tickets)-1])
	if n := len(o.confirm.pool); n != maxPooledBatches {
		t.Errorf("the memory of %d cohorts is kept", n)
	}
	for _, g := range o.confirm.pool {
		if len(g.reads)+len(g.keys)+len(g.text) != 0 || g.reads[:1][0].Keys != nil || g.keys[:1][0] != nil {
			t.Fatalf("%+v", g)
		}
	}
}

func TestTicketsOfAnEarlierTermAreNotValid(t *testing.T) {
	o := newOne(t)
	o.send(wire.KindRead, readAs(1, true, "k"))
	old := o.tickets[0]
	o.Request(o.now, alice, wire.KindRead, readAs(3, true, "k"))
	o.Follow(4)
	o.takeReady()
	if len(o.replies) != 2 || o.refusal(o.replies[1]).Reason != txn.ReasonNotLeader || o.Stats().Waiting != 0 {
		t.Errorf("%d of those in line were refused", len(o.replies))
	}
	if _, waits := o.NextDeadline(); waits {
		t.Error("somebody still waits")
	}
	o.Lead(o.now, 6)
	o.send(wire.KindRead, readAs(2, true, "k"))
	o.replies = nil
	o.Confirmed(old)
	o.takeReady()
	if len(o.replies) != 0 || o.tickets[1] == old {
		t.Error("a round of the old term answered a read of the new one")
	}
}
