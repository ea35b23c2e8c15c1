package main

import (
	"fmt"
	"html/template"

	"gonum.org/v1/plot"

	"github.com/anodekv/anode/bench/electrode"
)

// figure is one plot, or two side by side.
type figure struct {
	Name, Caption string
	plots         [2]*plot.Plot
	SVG           template.HTML // set by save
}

// figures returns the figures for which there are points.
func (ps points) figures() (all []figure) {
	add := func(name, caption string, left, right *plot.Plot) {
		all = append(all, figure{Name: name, Caption: caption, plots: [2]*plot.Plot{left, right}})
	}
	load := func(name, title, caption, workload string, replicas int) {
		with, without := ps.curve(workload, replicas, "all"), ps.curve(workload, replicas, "none")
		if len(with) > 0 && len(without) > 0 {
			add(name, caption+", from 1 to 64 clients.",
				loadPlot(title, "median latency", with, without, p50),
				loadPlot(title, "p99 latency", with, without, p99))
		}
	}
	for _, replicas := range []int{3, 5, 7} {
		title := fmt.Sprintf("%d replicas", replicas)
		load(fmt.Sprintf("load-%d", replicas), title, title+": latency of a put at different loads", "put", replicas)
	}
	alone := ps.where(func(p *point) bool {
		return p.Replicas == 5 && !p.Fixed && p.Clients == electrode.AblationClients
	})
	if len(alone) == len(offloads) {
		title := "5 replicas, 32 clients"
		add("offloads", "Each offload alone: "+title+".",
			offloadPlot(title, "thousand puts/s", alone, func(p *point) span { return p.Ops.times(1e-3) }),
			offloadPlot(title, "p99 latency (µs)", alone, p99))
	}
	if fixed := ps.where(func(p *point) bool { return p.Fixed }); len(fixed) > 0 {
		title := "half of the maximum load without offloads"
		add("cpu", "The same load with offloads and without: half of the maximum throughput without offloads.",
			fixedPlot(title, "CPU time per put (µs)", fixed, func(p *point) span { return p.CPU }),
			fixedPlot(title, "p99 latency (µs)", fixed, p99))
	}
	load("transactions", "Retwis", "The transactional store: Retwis on 4 shards with 3 replicas each", "retwis", 3)
	return all
}

// leaderFigures returns the figure of the runs whose leader had a core of its own, if there are
// any.
func leaderFigures(runs []electrode.Run) []figure {
	var alone []electrode.Run
	for _, r := range runs {
		if r.LeaderMicros != 0 {
			r.CPUMicrosPerOp = r.LeaderMicros
			alone = append(alone, r)
		}
	}
	if len(alone) == 0 {
		return nil
	}
	all, title := summarize(alone), "32 separate clients"
	return []figure{{Name: "leader", Caption: "The leader on a core of its own, with " + title + ". Followers and clients share the other cores.",
		plots: [2]*plot.Plot{
			fixedPlot(title, "leader's core per put (µs)", all, func(p *point) span { return p.CPU }),
			fixedPlot(title, "thousand puts/s", all, func(p *point) span { return p.Ops.times(1e-3) }),
		}}}
}

func p50(p *point) span { return p.P50 }

func p99(p *point) span { return p.P99 }
