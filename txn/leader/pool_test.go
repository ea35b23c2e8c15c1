package leader

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/concurrency"
	"github.com/anodekv/anode/txn/participant"
)

func TestARequestInFlightIsNotReleased(t *testing.T) {
	for name, prepare := range map[string]func(*one, *request){
		"in flight": func(o *one, r *request) { o.inFlight.add(r) },
		"waiting":   func(o *one, r *request) { o.order.Wait(&r.order.Waiter, concurrency.Event{}) },
	} {
		o := newOne(t)
		r := o.pool.getRequest(wire.KindSubmit, nil)
		prepare(o, r)
		func() {
			defer func() {
				if recover() == nil {
					t.Errorf("%s: it was", name)
				}
			}()
			o.release(r)
		}()
	}
}

func TestBodiesOfAnArenaDoNotChange(t *testing.T) {
	var a arena
	var bodies [][]byte
	for i := range 3000 {
		body := a.append(func(to []byte) []byte { return append(to, bytes.Repeat([]byte{byte(i)}, i*7%700)...) })
		bodies = append(bodies, body)
		if cap(body) != len(body) {
			t.Fatalf("body %d can grow into the next one", i)
		}
	}
	for i, body := range bodies {
		if !bytes.Equal(body, bytes.Repeat([]byte{byte(i)}, i*7%700)) {
			t.Fatalf("body %d was overwritten", i)
		}
	}
	a.reset()
	fill := func(to []byte) []byte { return append(to, "now"...) }
	if first, buffer := a.append(fill), a.buffer[:3]; &first[0] != &buffer[0] {
		t.Error("after the reset the arena uses other memory")
	}
}

func TestRepliesStayUntilTheNextReady(t *testing.T) {
	if !repliesStay(t) {
		t.Error("a reply that Ready had returned was overwritten before the next call")
	}
}

// repliesStay checks that a reply does not change while later replies wait to be sent.
func repliesStay(t *testing.T) bool {
	o := newOne(t)
	ask := func(nonce uint64) {
		o.Request(o.now, alice, wire.KindRead, enc(&txn.ReadRequest{Nonce: nonce, Keys: [][]byte{[]byte("k")}}))
	}
	ask(1)
	first := o.Ready().Replies[0].Body
	ask(2)
	ask(3)
	var reply txn.ReadReply
	return txn.ReadReplyBody.Decode(first, &reply) == nil && reply.Nonce == 1
}

func TestBytesOfProposalsStay(t *testing.T) {
	if !proposalsStay(t) {
		t.Error("a proposal was overwritten before it was applied")
	}
}

// proposalsStay proposes commands of the same size. Each one is applied after the next one was
// proposed, and must still be equal to the request.
func proposalsStay(t *testing.T) bool {
	o := newOne(t)
	ask := func(seq uint64) (proposed, want []byte) {
		body := submit(seq, writes("k"))
		o.Request(o.now, alice, wire.KindSubmit, body)
		return o.Ready().Propose[0], participant.Encode(wire.KindSubmit, body)
	}
	last, want := ask(2)
	for seq := uint64(3); seq < 20; seq++ {
		next, wantNext := ask(seq)
		if !bytes.Equal(last, want) {
			return false
		}
		o.apply(0, bytes.Clone(last))
		last, want = next, wantNext
	}
	return bytes.Equal(last, want)
}

// A client can make two commands with the same hash. Then a request can be finished by an entry
// that does not come from its own proposal, while the log's queue still refers to its bytes.
func TestBytesAreNotReusedAfterACollision(t *testing.T) {
	if !collisionStays(t) {
		t.Error("a proposal was overwritten while it was in the queue")
	}
}

func collisionStays(t *testing.T) bool {
	o := newOne(t)
	body := submit(2, writes("k"))
	ask := func() []byte {
		o.Request(o.now, alice, wire.KindSubmit, body)
		return o.Ready().Propose[0]
	}
	first := ask()
	other := &request{hash: o.inFlight.find(first).hash}
	o.inFlight.add(other)
	o.inFlight.remove(other) // the log did not accept it
	second := ask()
	o.apply(0, bytes.Clone(first))
	o.Request(o.now, alice, wire.KindSubmit, submit(3, writes("k")))
	return bytes.Equal(second, participant.Encode(wire.KindSubmit, body))
}

// The next term begins with an empty queue.
func TestBytesAreReusedInTheNextTerm(t *testing.T) {
	o := newOne(t)
	o.inFlight.replaced = true
	o.Follow(4)
	if o.inFlight.replaced {
		t.Error("they are not")
	}
}

func TestLargeCommandsAreNotKept(t *testing.T) {
	var p pool
	r := p.getRequest(wire.KindSubmit, make([]byte, maxPooledBytes))
	p.putRequest(r, true)
	if p.requests[0] != r || r.bytes != nil {
		t.Errorf("%d bytes are kept", cap(r.bytes))
	}
}
