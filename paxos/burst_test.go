package paxos

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// burstStory has a leader log one entry for each size at once. Only follower 1 is reachable.
type burstStory struct {
	sizes  []int
	window int
	apart  bool // batching is off
	// order has the entries that arrive, numbered from 1. Without it all do, in order.
	order []int
	// marks has an s for each silent entry. acks are the acknowledged entries.
	marks string
	acks  []int
}

var burstStories = map[string]burstStory{
	"one entry":           {sizes: []int{9}, marks: "-", acks: []int{1}},
	"a burst":             {sizes: []int{9, 9, 9}, marks: "ss-", acks: []int{3}},
	"no batching":         {sizes: []int{9, 9, 9}, apart: true, marks: "---", acks: []int{1, 2, 3}},
	"a long burst":        {sizes: slices.Repeat([]int{9}, 7), window: 12, marks: "ss-ss--", acks: []int{3, 6, 7}},
	"a full window":       {sizes: slices.Repeat([]int{9}, 4), window: 3, order: []int{1, 2, 3}, marks: "s--", acks: []int{2, 3}},
	"a large entry":       {sizes: []int{9, 9, instantBytes, largeBatchBytes, 9, 9}, marks: "s---s-", acks: []int{2, 3, 4, 6}},
	"the last is lost":    {sizes: []int{9, 9, 9}, order: []int{1, 2}, marks: "ss-"},
	"the first is lost":   {sizes: []int{9, 9, 9}, order: []int{2, 3}, marks: "ss-"},
	"the last overtakes":  {sizes: []int{9, 9, 9}, order: []int{1, 3, 2}, marks: "ss-", acks: []int{3}},
	"an entry is doubled": {sizes: []int{9, 9, 9}, order: []int{1, 1, 2, 3}, marks: "ss-", acks: []int{1, 3}},
}

// run returns what went wrong, or "".
func (s burstStory) run(t *testing.T, offloaded bool) string {
	limits := DefaultLimits()
	if s.apart {
		limits.BatchCommands = 1
	}
	if limits.BatchBytes = 256; s.window != 0 {
		limits.Window = s.window
	}
	g := quietGroup(t, 3, limits)
	leader, follower := g.hosts[0], g.hosts[1]
	if offloaded {
		follower.offload.willing = func() bool { return true }
	}
	before := leader.applied
	var entries []packet
	var acks []int
	marks := ""
	g.carry = func(p packet) {
		switch {
		case p.frame.Kind == wire.KindAccepted:
			acks = append(acks, int(p.frame.Op-before))
		case p.frame.Kind == wire.KindAccept && p.to == follower.id:
			entries = append(entries, p)
			marks += map[wire.Flags]string{0: "-", wire.FlagSilent: "s"}[p.frame.Flags]
		}
	}
	for i, size := range s.sizes {
		if err := g.propose(leader, fmt.Sprint(i, strings.Repeat("x", max(size, 200)))); err != nil {
			return err.Error()
		}
	}
	g.carryOut(leader)
	if s.order == nil {
		for i := range entries {
			s.order = append(s.order, i+1)
		}
	}
	for _, n := range s.order {
		g.deliver(entries[n-1])
	}
	g.drain(follower)
	g.carryOut(follower)
	if marks != s.marks || !slices.Equal(acks, s.acks) {
		return fmt.Sprintf("marked %s and acknowledged %v, want %s and %v", marks, acks, s.marks, s.acks)
	}
	return repairBurst(g, before+Op(len(s.sizes)))
}

// repairBurst lets a group that has lost all answers so far choose its log up to last.
func repairBurst(g *group, last Op) (wrong string) {
	sent := g.hosts[0].core.log.last()
	g.lose = func(p packet) bool {
		if p.frame.Flags != 0 && p.frame.Op <= sent {
			wrong = fmt.Sprintf("op %d is sent again, and is silent", p.frame.Op)
		}
		return p.to == 2
	}
	g.passAll(50 * wire.Millisecond)
	if got := g.hosts[0].applied; got != last || g.auditor.err != nil {
		return fmt.Sprintf("op %d of %d is applied: %v", got, last, g.auditor.err)
	}
	return wrong
}

func TestOneAcknowledgementForABurst(t *testing.T) {
	for name, s := range burstStories {
		for _, offloaded := range []bool{false, true} {
			if wrong := s.run(t, offloaded); wrong != "" {
				t.Errorf("%s, offloaded %v: %s", name, offloaded, wrong)
			}
		}
	}
}
