package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"image/color"
	"os"
	"path/filepath"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"

	"github.com/anodekv/anode/bench/scale"
)

var workloadStyles = []style{
	{"put", withOffloads.color, draw.CircleGlyph{}, nil},
	{"get", withoutOffloads.color, draw.SquareGlyph{}, withoutOffloads.dash},
	{"rmw2", color.Black, draw.TriangleGlyph{}, []vg.Length{vg.Points(1.5), vg.Points(2)}},
	{"retwis", color.RGBA{R: 0x4d, G: 0xa0, B: 0x6a, A: 0xff}, draw.CrossGlyph{}, []vg.Length{vg.Points(9), vg.Points(3)}},
}

// drawScale draws the result of "anode-lab scale" into the directory of its file.
func drawScale(name string) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	var r scale.Result
	if err := json.Unmarshal(text, &r); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if len(r.Rows) == 0 {
		return errors.New("nothing was measured")
	}
	slices.SortStableFunc(r.Rows, func(a, b scale.Row) int { return a.Nodes - b.Nodes })
	over := func(unit string, value func(scale.Row) float64) *plot.Plot { return nodesPlot(r.Rows, unit, value) }
	// Workloads differ by a factor of twenty. On a logarithmic axis, equal gains are parallel
	// lines.
	throughput := func(unit string, value func(scale.Row) float64) *plot.Plot {
		p := over(unit, value)
		least := slices.MinFunc(r.Rows, func(a, b scale.Row) int { return cmp.Compare(value(a), value(b)) })
		p.Y.Scale, p.Y.Tick.Marker = plot.LogScale{}, logSteps{}
		p.Y.Min, p.Y.Max = max(value(least)/1.3, 1e-6), 4*p.Y.Max
		return p
	}
	for _, f := range []figure{
		{Name: "throughput", plots: [2]*plot.Plot{
			throughput("measured throughput (thousand ops/s)", func(r scale.Row) float64 { return r.Ops / 1e3 }),
			throughput("implied throughput (thousand ops/s)", func(r scale.Row) float64 { return r.Implied / 1e3 })}},
		{Name: "busiest", plots: [2]*plot.Plot{
			over("busiest node: CPU time per op (µs)", func(r scale.Row) float64 { return r.BusiestCPU }),
			over("busiest node: packets per op", func(r scale.Row) float64 { return r.BusiestPackets })}},
		{Name: "counts", plots: [2]*plot.Plot{
			over("packets per op", func(r scale.Row) float64 { return r.Packets }),
			over("log commands per op", func(r scale.Row) float64 { return r.Commands })}},
	} {
		if err := f.save(filepath.Dir(name)); err != nil {
			return err
		}
		fmt.Println(filepath.Join(filepath.Dir(name), f.Name+".svg"))
	}
	return nil
}

// nodesPlot draws a value over the number of nodes, with a line for each workload.
func nodesPlot(rows []scale.Row, unit string, value func(scale.Row) float64) *plot.Plot {
	p := newPlot("nodes", unit)
	var ticks plot.ConstantTicks
	for _, s := range workloadStyles {
		var all plotter.XYs
		for _, r := range rows {
			if r.Workload == s.label {
				all = append(all, plotter.XY{X: float64(r.Nodes), Y: value(r)})
				ticks = append(ticks, tick(float64(r.Nodes)))
			}
		}
		if len(all) == 0 {
			continue
		}
		line, marks := &plotter.Line{XYs: all}, &plotter.Scatter{XYs: all}
		line.LineStyle = draw.LineStyle{Color: s.color, Width: vg.Points(1.6), Dashes: s.dash}
		marks.GlyphStyle = draw.GlyphStyle{Color: s.color, Radius: vg.Points(3), Shape: s.shape}
		p.Add(line, marks)
		p.Legend.Add(s.label, line, marks)
	}
	slices.SortFunc(ticks, func(a, b plot.Tick) int { return int(a.Value - b.Value) })
	p.X.Tick.Marker = slices.Compact(ticks)
	p.X.Min, p.X.Max = 0, 1.04*p.X.Max
	p.Y.Min, p.Y.Max = 0, max(1.4*p.Y.Max, 0.1) // room for the legend; gets have no commands
	return p
}
