package metadata

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// candidates reads nodes such as "a b/east c!": b is in a zone, and c is down.
func candidates(text string) (all []Candidate) {
	for _, word := range strings.Fields(text) {
		word, down := strings.CutSuffix(word, "!")
		name, zone, _ := strings.Cut(word, "/")
		all = append(all, Candidate{Name: name, Zone: zone, Down: down})
	}
	return all
}

// memberLists reads the members of shards, such as "abc bcd".
func memberLists(text string) (all [][]string) {
	for _, word := range strings.Fields(text) {
		all = append(all, letters(word))
	}
	return all
}

func TestPlans(t *testing.T) {
	for _, c := range []struct {
		why, nodes, members, wanted string
		replicas                    int
		even                        bool
		plan                        string
	}{
		{why: "one grows to three", nodes: "a b c", members: "a a", replicas: 3, plan: "abc abc"},
		{why: "single replicas stay", nodes: "a b c", members: "a a", even: true, plan: "a a"},
		{why: "a drain moves nothing else", nodes: "b c d e", members: "abc bcd bcd", plan: "ebc bcd bcd"},
		{why: "a node that is down gets nothing", nodes: "b c d! e", members: "abc abc", plan: "ebc ebc"},
		{why: "it keeps what it has", nodes: "a b c!", members: "abc", even: true, plan: "abc"},
		{why: "zones come before numbers", nodes: "a/x b/y d/x e/z", members: "abc abc", plan: "abe abe"},
		{why: "two zones both get a copy", nodes: "a/x b/x d/x e/y", members: "abc abc", plan: "abe abe"},
		{why: "a plan under way goes on", nodes: "a b c d e", members: "abc", wanted: "abcde", plan: "abcde"},
		{why: "a member stays in place of a learner that has gone", nodes: "a b e c", members: "abc", wanted: "abd", plan: "abc"},
	} {
		p := Planner{Nodes: candidates(c.nodes), Members: memberLists(c.members), Wanted: memberLists(c.wanted), Replicas: c.replicas, Even: c.even}
		if plan, err := p.Plan(); err != nil || !slices.EqualFunc(plan, memberLists(c.plan), slices.Equal) {
			t.Errorf("%s: %v, %v; want %s", c.why, plan, err, c.plan)
		}
	}
}

func TestImpossiblePlans(t *testing.T) {
	plan := func(nodes, members string, replicas int) error {
		_, err := (&Planner{Nodes: candidates(nodes), Members: memberLists(members), Replicas: replicas}).Plan()
		return err
	}
	for _, err := range []error{plan("a b", "abc", 0), plan("a b d!", "abc", 0), plan("a b c d", "abc", 5)} {
		if !errors.As(err, new(*TooFewError)) {
			t.Errorf("too few nodes: %v", err)
		}
	}
	for _, err := range []error{plan("b c d", "a", 0), plan("a b c", "abc", 1)} {
		if !errors.As(err, new(*SingleError)) {
			t.Errorf("a single replica: %v", err)
		}
	}
	for _, replicas := range []int{-1, 2, 11} {
		if err := plan("a b c d e f g h i j k", "abc", replicas); err == nil {
			t.Errorf("%d replicas are accepted", replicas)
		}
	}
}

// randomPlanner returns a cluster in which one node is drained, and some are down.
func randomPlanner(random *rand.Rand, nodes, shards int) *Planner {
	p := &Planner{Replicas: []int{0, 0, 3, 5}[random.IntN(4)], Even: random.IntN(2) == 0}
	names, zones := []string{"drained"}, []string{"", "x", "y", "z"}[:1+random.IntN(4)]
	for i := range nodes {
		names = append(names, fmt.Sprint("n", i))
		p.Nodes = append(p.Nodes, Candidate{Name: names[i+1], Zone: zones[random.IntN(len(zones))], Down: random.IntN(10) == 0})
	}
	for range shards {
		random.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		p.Members = append(p.Members, slices.Clone(names[:3]))
	}
	return p
}

