package main

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/bench/electrode"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// span is the median of some runs, with their minimum and maximum.
type span struct{ Min, Median, Max float64 }

func (s span) times(x float64) span { return span{x * s.Min, x * s.Median, x * s.Max} }

func spanOf(s rounds.Spread) span { return span{s.Min, s.Median, s.Max} }

// key identifies a point of a figure.
type key struct {
	Workload string
	Replicas int
	Shards   int
	// Fixed is whether the load has a fixed rate.
	Fixed    bool
	Clients  int
	Offloads string
}

// point has the results of all runs with the same key.
type point struct {
	key
	Runs               int
	Rate               float64
	Ops, P50, P99, CPU span // operations per second, and microseconds
	Steal              float64
	Failed             int64
}

type points []point

func summarize(runs []electrode.Run) (all points) {
	groups := map[key][]*runner.Report{}
	for _, r := range runs {
		k := key{r.Workload, r.Replicas, r.Shards, r.Rate > 0, r.Clients, r.Offloads}
		groups[k] = append(groups[k], &r.Report)
	}
	for k, group := range groups {
		all = append(all, point{key: k, Runs: len(group), Rate: group[0].Rate,
			Ops: spanOf(rounds.Ops.Of(group)), CPU: spanOf(rounds.CPU.Of(group)),
			P50: spanOf(rounds.P50.Of(group)), P99: spanOf(rounds.P99.Of(group)),
			Steal: rounds.Steal.Of(group).Max, Failed: rounds.Failed(group)})
	}
	slices.SortFunc(all, func(a, b point) int {
		return cmp.Or(cmp.Compare(a.Workload, b.Workload), a.Replicas-b.Replicas,
			cmp.Compare(a.Rate, b.Rate), a.Clients-b.Clients,
			slices.Index(offloads, a.Offloads)-slices.Index(offloads, b.Offloads))
	})
	return all
}

// offloads lists the values of [electrode.Run.Offloads] in the order of the figures.
var offloads = []string{"none", "broadcast", "ack", "quorum", "all"}

// where returns the points that f selects.
func (ps points) where(f func(*point) bool) (some points) {
	for _, p := range ps {
		if f(&p) {
			some = append(some, p)
		}
	}
	return some
}

// curve returns the points of a closed loop, by number of clients.
func (ps points) curve(workload string, replicas int, offloads string) points {
	return ps.where(func(p *point) bool {
		return p.Workload == workload && p.Replicas == replicas && p.Offloads == offloads && !p.Fixed
	})
}

// fixed returns the point of the fixed load, or nil.
func (ps points) fixed(replicas int, offloads string) *point {
	return ps.where(func(p *point) bool { return p.Fixed }).first(replicas, offloads)
}

// first returns the first point of a cluster, or nil.
func (ps points) first(replicas int, offloads string) *point {
	some := ps.where(func(p *point) bool { return p.Replicas == replicas && p.Offloads == offloads })
	if len(some) == 0 {
		return nil
	}
	return &some[0]
}

// gain compares a cluster with offloads to the same cluster without.
type gain struct {
	Replicas int
	// Throughput is the ratio of the highest throughputs. P99 and CPU are ratios at a fixed load.
	Throughput, P99, CPU float64
}

func (ps points) gains() (all []gain) {
	for _, replicas := range []int{3, 5, 7} {
		with, without := ps.curve("put", replicas, "all"), ps.curve("put", replicas, "none")
		a, b := ps.fixed(replicas, "all"), ps.fixed(replicas, "none")
		if len(with) == 0 || len(without) == 0 || a == nil || b == nil {
			continue // interrupted
		}
		all = append(all, gain{replicas, with.highest() / without.highest(),
			a.P99.Median / b.P99.Median, a.CPU.Median / b.CPU.Median})
	}
	return all
}

func (ps points) highest() (ops float64) {
	for _, p := range ps {
		ops = max(ops, p.Ops.Median)
	}
	return ops
}
