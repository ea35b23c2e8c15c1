package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

// holding has the resources that a server uses.
type holding struct {
	residentMB, files, goroutines, maps int64
}

// kinds lists the resources, with the growth that is allowed in addition to a tenth.
var kinds = []struct {
	name  string
	slack int64
	of    func(holding) int64
}{
	{"MB resident", 16, func(f holding) int64 { return f.residentMB }},
	{"open files", 4, func(f holding) int64 { return f.files }},
	{"goroutines", 8, func(f holding) int64 { return f.goroutines }},
	{"BPF maps", 0, func(f holding) int64 { return f.maps }},
}

// soakLooks is the minimum number of samples for a check of growth.
const soakLooks = 8

// grown returns an error if a resource is higher in the last quarter of the samples than in the
// second. The first quarter is the warm-up. Too few samples are also an error.
func grown(samples []holding) error {
	n := len(samples)
	if n < soakLooks {
		return fmt.Errorf("only %d looks: growth shows in %d or more", n, soakLooks)
	}
	for _, k := range kinds {
		before, after := highest(samples[n/4:n/2], k.of), highest(samples[n-n/4:], k.of)
		if after > before+before/10+k.slack {
			return fmt.Errorf("%s grew from %d to %d", k.name, before, after)
		}
	}
	return nil
}

func highest(samples []holding, of func(holding) int64) (most int64) {
	for _, s := range samples {
		most = max(most, of(s))
	}
	return most
}

// lookAt reads the resources of a process from /proc and from its admin endpoint.
func lookAt(ctx context.Context, pid int, admin string) (f holding, err error) {
	if f.residentMB, _, err = residentMB(pid); err != nil {
		return f, err
	}
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	files, err := os.ReadDir(dir)
	if err != nil {
		return f, fmt.Errorf("a server has ended: %w", err)
	}
	for _, file := range files {
		f.files++
		if target, err := os.Readlink(dir + "/" + file.Name()); err == nil && strings.Contains(target, "bpf-map") {
			f.maps++
		}
	}
	f.goroutines, err = goroutines(ctx, admin)
	return f, err
}

// residentMB returns the current and the maximum resident memory of a process.
func residentMB(pid int) (now, most int64, err error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, 0, fmt.Errorf("a server has ended: %w", err)
	}
	if now, err = numberAfter(string(status), "VmRSS:"); err == nil {
		most, err = numberAfter(string(status), "VmHWM:")
	}
	return now >> 10, most >> 10, err
}

// numberAfter parses the number after a word.
func numberAfter(text, word string) (int64, error) {
	_, rest, _ := strings.Cut(text, word)
	words := strings.Fields(rest)
	if len(words) == 0 {
		return 0, fmt.Errorf("there is no %s: a server has ended", word)
	}
	return strconv.ParseInt(words[0], 10, 64)
}

// goroutines reads the number of goroutines from a server's metrics.
func goroutines(ctx context.Context, admin string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+admin+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, fmt.Errorf("ask a server for its metrics: %w", err)
	}
	defer answer.Body.Close()
	metrics, err := io.ReadAll(answer.Body)
	n, missing := numberAfter(string(metrics), "\ngo_goroutines ")
	if err := errors.Join(err, missing); err != nil {
		return 0, fmt.Errorf("the metrics do not tell the goroutines: %w", err)
	}
	return n, nil
}
