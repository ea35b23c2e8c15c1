package membership

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/slots"
)

func shards(n int) Request { return Request{Action: Rebalance, Shards: n} }

// add adds the shards of the plan.
func (w *world) add() *world {
	for a, ok := w.NextAddition(); ok; a, ok = w.NextAddition() {
		w.AddAddition(a)
	}
	return w
}

// move moves the slots that the plan takes from one shard to another.
func (w *world) move(from, to wire.ShardID) *world {
	source, target := w.SlotsOf(from), w.SlotsOf(to)
	set := source.Slots.Intersect(w.WantedSlots(to))
	w.AddSlots(slots.Entry{Shard: from, Version: source.Version + 1, Slots: source.Slots.Minus(set)},
		slots.Entry{Shard: to, Version: target.Version + 1, Slots: target.Slots.Union(set)})
	return w
}

func (w *world) remove(g wire.ShardID) *world {
	w.AddSlots(slots.Entry{Shard: g, Version: 99, Removed: true})
	return w
}

// shares returns what nodes report about the slots.
func (w *world) shares() (all []status.Share) {
	for g, final := range w.FinalSlots() {
		if id := wire.ShardID(g); len(w.Plan.Slots) > 0 || w.Resharded() {
			all = append(all, status.Share{Owned: w.SlotsOf(id).Slots.Count(), Wanted: final.Count(), Awaited: w.Awaited(id).Count(), Unused: w.Unused(id)})
		}
	}
	return all
}

// oneShard returns a world with three nodes, of which c reports something special.
func oneShard(edit func(*client.NodeStatus)) *world { return newWorld("abc", "abc").reports("c", edit) }

// unformed leaves only the report about shard 0.
func unformed(r *client.NodeStatus) {
	r.Replicas = slices.DeleteFunc(r.Replicas, func(r status.Replica) bool { return r.Shard > 0 })
}

// forming returns a world in which shard 1 is added, with d among its members, and does not serve.
func forming() *world {
	return newWorld("abcd", "abc").after(shards(2)).add().reports("abcd", unformed)
}

// emptied returns a world whose shard 1, on b, c and d, has given all slots to shard 0.
func emptied() *world { return newWorld("abcd", "abc", "bcd").after(shards(1)).move(1, 0) }

func TestRefusalsOfShards(t *testing.T) {
	high := oneShard(nil)
	high.Nodes[2].Port = 65530
	for name, c := range map[string]answerCase{
		"a node is down": {oneShard(nil).down("c"), shards(2), "or start c"},
		"no quorum":      {newWorld("abcde", "abc", "cde").down("de"), shards(1), "shard 1 does not serve, so slots cannot move"},
		"it cannot form": {forming().down("d"), request(Remove, "d"), "start another one with its name"},
		"the last port":  {high, shards(6), "shard 5 would need port 65536 on c"},
		"buffers":        {oneShard(func(r *client.NodeStatus) { r.MemoryLimit = 1 << 30 }), shards(33), "c has too little memory for 33 replicas"},
		"data":           {oneShard(func(r *client.NodeStatus) { r.MemoryLimit = 512 << 20 }), shards(8), "c has too little memory to move slots: its data would take 150 MB"},
		"rings":          {oneShard(func(r *client.NodeStatus) { r.RingFree = 48 << 20 }), shards(5), "c has too little shared memory"},
		"disk":           {oneShard(func(r *client.NodeStatus) { r.DiskFree = 200e6 }), shards(2), "c has too little disk to move slots"},
		"the directory":  {oneShard(nil).reports("abc", func(r *client.NodeStatus) { r.MemoryLimit = 0 }), shards(900), "more than the"},
		"durability": {newWorld("abcd", "abc").reports("d", func(r *client.NodeStatus) { r.Durability = "memory" }), shards(2),
			"d has durability memory"},
		"an empty single replica": {newWorld("ab", "a", "b").after(shards(1)).move(1, 0), request(Remove, "b"), "has been empty for the session-timeout"},
	} {
		if why := c.wrong(true); why != "" {
			t.Errorf("%s:%s", name, why)
		}
	}
}