// score rates a plan by the three aims, in their order. Lower is better.
func score(p *Planner, plan [][]string) []int {
	var crowded, squares, moves int
	load := map[string]int{}
	for g, members := range plan {
		inZone := map[string]int{}
		for _, n := range p.Nodes {
			if !slices.Contains(members, n.Name) {
				continue
			}
			load[n.Name]++
			squares += 2*load[n.Name] - 1
			if inZone[n.Zone]++; n.Zone != "" {
				crowded += max(0, inZone[n.Zone]-wire.MaxFailures(len(members)))
			}
		}
		moves += len(without(members, p.Members[g]))
	}
	if p.Even {
		return []int{crowded, squares, moves}
	}
	return []int{crowded, moves, squares}
}

// bestScore tries all plans that begin with the given shards. It returns nil if there is none.
func bestScore(p *Planner, begun [][]string) (best []int) {
	g := len(begun)
	if g == len(p.Members) {
		return score(p, begun)
	}
	for set := range uint(1) << len(p.Nodes) {
		var members []string
		for i, n := range p.Nodes {
			if set>>i&1 == 1 && (!n.Down || slices.Contains(p.Members[g], n.Name)) {
				members = append(members, n.Name)
			}
		}
		if len(members) != bits.OnesCount(set) || len(members) != max(3, p.Replicas) {
			continue
		}
		if s := bestScore(p, append(begun, members)); s != nil && (best == nil || slices.Compare(s, best) < 0) {
			best = s
		}
	}
	return best
}

func TestNoPlanIsBetter(t *testing.T) {
	if why := betterPlan(); why != "" {
		t.Error(why)
	}
}

// betterPlan compares the plans for small clusters with all others.
func betterPlan() string {
	random := rand.New(rand.NewPCG(3, 4))
	for range 150 {
		p := randomPlanner(random, 3+random.IntN(4), 1+random.IntN(3))
		plan, err := p.Plan()
		best := bestScore(p, nil)
		if (err != nil) != (best == nil) || err == nil && !slices.Equal(score(p, plan), best) {
			return fmt.Sprintf("%+v: %v, %v has the score %v, and the best is %v", p, plan, err, score(p, plan), best)
		}
	}
	return ""
}

func TestLargePlansAreEvenSafeAndStable(t *testing.T) {
	random := rand.New(rand.NewPCG(5, 6))
	for range 60 {
		p := randomPlanner(random, 6+random.IntN(10), 1+random.IntN(40))
		zones := 3 * random.IntN(2)
		for i := range p.Nodes {
			p.Nodes[i] = Candidate{Name: p.Nodes[i].Name}
			if zones > 0 {
				p.Nodes[i].Zone = fmt.Sprint(i % zones)
			}
		}
		plan, err := p.Plan()
		if err != nil {
			t.Fatalf("%+v: %v", p, err)
		}
		if score(p, plan)[0] != 0 {
			t.Fatalf("%+v: a zone has a majority in %v", p, plan)
		}
		var loads []int
		for _, n := range p.Nodes {
			all := slices.Concat(plan...)
			loads = append(loads, len(all)-len(without(all, []string{n.Name})))
		}
		if p.Even && zones == 0 && slices.Max(loads)-slices.Min(loads) > 1 {
			t.Fatalf("%+v: the nodes have %v replicas", p, loads)
		}
		// The command is repeated when some shards have taken a step.
		p.Wanted = plan
		for g := range plan {
			if !Reachable(p.Members[g], plan[g]) || slices.Contains(plan[g], "drained") {
				t.Fatalf("%+v: shard %d gets %v", p, g, plan[g])
			}
			if next := Step(p.Members[g], plan[g], nil); next != nil && random.IntN(2) == 0 {
				p.Members[g] = next
			}
		}
		if again, err := p.Plan(); err != nil || !slices.EqualFunc(again, plan, slices.Equal) {
			t.Fatalf("%+v: the second plan is %v, %v", p, again, err)
		}
	}
}

func BenchmarkPlan(b *testing.B) {
	p := randomPlanner(rand.New(rand.NewPCG(7, 8)), 32, 256)
	for b.Loop() {
		if _, err := p.Plan(); err != nil {
			b.Fatal(err)
		}
	}
}
