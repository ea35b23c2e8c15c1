// Plot draws the figures of "anode-lab paper", "anode-lab scale" and "peers latency":
//
//	go run ./plot DIR
//	go run ./plot DIR/scale.json
//	go run ./plot DIR/latency.json
//
// It writes an SVG and a PNG for each figure to DIR. The first form reads DIR/runs.csv, and also
// writes a page with all figures. The drawing library is not a dependency of anode, so the program
// is in this module.
package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/anodekv/anode/bench/electrode"
	"github.com/anodekv/anode/bench/peers/internal/latency"
	"github.com/anodekv/anode/bench/scale"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: plot DIR, plot DIR/"+scale.File+", or plot DIR/"+latency.File)
		os.Exit(2)
	}
	var err error
	if name := os.Args[1]; filepath.Base(name) == scale.File {
		err = drawScale(name)
	} else if filepath.Base(name) == latency.File {
		err = drawLatency(name)
	} else if err = drawAll(name); err == nil {
		fmt.Println(filepath.Join(name, pageFile))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "plot:", err)
		os.Exit(1)
	}
}

func drawAll(dir string) error {
	file, err := os.Open(filepath.Join(dir, electrode.File))
	if err != nil {
		return err
	}
	defer file.Close()
	runs, err := electrode.Read(file)
	if err != nil {
		return fmt.Errorf("%s: %w", file.Name(), err)
	}
	if len(runs) == 0 {
		return errors.New("nothing was measured")
	}
	points := summarize(slices.DeleteFunc(slices.Clone(runs), func(r electrode.Run) bool { return r.LeaderMicros != 0 }))
	figures := append(points.figures(), leaderFigures(runs)...)
	for i := range figures {
		if err := figures[i].save(dir); err != nil {
			return err
		}
	}
	return writePage(dir, runs, points, figures)
}
