package main

import (
	"bytes"
	"image/png"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/anodekv/anode/bench/electrode"
)

// record copies the first n lines of a recorded measurement, or all, to a new directory.
func record(t *testing.T, n int) (dir string) {
	t.Helper()
	text, err := os.ReadFile("testdata/runs.csv")
	if err != nil {
		t.Fatal(err)
	}
	if lines := bytes.SplitAfter(text, []byte("\n")); n > 0 {
		text = bytes.Join(lines[:n], nil)
	}
	dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, electrode.File), text, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// A whole measurement gives all figures in both formats, and a page that needs no other file.
func TestDrawAll(t *testing.T) {
	dir := record(t, 0)
	if err := drawAll(dir); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"load-3", "load-5", "load-7", "offloads", "cpu", "transactions"} {
		file, err := os.Open(filepath.Join(dir, name+".png"))
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if size, err := png.DecodeConfig(file); err != nil || size.Width != 8*dotsPerInch {
			t.Errorf("%s: %v, %v", name, size, err)
		}
		if svg, err := os.ReadFile(filepath.Join(dir, name+".svg")); err != nil ||
			!bytes.Contains(svg, []byte("p99 latency (µs)")) {
			t.Errorf("%s: %v, or an axis has no label", name, err)
		}
	}
	page, err := os.ReadFile(filepath.Join(dir, pageFile))
	if err != nil {
		t.Fatal(err)
	}
	text := string(page)
	if n := strings.Count(text, "<svg"); n != 6 {
		t.Errorf("the page has %d figures", n)
	}
	if other := regexp.MustCompile(`(src=|<link|url\(|@import|<script)[^>]*`).FindString(text); other != "" {
		t.Errorf("the page needs another file: %s", other)
	}
	for _, want := range []string{"AMD EPYC", "7 replicas", "stolen CPU time", "up to 2.3×", "tcx", "nothing to a disk"} {
		if !strings.Contains(text, want) {
			t.Errorf("the page does not contain %q", want)
		}
	}
}

// An interrupted measurement gives the figures that it has points for.
func TestDrawWhatThereIs(t *testing.T) {
	dir := record(t, 4)
	if err := drawAll(dir); err != nil {
		t.Fatal(err)
	}
	if found, err := filepath.Glob(filepath.Join(dir, "*.svg")); err != nil || len(found) != 1 ||
		filepath.Base(found[0]) != "load-3.svg" {
		t.Errorf("%v, %v", found, err)
	}
	if err := drawAll(record(t, 1)); err == nil {
		t.Error("drew figures of nothing")
	}
}

func TestThePageNamesDefaultSettings(t *testing.T) {
	dir, run := t.TempDir(), electrode.Run{Replicas: 3, Shards: 4}
	run.Workload = "put"
	if err := writePage(dir, []electrode.Run{run}, nil, nil); err != nil {
		t.Fatal(err)
	}
	if page, err := os.ReadFile(filepath.Join(dir, pageFile)); !bytes.Contains(page, []byte("data on disk")) {
		t.Errorf("%s: %v", page, err)
	}
}

// A point is the median of its runs, with their range. Gains compare points of the same load.
func TestSummarize(t *testing.T) {
	var runs []electrode.Run
	add := func(offloads string, rate, ops, p99, cpu float64) {
		r := electrode.Run{Replicas: 7, Shards: 1, Offloads: offloads}
		r.Workload, r.Clients, r.Rate, r.OpsPerSecond, r.P99Micros, r.CPUMicrosPerOp = "put", 8, rate, ops, p99, cpu
		runs = append(runs, r)
	}
	for _, ops := range []float64{90, 400, 100} {
		add("none", 0, ops, 1, 1)
		add("all", 0, 2*ops, 1, 1)
	}
	add("none", 50, 50, 100, 40)
	add("all", 50, 50, 60, 10)
	all := summarize(runs)
	if got := all.curve("put", 7, "none"); len(got) != 1 || got[0].Ops != (span{90, 100, 400}) ||
		got[0].Runs != 3 {
		t.Errorf("%+v", got)
	}
	if got := all.gains(); len(got) != 1 || got[0] != (gain{7, 2, 0.6, 0.25}) {
		t.Errorf("%+v", got)
	}
}
