package route

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// findsLeader lets each replica but the leader refuse some requests, and name its own view. Those
// with an earlier view may also be silent, or wait in vain to lead it.
func findsLeader(random *rand.Rand, views []wire.View, leader wire.ReplicaID) bool {
	answers := make([]*txn.Refusal, len(views))
	for r, view := range views {
		switch {
		case view == views[leader] || random.IntN(2) == 0:
			answers[r] = refusal(txn.ReasonNotLeader, view)
		case int(view)%len(views) == r && random.IntN(2) == 0:
			answers[r] = refusal(txn.ReasonNotReady, view)
		}
	}
	var sent []Outgoing
	s := New(Config{Replicas: func(wire.ShardID) int { return len(views) }, Rand: random, Out: &sent})
	requests := make([]*Request, 1+random.IntN(8))
	for i := range requests {
		requests[i] = &Request{Kind: wire.KindSubmit, Shard: s.Shard(0), Body: make([]byte, i)}
		s.Send(0, requests[i])
	}
	for now := wire.Time(0); now < wire.Time(5*wire.Second); now = now.Add(wire.Millisecond) {
		s.Tick(now)
		for ; len(sent) > 0; sent = sent[1:] {
			to := sent[0].To.Replica
			if to == leader {
				return true
			}
			if answers[to] != nil {
				s.Refused(now, requests[len(sent[0].Body)], to, answers[to])
			}
		}
	}
	return false
}

// askMinorities tries each minority that is cut off from the other replicas, but not from the
// client. Its members have earlier views than the majority: all the first one, or any.
func askMinorities() string {
	random := rand.New(rand.NewPCG(2, 0))
	for _, n := range []int{3, 5, 7, 9} {
		for minority := range uint(1) << n {
			if bits.OnesCount(minority) > n/2 {
				continue
			}
			leader := bits.TrailingZeros(^minority)
			for earlier := 1; earlier <= 2*n; earlier++ {
				views := make([]wire.View, n)
				for r := range views {
					views[r] = wire.View(2*n + leader)
					if minority>>r&1 == 1 {
						views[r] = wire.View(random.IntN(earlier))
					}
				}
				if !findsLeader(random, views, wire.ReplicaID(leader)) {
					return fmt.Sprintf("with the views %d, replica %d is never asked", views, leader)
				}
			}
		}
	}
	return ""
}

func TestNoMinorityKeepsAClientFromTheLeader(t *testing.T) {
	if wrong := askMinorities(); wrong != "" {
		t.Error(wrong)
	}
}
