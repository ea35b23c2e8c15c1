package main

import (
	"image/color"
	"math"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

// A style differs from the other one in brightness, shape and dashes, so that prints in grey are
// readable.
type style struct {
	label string
	color color.Color
	shape draw.GlyphDrawer
	dash  []vg.Length
}

var (
	withOffloads = style{"with offloads", color.RGBA{R: 0x2c, G: 0x66, B: 0xa8, A: 0xff},
		draw.CircleGlyph{}, nil}
	withoutOffloads = style{"without", color.RGBA{R: 0xed, G: 0xa0, B: 0x35, A: 0xff},
		draw.SquareGlyph{}, []vg.Length{vg.Points(5), vg.Points(2.5)}}
)

func init() { plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"} }

func newPlot(xLabel, yLabel string) *plot.Plot {
	p := plot.New()
	p.X.Label.Text, p.Y.Label.Text = xLabel, yLabel
	p.X.Tick.Marker, p.Y.Tick.Marker = evenSteps{}, evenSteps{}
	p.Legend.Top, p.Legend.Left, p.Legend.Padding, p.Legend.XOffs = true, true, vg.Points(2), vg.Points(6)
	grid := plotter.NewGrid()
	grid.Vertical.Color = nil
	p.Add(grid)
	return p
}

// loadPlot draws latencies over throughputs, with a mark for each number of clients.
func loadPlot(cluster, latency string, with, without points, value func(*point) span) *plot.Plot {
	p := newPlot("throughput of "+cluster+" (thousand ops/s)", latency+" (µs)")
	p.Y.Scale, p.Y.Tick.Marker = plot.LogScale{}, logSteps{}
	for _, c := range []struct {
		style
		points
	}{{withOffloads, with}, {withoutOffloads, without}} {
		var middle plotter.XYs
		var bars ranges
		for i := range c.points {
			ops, y := c.points[i].Ops.times(1e-3), value(&c.points[i])
			middle = append(middle, plotter.XY{X: ops.Median, Y: y.Median})
			bars.lines = append(bars.lines,
				[2]plotter.XY{{X: ops.Min, Y: y.Median}, {X: ops.Max, Y: y.Median}},
				[2]plotter.XY{{X: ops.Median, Y: y.Min}, {X: ops.Median, Y: y.Max}})
		}
		line, marks := &plotter.Line{XYs: middle}, &plotter.Scatter{XYs: middle}
		line.LineStyle = draw.LineStyle{Color: c.color, Width: vg.Points(1.6), Dashes: c.dash}
		marks.GlyphStyle = draw.GlyphStyle{Color: c.color, Radius: vg.Points(3), Shape: c.shape}
		bars.color = c.color
		p.Add(bars, line, marks)
		p.Legend.Add(c.label, line, marks)
	}
	p.X.Min = 0
	p.X.Max *= 1.04
	p.Y.Min /= 1.2
	p.Y.Max *= 2.2 // room for the legend
	return p
}

// offloadPlot draws a bar for each set of offloads.
func offloadPlot(load, unit string, all points, value func(*point) span) *plot.Plot {
	p := newPlot(load, unit)
	var names []string
	for i := range all {
		s := withOffloads
		if all[i].Offloads == "none" {
			s = withoutOffloads
		}
		addBar(p, s, float64(i), value(&all[i]), vg.Points(30))
		names = append(names, all[i].Offloads)
	}
	nominal(p, names)
	return p
}

// fixedPlot draws two bars for each number of replicas.
func fixedPlot(load, unit string, all points, value func(*point) span) *plot.Plot {
	p := newPlot(load, unit)
	var names []string
	for _, replicas := range []int{3, 5, 7} {
		with, without := all.first(replicas, "all"), all.first(replicas, "none")
		if with == nil || without == nil {
			continue
		}
		x := float64(len(names))
		left := addBar(p, withoutOffloads, x-0.2, value(without), vg.Points(20))
		right := addBar(p, withOffloads, x+0.2, value(with), vg.Points(20))
		if len(names) == 0 {
			p.Legend.Add(withoutOffloads.label, left)
			p.Legend.Add(withOffloads.label, right)
		}
		names = append(names, strconv.Itoa(replicas)+" replicas")
	}
	nominal(p, names)
	p.Y.Max *= 1.2 // room for the legend
	return p
}

func nominal(p *plot.Plot, names []string) {
	p.NominalX(names...)
	p.X.Min, p.X.Max = -0.6, float64(len(names))-0.4
	p.Y.Min, p.Y.Max = 0, p.Y.Max*1.1
}

// addBar adds a bar with its range, and the median above it.
func addBar(p *plot.Plot, s style, x float64, value span, width vg.Length) *plotter.BarChart {
	bar := &plotter.BarChart{Values: plotter.Values{value.Median}, Width: width, XMin: x,
		Color: s.color}
	text := strconv.FormatFloat(value.Median, 'f', max(0, 1-int(math.Log10(max(value.Median, 1)))), 64)
	line := [2]plotter.XY{{X: x, Y: value.Min}, {X: x, Y: value.Max}}
	p.Add(bar, ranges{color: color.Black, lines: [][2]plotter.XY{line}, text: text})
	return bar
}

// ranges draws lines from the minimum to the maximum, and a text above the first one.
type ranges struct {
	color color.Color
	lines [][2]plotter.XY
	text  string
}

func (r ranges) Plot(c draw.Canvas, p *plot.Plot) {
	x, y := p.Transforms(&c)
	for _, l := range r.lines {
		c.StrokeLine2(draw.LineStyle{Color: r.color, Width: vg.Points(0.8)}, x(l[0].X), y(l[0].Y),
			x(l[1].X), y(l[1].Y))
	}
	if r.text != "" {
		above := p.X.Tick.Label
		above.XAlign, above.YAlign = draw.XCenter, draw.YBottom
		c.FillText(above, vg.Point{X: x(r.lines[0][1].X), Y: y(r.lines[0][1].Y) + vg.Points(2)}, r.text)
	}
}

// DataRange implements [plot.DataRanger].
func (r ranges) DataRange() (xmin, xmax, ymin, ymax float64) {
	xmin, xmax, ymin, ymax = math.Inf(1), math.Inf(-1), math.Inf(1), math.Inf(-1)
	for _, l := range r.lines {
		xmin, xmax = min(xmin, l[0].X), max(xmax, l[1].X)
		ymin, ymax = min(ymin, l[0].Y), max(ymax, l[1].Y)
	}
	return xmin, xmax, ymin, ymax
}

// logSteps marks 1, 2, 5, 10, 20 and so on, on a logarithmic axis.
type logSteps struct{}

// Ticks implements [plot.Ticker].
func (logSteps) Ticks(low, high float64) (ticks []plot.Tick) {
	for decade := math.Pow10(int(math.Floor(math.Log10(low)))); decade <= high; decade *= 10 {
		for _, step := range []float64{1, 2, 5} {
			if v := step * decade; v >= low && v <= high {
				ticks = append(ticks, tick(v))
			}
		}
	}
	return ticks
}

// evenSteps marks up to seven multiples of 1, 2 or 5 times a power of ten, beginning with zero.
type evenSteps struct{}

// Ticks implements [plot.Ticker].
func (evenSteps) Ticks(_, high float64) (ticks []plot.Tick) {
	step := math.Pow10(int(math.Floor(math.Log10(high))) - 1)
	for _, next := range []float64{2, 2.5, 2, 2} { // 1, 2, 5, 10, 20
		if high/step > 6 {
			step *= next
		}
	}
	for v := 0.0; v <= high; v += step {
		ticks = append(ticks, tick(v))
	}
	return ticks
}

func tick(v float64) plot.Tick {
	return plot.Tick{Value: v, Label: strconv.FormatFloat(v, 'g', 6, 64)}
}
