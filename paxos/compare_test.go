package paxos

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// compareStories return what is wrong. Each is named after the mutant that it catches.
var compareStories = map[string]func(*testing.T) string{
	"odd-follower-stays":       func(t *testing.T) string { return oddOnes(t, []uint64{1, 1, 2}, 2) },
	"odd-leader-stays":         func(t *testing.T) string { return oddOnes(t, []uint64{2, 1, 1}, 0) },
	"leader-is-right":          func(t *testing.T) string { return oddOnes(t, []uint64{1, 2, 0}) },
	"any-difference-outvotes":  func(t *testing.T) string { return oddOnes(t, []uint64{1, 2, 3}) },
	"old-agreement-counts":     leaderGoesWrongLater,
	"odd-for-all-starts":       lateHeartbeatForARepairedReplica,
	"generations-are-compared": digestOfAnEarlierGeneration,
}

func TestComparisonOfStates(t *testing.T) {
	for name, story := range compareStories {
		if wrong := story(t); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
	for _, wrong := range []string{
		oddOnes(t, []uint64{1, 1, 1}), oddOnes(t, []uint64{1, 2, 1, 2, 1}, 1, 3), oddOnes(t, []uint64{1, 1, 2, 2, 2}, 0), oddOnes(t, []uint64{1, 1, 2, 2, 0}),
	} {
		if wrong != "" {
			t.Error(wrong)
		}
	}
}

// compareAt gives the replicas digests after an op, or none for 0. It returns those that are told
// to stop within some heartbeats.
func (g *group) compareAt(op Op, digests ...uint64) (odd []int) {
	told := make([]bool, g.n)
	g.watch = func(h *host, _ *wire.Frame, step func()) {
		step()
		told[h.id] = told[h.id] || h.core.out.Differs
	}
	for r, digest := range digests {
		if digest != 0 {
			g.hosts[r].core.Applied(op, digest)
		}
	}
	g.passAll(200 * wire.Millisecond)
	for r := range told {
		if told[r] {
			odd = append(odd, r)
		}
	}
	return odd
}

func oddOnes(t *testing.T, digests []uint64, want ...int) string {
	g := quietGroup(t, len(digests), DefaultLimits())
	if got := g.compareAt(1, digests...); fmt.Sprint(got) != fmt.Sprint(want) {
		return fmt.Sprintf("with the digests %v, the replicas %v stop, want %v", digests, got, want)
	}
	seen := g.hosts[0].core.Presence()
	for r, member := range seen.Members[:g.n] {
		if differs := digests[r] != 0 && digests[r] != digests[0]; differs != (member.State == MemberDiffers || member.State == MemberOdd) {
			return fmt.Sprintf("with the digests %v, the leader reports the state %d for replica %d", digests, member.State, r)
		}
	}
	return ""
}

// All agree. Then the leader's state goes wrong, while replica 2 lags.
func leaderGoesWrongLater(t *testing.T) string {
	g := quietGroup(t, 3, DefaultLimits())
	g.compareAt(1, 1, 1, 1)
	if odd := g.compareAt(2, 7, 2, 0); odd != nil {
		return fmt.Sprint("replicas stop before a majority is known: ", odd)
	}
	if odd := g.compareAt(2, 7, 2, 2); fmt.Sprint(odd) != "[0]" {
		return fmt.Sprint("these stop in place of the leader: ", odd)
	}
	return ""
}

func lateHeartbeatForARepairedReplica(t *testing.T) string {
	g := quietGroup(t, 3, DefaultLimits())
	var late packet
	g.lose = func(p packet) bool {
		if p.to == 2 && p.frame.Kind == wire.KindHeartbeat {
			late = p
		}
		return false
	}
	g.compareAt(1, 1, 1, 2)
	g.lose = nil
	h := g.hosts[2]
	g.crash(h)
	g.start(h)
	if odd := g.compareAt(1, 1, 1, 1); odd != nil || h.core.status != Normal {
		return fmt.Sprintf("the repaired replica is %v, and these stop: %v", h.core.status, odd)
	}
	if h.core.Step(g.now, Message{Frame: late.frame}); h.core.Ready().Differs {
		return "a heartbeat for its earlier incarnation stops it"
	}
	return ""
}

func digestOfAnEarlierGeneration(*testing.T) string {
	var own digests
	t := tracker{all: make([]progress, 2)}
	own.kept[5] = stateDigest{5, 1}
	if t.compare(1, &own, stateDigest{5, 2}, wire.Generation(1).Epoch()); t.differs(1) {
		return "copies from before a loss of data count as different states"
	}
	return ""
}
