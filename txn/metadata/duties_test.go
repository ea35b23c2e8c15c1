package metadata

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// planned returns metadata whose shards have served with the same members, and are to get the
// same wanted ones. Each letter is a name.
func planned(shards int, members, wanted string) *Metadata {
	d := &Metadata{}
	for g := range shards {
		d.AddShard(Shard{ID: wire.ShardID(g), Served: true, Members: strings.Split(members, "")})
	}
	if wanted != "" {
		d.Plan = Plan{Counter: 1, Members: slices.Repeat([][]string{strings.Split(wanted, "")}, shards)}
	}
	return d
}

// dutiesAreWrong returns the first case in which a node does not do what it has to.
func dutiesAreWrong() string {
	for _, c := range []struct {
		name, wanted string
		held         []Held
		want         []Duty
	}{
		{name: "a", want: []Duty{{0, Run}, {1, Run}}},
		{name: "d"},
		{name: "d", held: []Held{{Shard: 1, Stopped: true}}, want: []Duty{{1, Run}}},
		{name: "d", held: []Held{{Shard: 0, Ready: true}, {Shard: 1}}}, // the metadata deletes nothing
		{name: "a", held: []Held{{Shard: 0, Left: true}, {Shard: 1}}, want: []Duty{{0, Delete}}},
		{name: "d", wanted: "abd", want: []Duty{{0, Learn}}},
		{name: "d", wanted: "abd", held: []Held{{Shard: 1, Copies: true}}},
		{name: "d", wanted: "abd", held: []Held{{Shard: 0, Ready: true}}, want: []Duty{{1, Learn}}},
		{name: "d", wanted: "d"},
	} {
		h := Host{Name: c.name}
		if got := h.Duties(1, planned(2, "abc", c.wanted), c.held); !slices.Equal(got, c.want) {
			return fmt.Sprintf("%+v: %v", c, got)
		}
	}
	h, d, began := Host{Name: "d"}, planned(2, "abc", "abd"), wire.Time(1)
	h.Duties(began, d, nil)
	if got := h.Duties(began.Add(copyPatience-1), d, []Held{{}}); got != nil {
		return fmt.Sprint("while the first learner looks for its source: ", got)
	}
	if got := h.Duties(began.Add(copyPatience), d, []Held{{}}); !slices.Equal(got, []Duty{{1, Learn}}) {
		return fmt.Sprint("when the first learner has found no source: ", got)
	}
	h = Host{Name: "d"}
	h.Duties(began, d, nil)
	if got := h.Duties(began, d, nil); !slices.Equal(got, []Duty{{0, Learn}, {1, Learn}}) {
		return fmt.Sprint("when the first learner could not be started: ", got)
	}
	return ""
}

func TestDuties(t *testing.T) {
	if wrong := dutiesAreWrong(); wrong != "" {
		t.Error(wrong)
	}
}

func TestLeadersMoveOnlyAfterAChange(t *testing.T) {
	h, now := Host{Name: "a"}, wire.Time(1)
	check := func(when string, d *Metadata, leader string, busy bool) {
		t.Helper()
		h.Duties(now, d, nil)
		if h.Leader(now, d, 1, feature.Oldest) != leader || h.Busy(now) != busy {
			t.Errorf("%s: the leader is %q, and busy is %v", when, h.Leader(now, d, 1, feature.Oldest), h.Busy(now))
		}
	}
	check("without a plan", planned(2, "a", ""), "", false)
	check("during the change", planned(2, "a", "abc"), "", true)
	now = now.Add(2 * spreadTime)
	check("after it", planned(2, "abc", "abc"), "b", true)
	now = now.Add(spreadTime)
	check("much later", planned(2, "abc", "abc"), "", false)
	h = Host{Name: "a"}
	check("after a restart", planned(2, "abc", "abc"), "", false)
}

func TestNodesAgreeOnLeadersWhenAStepEndsAfterACancel(t *testing.T) {
	before, after := planned(2, "abc", "abd"), planned(2, "dbc", "abd")
	before.Plan.Members, after.Plan.Members = nil, nil
	h, now := Host{Name: "b"}, wire.Time(1)
	h.Duties(now, planned(2, "abc", ""), nil)
	for _, d := range []*Metadata{before, after} {
		h.Duties(now, d, nil)
		for g, want := range d.Leaders(feature.Oldest) {
			if got := h.Leader(now, d, wire.ShardID(g), feature.Oldest); got != want {
				t.Errorf("members %v: shard %d is to be led by %q, and other nodes say %q", d.Shards[g].Members, g, got, want)
			}
		}
	}
}

// The sum of the squares is least for the most even choice. All choices are tried.
func TestNoLeadersAreSpreadMoreEvenly(t *testing.T) {
	cost := func(leaders []string) (sum int) {
		led := map[string]int{}
		for _, name := range leaders {
			led[name]++
		}
		for n := range maps.Values(led) {
			sum += n * n
		}
		return sum
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var d Metadata
		for g := range 1 + random.IntN(6) {
			s := Shard{ID: wire.ShardID(g)}
			for _, i := range random.Perm(5)[:1+2*random.IntN(2)] {
				s.Members = append(s.Members, fmt.Sprint("n", i))
			}
			d.AddShard(s)
		}
		var least func(chosen []string) int
		least = func(chosen []string) int {
			if len(chosen) == len(d.Shards) {
				return cost(chosen)
			}
			var costs []int
			for _, name := range d.Shards[len(chosen)].Members {
				costs = append(costs, least(append(chosen, name)))
			}
			return slices.Min(costs)
		}
		got := d.Leaders(feature.Oldest)
		if cost(got) != least(nil) || slices.ContainsFunc(d.Shards, func(s Shard) bool { return !slices.Contains(s.Members, got[s.ID]) }) {
			t.Fatalf("%v lead %v", got, d.Shards)
		}
	}
}