func TestProposalsOfShards(t *testing.T) {
	growing := func() *world { return oneShard(nil).after(shards(4)).add().move(0, 1) }
	for name, c := range map[string]answerCase{
		"more":            {oneShard(nil), shards(4), "plan: go from 1 to 4 shards, move 12,288 slots (about 75 MB) | the cluster is balanced, with 4 shards"},
		"the table":       {oneShard(nil), shards(2), "0 a b c 16,384 -> 8,192 50 MB | 1 (new) a b c 0 -> 8,192 50 MB"},
		"fewer":           {newWorld("abc", "abc", "bca", "cab"), shards(1), "shards 1-2 will be empty"},
		"again":           {growing(), shards(4), "under way: go from 2 to 4 shards"},
		"without a flag":  {growing(), shards(0), "under way: go from 2 to 4 shards"},
		"cancel":          {growing(), Request{Action: Cancel}, "the change is cancelled"},
		"cancel too late": {emptied(), Request{Action: Cancel}, "no change is under way"},
		"an empty shard":  {emptied(), shards(2), "| 1 b c d 0 -> 8,192"},
		"a removed shard": {emptied().remove(1), shards(2), "| 2 (new)"},
		"drain the empty": {emptied(), request(Remove, "d"), "1 b c d +a -d"},
		"nothing is left": {emptied().remove(1), request(Remove, "d"), "plan: remove d from the cluster"},
		"a shard forms":   {forming(), shards(3), "go from 1 to 3 shards"},
		"drain meanwhile": {forming(), request(Drain, "d"), "change the members of 1 shard"},
	} {
		if why := c.wrong(false); why != "" {
			t.Errorf("%s:%s", name, why)
		}
	}
}

// A suggestion leaves no node empty, and the command that it names is not refused.
func TestSuggestedShards(t *testing.T) {
	for name, c := range map[string]struct {
		nodes string
		port  uint16
		want  int
	}{
		"all nodes have a replica": {"abc", 7000, 1},
		"five nodes":               {"abcde", 7000, 2},
		"nine nodes":               {"abcdefghi", 7000, 3},
		"ports for two shards":     {"abcdefghi", 65533, 2},
	} {
		w := newWorld(c.nodes, "abc").reports(c.nodes, func(r *client.NodeStatus) { r.Cores = 256 })
		for i := range w.Nodes {
			w.Nodes[i].Port = c.port
		}
		p, err := Propose(w.state(), shards(0))
		if err != nil {
			t.Fatal(err)
		}
		named := strings.Contains(strings.Join(p.Notes, " "), "'"+shards(c.want).command()+"'")
		if _, err := Propose(w.state(), shards(p.SuggestedShards)); err != nil || p.SuggestedShards != c.want || named != (c.want > 1) {
			t.Errorf("%s: %d shards, %q, %v", name, p.SuggestedShards, p.Notes, err)
		}
	}
}

func TestProgressOfSlots(t *testing.T) {
	w := newWorld("abcd", "abc")
	p, _ := Propose(w.state(), shards(3))
	meter := NewMeter(p)
	check := func(w *world, want string) {
		t.Helper()
		got := meter.Measure(time.Time{}, w.state())
		if text := fmt.Sprintf("%.1f %d %v", got.Part, got.SlotsLeft, got.Complete); text != want || p.Replaced(&w.Metadata) {
			t.Errorf("the progress is %s, want %s", text, want)
		}
	}
	check(w.after(shards(3)), "0.0 10922 false")
	check(w.after(request(Drain, "d")).add(), "0.0 10922 false")
	check(w.move(0, 1), "0.5 5461 false")
	check(w.move(0, 2), "1.0 0 true")
	late := newWorld("abcd", "abc").after(shards(3)).add().move(0, 1).move(0, 2).reports("abcd", unformed)
	if got := NewMeter(p).Measure(time.Time{}, late.state()); !strings.HasPrefix(got.String(), " 99 %") {
		t.Errorf("before the new shards report, the progress is %s", got.String())
	}
	if !p.Replaced(&w.after(shards(2)).Metadata) {
		t.Error("a plan for other slots does not replace it")
	}
	w = emptied()
	if p, _ = Propose(w.state(), shards(2)); p.Unreachable(&w.after(shards(2)).Metadata) != nil || p.Unreachable(&w.remove(1).Metadata) == nil {
		t.Error("the command does not notice that its target is removed")
	}
	if p, _ = Propose(w.state(), shards(2)); !p.New || len(p.Plan.Slots) != 3 {
		t.Errorf("the next plan is %v", p.Plan)
	}
}

func TestStatusOfShards(t *testing.T) {
	for want, w := range map[string]*world{
		"0 ok; empty, will be removed | ok: 4 nodes, 1 shard;": emptied(),
		"16,384 -> 8,192 ok | 2 ":                              emptied().remove(1).after(shards(2)).add(),
		"shard 1: new, and not serving yet | ok: 3 nodes, 2 shards; every shard survives 1 failure; 8,192 slots left to move": oneShard(nil).
			after(shards(2)).add().reports("abc", unformed),
	} {
		c := w.state().Cluster
		got := strings.Join(append(append(c.Table(false), c.Lines(false, 0)...), c.Verdict()), " | ")
		if got = strings.Join(strings.Fields(got), " "); !strings.Contains(got, want) || !c.OK {
			t.Errorf("\n got %s\nwant %s", got, want)
		}
	}
}
