package route

import (
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// newSender returns a sender with one request to a shard of three replicas, sent at time 0 to
// replica 0, and the list of messages that it sends.
func newSender(seed uint64) (*Sender, *Request, *[]Outgoing) {
	sent := &[]Outgoing{}
	s := New(Config{
		Replicas: func(g wire.ShardID) int { return 3 - 2*int(g) }, // shard 1 has a single replica
		Rand:     rand.New(rand.NewPCG(seed, 0)), Out: sent,
	})
	r := &Request{Kind: wire.KindSubmit, Shard: s.Shard(0)}
	s.Send(0, r)
	return s, r, sent
}

func refusal(reason txn.Reason, view wire.View) *txn.Refusal {
	return &txn.Refusal{Reason: reason, View: view}
}

// While a leader is dead, the sender keeps asking the followers at short intervals, because one of
// them will know the next leader.
func TestFollowersOfADeadLeaderAreAskedOften(t *testing.T) {
	for seed := range uint64(20) {
		s, r, sent := newSender(seed)
		var asked, longest wire.Duration
		for now := wire.Time(0); now < wire.Time(wire.Second); now = now.Add(wire.Millisecond) {
			s.Tick(now)
			for _, m := range *sent {
				if m.To.Replica == 0 {
					continue
				}
				longest = max(longest, now.Sub(0)-asked)
				asked = now.Sub(0)
				s.Refused(now, r, m.To.Replica, refusal(txn.ReasonNotLeader, 0))
			}
			*sent = (*sent)[:0]
		}
		if limit := 5 * DefaultRetry / 2; longest > limit {
			t.Errorf("seed %d: no live replica was asked for %d ms", seed, longest/wire.Millisecond)
		}
	}
}

// A replica names a view that never begins, and forgets it. The sender still finds the leader.
func TestAViewThatNeverBeganIsForgotten(t *testing.T) {
	for view := range wire.View(3) {
		s, r, sent := newSender(1)
		s.Refused(0, r, 0, refusal(txn.ReasonNotLeader, 30+view))
		leader, found := wire.ReplicaID(view+2)%3, false
		*sent = (*sent)[len(*sent)-1:]
		for now := wire.Time(0); now < wire.Time(200*wire.Millisecond) && !found; now = now.Add(wire.Millisecond) {
			s.Tick(now)
			for ; len(*sent) > 0 && !found; *sent = (*sent)[1:] {
				to := (*sent)[0].To.Replica
				if found = to == leader; !found {
					s.Refused(now, r, to, refusal(txn.ReasonNotLeader, wire.View(leader)))
				}
			}
		}
		if !found {
			t.Errorf("after view %d was named, replica %d is never asked", 30+view, leader)
		}
	}
}

// Two replicas name each other as the leader. Requests do not travel between them without a pause.
func TestReplicasThatNameEachOtherAreAskedSlowly(t *testing.T) {
	const count = 20
	s, first, sent := newSender(1)
	requests := []*Request{first}
	for i := 1; i < count; i++ {
		requests = append(requests, &Request{Kind: wire.KindSubmit, Shard: first.Shard, Body: make([]byte, i)})
		s.Send(0, requests[i])
	}
	views := []wire.View{7, 3, 3} // replica 1 leads view 7, and replica 0 view 3
	copies := 0
	for ; len(*sent) > 0; *sent = (*sent)[1:] {
		m := (*sent)[0]
		s.Refused(0, requests[len(m.Body)], m.To.Replica, refusal(txn.ReasonNotLeader, views[m.To.Replica]))
		copies++
	}
	if copies > 2*count {
		t.Errorf("%d copies of %d requests without a pause", copies, count)
	}
	first.Answered(0, first.sentTo)
	s.Refused(0, first, first.sentTo, refusal(txn.ReasonNotLeader, 3))
	if len(*sent) != 1 {
		t.Errorf("after an answer, a hint leads to %d copies at once", len(*sent))
	}
}

// A newly elected leader serves a moment later. The sender asks it again soon, and then less and
// less often.
func TestALeaderThatIsNotReadyIsAskedAgainSoon(t *testing.T) {
	for seed := range uint64(20) {
		s, r, sent := newSender(seed)
		now, before := wire.Time(0), wire.Duration(0)
		for n := range maxNotReady {
			*sent = (*sent)[:0]
			s.Refused(now, r, 0, refusal(txn.ReasonNotReady, 3))
			due, _ := s.NextDeadline()
			pause := due.Sub(now)
			if pause <= before || n == 0 && pause > 2*DefaultRetry/notReadyDivisor {
				t.Errorf("seed %d: pause %d takes %d us after one of %d", seed, n, pause/wire.Microsecond, before/wire.Microsecond)
			}
			now, before = due, pause
			if s.Tick(now); len(*sent) != 1 || (*sent)[0].To.Replica != 0 {
				t.Fatalf("seed %d: asked %+v", seed, *sent)
			}
		}
		*sent = (*sent)[:0]
		s.Refused(now, r, 0, refusal(txn.ReasonNotReady, 3))
		due, _ := s.NextDeadline()
		if s.Tick(due); (*sent)[0].To.Replica != 1 {
			t.Errorf("seed %d: a leader that is never ready is still asked", seed)
		}
	}
}

// The back-off to the only replica of a shard grows, because there is no other one to ask.
func TestBackOffToTheOnlyReplicaGrows(t *testing.T) {
	s, r, sent := newSender(1)
	s.Stop(r)
	*sent = nil
	s.Send(0, &Request{Kind: wire.KindSubmit, Shard: s.Shard(1)})
	for now := wire.Time(0); now < wire.Time(3*wire.Second); now = now.Add(wire.Millisecond) {
		s.Tick(now)
	}
	if len(*sent) > 15 {
		t.Errorf("asked %d times in 3 s", len(*sent))
	}
}

// A request keeps the cause that the leader gave, even if it then reaches followers that merely do
// not lead.
func TestTheLeadersCauseIsKept(t *testing.T) {
	waited := Cause{Group: 2, Reason: txn.ReasonWaited, Detail: "the shard's clock has not reached the time asked for"}
	full := Cause{Group: 2, Reason: txn.ReasonOverloaded, Detail: "too many reads wait"}
	notLeader := Cause{Group: 2, Reason: txn.ReasonNotLeader}
	closed := Cause{Group: 2, Reason: txn.ReasonNotLeader, Detail: "the shard has lost its data"}
	r := &Request{Cause: Cause{Group: 2, Silent: true}}
	for i, c := range []struct{ next, want Cause }{
		{notLeader, notLeader}, {waited, waited}, {notLeader, waited}, {full, full}, {notLeader, full}, {closed, closed},
	} {
		if r.setCause(c.next); r.Cause != c.want {
			t.Errorf("step %d: %v after %v, want %v", i, r.Cause, c.next, c.want)
		}
	}
}

// Large requests have more time before they are retransmitted.
func TestLargeRequestsAreRepeatedLater(t *testing.T) {
	for _, size := range []int{100, txn.MaxValueBytes} {
		s, r, _ := newSender(1)
		s.Stop(r)
		s.Send(0, &Request{Kind: wire.KindSubmit, Shard: s.Shard(0), Body: make([]byte, size)})
		due, _ := s.NextDeadline()
		if took := wire.Duration(size/bytesPerMillisecond) * wire.Millisecond; due < wire.Time(took) || due > wire.Time(took+2*DefaultRetry) {
			t.Errorf("%d bytes are sent again after %d ns", size, due)
		}
	}
}

// A leader answers one of 100 commands each millisecond. Only those are retransmitted that seem
// lost.
func TestOnlyLostRequestsAreRepeated(t *testing.T) {
	for name, c := range map[string]struct {
		lost     func(i int) bool
		repeated int
	}{
		"the leader is busy":      {func(int) bool { return false }, 0},
		"later ones are answered": {func(i int) bool { return i == 50 }, 1},
		"no further one is":       {func(i int) bool { return i >= 70 }, tailProbes + 1},
	} {
		s, first, sent := newSender(1)
		s.Stop(first)
		commands := make([]Request, 100)
		for i := range commands {
			commands[i] = Request{Kind: wire.KindSubmit, Shard: s.Shard(0), Body: []byte{byte(i)}}
			s.Send(0, &commands[i])
		}
		*sent = nil
		for i := range commands {
			now := wire.Time(0).Add(wire.Duration(i) * wire.Millisecond)
			if !c.lost(i) {
				commands[i].Answered(now, 0)
				s.Stop(&commands[i])
			}
			read := &Request{Kind: wire.KindRead, Shard: s.Shard(0)} // it says nothing about commands
			s.Send(now, read)
			read.Answered(now, 0)
			s.Stop(read)
			s.Tick(now)
		}
		repeated := map[byte]bool{}
		for _, m := range *sent {
			if m.Kind == wire.KindSubmit {
				repeated[m.Body[0]] = true
			}
		}
		if len(repeated) != c.repeated {
			t.Errorf("%s: %d commands were repeated, want %d", name, len(repeated), c.repeated)
		}
	}
}

// A leader that answers after the sender has turned away from it gets the next request.
func TestASlowLeaderIsAskedAgain(t *testing.T) {
	s, r, _ := newSender(1)
	now, _ := s.NextDeadline()
	s.Tick(now)
	r.Answered(now, 0)
	next := &Request{Kind: wire.KindSubmit, Shard: s.Shard(0)}
	if s.Send(now, next); r.SentTo() != 1 || next.SentTo() != 0 {
		t.Errorf("the copy went to %v, and the next request to %v", r.SentTo(), next.SentTo())
	}
}

// Of many lost requests a few are retransmitted. Their answers let all others follow.
func TestProbesFindLostRequests(t *testing.T) {
	s, first, sent := newSender(1)
	s.Stop(first)
	requests := make([]Request, 200)
	for i := range requests {
		requests[i] = Request{Kind: wire.KindSubmit, Shard: s.Shard(1), Body: []byte{byte(i)}}
		s.Send(0, &requests[i])
	}
	for now := wire.Time(0); now < wire.Time(3*DefaultRetry); now = now.Add(wire.Millisecond) {
		*sent = nil
		s.Tick(now)
		for _, m := range *sent {
			requests[m.Body[0]].Answered(now, 0)
			s.Stop(&requests[m.Body[0]])
		}
	}
	if n := len(s.timers); n > 0 {
		t.Errorf("%d requests were not repeated", n)
	}
}

// A dead leader is left in time, although new requests come all the time.
func TestADeadLeaderIsLeftUnderLoad(t *testing.T) {
	s, r, _ := newSender(1)
	for now := wire.Time(0); r.SentTo() == 0; now = now.Add(wire.Millisecond) {
		if now > wire.Time(2*DefaultRetry) {
			t.Fatal("requests still go to the dead leader")
		}
		s.Tick(now)
		r = &Request{Kind: wire.KindSubmit, Shard: s.Shard(0)}
		s.Send(now, r)
	}
}

// While a shard elects a leader, few of many requests are retransmitted. After an answer all
// follow.
func TestAShardWithoutLeaderIsNotFlooded(t *testing.T) {
	s, r, sent := newSender(1)
	requests := make([]Request, 200)
	for i := range requests {
		requests[i] = Request{Kind: wire.KindSubmit, Shard: s.Shard(0)}
		s.Send(0, &requests[i])
		s.Refused(0, &requests[i], 0, refusal(txn.ReasonNotReady, 0))
	}
	*sent = nil
	now := wire.Time(DefaultRetry / 2)
	if s.Tick(now); len(*sent) > tailProbes+1 {
		t.Errorf("%d requests were repeated", len(*sent))
	}
	for i := range requests {
		if requests[i].Outstanding() > 0 {
			requests[i].Answered(now, 0)
			s.Stop(&requests[i])
		}
	}
	s.Stop(r)
	if s.Tick(now.Add(2 * DefaultRetry)); len(*sent) != len(requests) {
		t.Errorf("%d of %d requests were repeated", len(*sent), len(requests))
	}
}
