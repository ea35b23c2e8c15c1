package route

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// owner has a sender with one request, and knows the members of its shard.
type owner struct {
	*Sender
	replicas int
	epoch    wire.Epoch
	r        *Request
	sent     []Outgoing
	now      wire.Time
}

// newOwner sends the request at time 0, to replica 0. An owner that does not follow knows only the
// number of the members, like the leader of another shard.
func newOwner(replicas int, follows bool) *owner {
	o := &owner{replicas: replicas}
	cfg := Config{Replicas: func(wire.ShardID) int { return o.replicas }, Rand: rand.New(rand.NewPCG(1, 0)), Out: &o.sent}
	if follows {
		cfg.Epoch = func(wire.ShardID) wire.Epoch { return o.epoch }
	}
	o.Sender = New(cfg)
	o.r = &Request{Kind: wire.KindSubmit, Shard: o.Shard(0)}
	o.Send(0, o.r)
	return o
}

// run lets time pass from deadline to deadline, and calls each after each tick. It returns when the
// owner was told to ask, in milliseconds.
func (o *owner) run(d wire.Duration, each func()) (asked []int) {
	for end, ticks := o.now.Add(d), 0; ; ticks++ {
		at, ok := o.NextDeadline()
		if !ok || at > end || ticks > 1000 {
			o.now = end
			return asked
		}
		o.now = max(o.now, at)
		if o.Tick(o.now); o.AskMetadata() {
			asked = append(asked, int(o.now.Sub(0)/wire.Millisecond))
		}
		each()
	}
}

// viewOf returns the first view of an epoch that a replica leads.
func viewOf(e wire.Epoch, leader, replicas int) wire.View {
	v := e.First()
	for v%wire.View(replicas) != wire.View(leader) {
		v++
	}
	return v
}

var memberScenarios = map[string]func() string{
	// The first question is due after 200 ms. They become rarer, and end with an answer.
	"silence-unasked": func() string {
		o := newOwner(3, true)
		if asked := o.run(700*wire.Millisecond, func() {}); fmt.Sprint(asked) != "[200 400 600]" {
			return fmt.Sprint("asked at ", asked)
		}
		o.run(10*wire.Second, func() {})
		if asked := o.run(5*wire.Second, func() {}); len(asked) != 10 {
			return fmt.Sprint("later asked at ", asked)
		}
		o.r.Answered(o.now, o.r.SentTo())
		o.Stop(o.r)
		if asked := o.run(5*wire.Second, func() {}); len(asked) > 0 {
			return fmt.Sprint("after the answer asked at ", asked)
		}
		return ""
	},
	// Each answer has a view of a later configuration, and the nodes do not list its members yet.
	"later-view-unasked": func() string {
		o := newOwner(3, true)
		saw := func() { o.Saw(o.now, 0, viewOf(1, 0, 5)) }
		o.r.Answered(0, 0)
		o.Stop(o.r)
		saw()
		if asked := o.run(700*wire.Millisecond, saw); fmt.Sprint(asked) != "[0 2 6 14 30 62 126 254 454 654]" {
			return fmt.Sprint("asked at ", asked)
		}
		o.replicas, o.epoch = 5, 1
		o.Relocate(o.now, 0)
		if asked := o.run(wire.Second, saw); len(asked) > 1 {
			return fmt.Sprint("the members are known, and it asks at ", asked)
		}
		return ""
	},
	// The leader stays in a change from three to five, and does not serve for a moment. Its view
	// names another replica of three.
	"later-view-counted": func() string {
		o := newOwner(3, true)
		v := viewOf(1, 0, 5)
		o.Refused(0, o.r, 0, refusal(txn.ReasonNotReady, v))
		o.run(DefaultRetry/2, func() {})
		if len(o.sent) != 2 || o.sent[1].To.Replica != 0 || v%3 == 0 {
			return fmt.Sprint("sent ", o.sent)
		}
		return ""
	},
	// A request goes to the leader as soon as the members are known, whoever that is.
	"relocation-waits": func() string {
		for _, c := range [][2]int{{1, 3}, {3, 5}, {5, 3}, {3, 3}} {
			for leader := range c[1] {
				o := newOwner(c[0], true)
				o.Refused(0, o.r, 0, refusal(txn.ReasonNotLeader, viewOf(1, leader, c[1])))
				o.replicas, o.epoch, o.sent = c[1], 1, nil
				if o.Relocate(0, 0); len(o.sent) != 1 || int(o.sent[0].To.Replica) != leader {
					return fmt.Sprintf("%v with the leader %d: sent %v", c, leader, o.sent)
				}
				o.sent = nil
				if o.Propose(0, &Request{Kind: wire.KindSubmit, Shard: o.Shard(0)}, nil); len(o.sent) != c[1] {
					return fmt.Sprintf("%v: a proposal goes to %d replicas", c, len(o.sent))
				}
			}
		}
		return ""
	},
	// The leader of another shard gets no call when the members change.
	"members-read-once": func() string {
		for _, c := range [][2]int{{1, 3}, {3, 5}, {5, 3}} {
			for leader := range c[1] {
				o, found := newOwner(c[0], false), false
				o.Refused(0, o.r, 0, refusal(txn.ReasonNotLeader, wire.View(c[0]-1)))
				o.replicas, o.sent = c[1], nil
				asked := o.run(200*wire.Millisecond, func() {
					for ; len(o.sent) > 0; o.sent = o.sent[1:] {
						if to := o.sent[0].To.Replica; int(to) == leader {
							found = true
						} else if int(to) < c[1] {
							o.Refused(o.now, o.r, to, refusal(txn.ReasonNotLeader, viewOf(1, leader, c[1])))
						}
					}
				})
				if !found || len(asked) > 0 {
					return fmt.Sprintf("%v: the leader %d is found: %v; asked at %v", c, leader, found, asked)
				}
			}
		}
		return ""
	},
	// A replica of five answers a proposal of a client that knows three.
	"unknown-replica-leads": func() string {
		o := newOwner(3, true)
		r := &Request{Kind: wire.KindSubmit, Shard: o.Shard(0)}
		o.Propose(0, r, nil)
		r.Answered(0, 4)
		if o.Send(0, &Request{Kind: wire.KindSubmit, Shard: o.Shard(0)}); o.sent[len(o.sent)-1].To.Replica >= 3 {
			return "a request goes to a replica without an address"
		}
		return ""
	},
}

func TestMembersChange(t *testing.T) {
	for name, play := range memberScenarios {
		if why := play(); why != "" {
			t.Errorf("%s: %s", name, why)
		}
	}
}

// Only a program that cannot follow is told to restart.
func TestTheAdviceToRestartIsForThoseThatDoNotFollow(t *testing.T) {
	for _, follows := range []bool{false, true} {
		o := newOwner(3, follows)
		o.Refused(0, o.r, 0, &txn.Refusal{Reason: txn.ReasonNotLeader, View: viewOf(1, 4, 5), Detail: txn.MembersChanged})
		if told := o.r.Cause.Detail != ""; told == follows {
			t.Errorf("follows %v: %v", follows, o.r.Cause)
		}
	}
}
