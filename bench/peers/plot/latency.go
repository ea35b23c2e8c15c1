package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"image/color"
	"os"
	"path/filepath"
	"strings"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/vg"

	"github.com/anodekv/anode/bench/peers/internal/latency"
)

var latencyBars = []struct {
	workload string
	style
}{
	{"get", style{label: "read", color: color.Gray{Y: 0xd0}}},
	{"put", style{label: "write", color: withoutOffloads.color}},
	{"rmw2", style{label: "transaction that reads and writes two keys", color: withOffloads.color}},
}

// drawLatency draws the result of "peers latency" into the directory of its file.
func drawLatency(name string) error {
	text, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	var r latency.Result
	if err := json.Unmarshal(text, &r); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if len(r.Systems) == 0 || r.RoundTripMicros <= 0 {
		return errors.New("nothing was measured")
	}
	p := newPlot("", fmt.Sprintf("median latency (round trips of %g ms)", r.RoundTripMicros/1e3))
	var titles []string
	for x, s := range r.Systems {
		titles = append(titles, strings.NewReplacer(", ", "\n", "`", "").Replace(s.Title))
		for i, b := range latencyBars {
			v := s.Micros[b.workload]
			trips := span{Min: v.Min, Median: v.Median, Max: v.Max}.times(1 / r.RoundTripMicros)
			if bar := addBar(p, b.style, float64(x)+0.27*float64(i-1), trips, vg.Points(16)); x == 0 {
				p.Legend.Add(b.label, bar)
			}
		}
	}
	nominal(p, titles)
	p.Y.Max *= 1.3 // room for the legend
	f := figure{Name: "latency", plots: [2]*plot.Plot{p}}
	if err := f.save(filepath.Dir(name)); err != nil {
		return err
	}
	fmt.Println(filepath.Join(filepath.Dir(name), f.Name+".png"))
	return nil
}
