package process

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// A node with little data must not collect all the time, and one with much must not double.
func TestGarbageGrowsMoreSlowlyThanTheHeap(t *testing.T) {
	for heap, want := range map[int64]int{0: 400, 48 * mib: 100, 96 * mib: 50, gib: 20} {
		if got := garbagePercent(1, heap); got != want {
			t.Errorf("%d MiB: %d %%, not %d", heap/mib, got, want)
		}
	}
}

func TestOnlyLastingGapsCount(t *testing.T) {
	var g gapMeter
	for i, c := range []struct{ cycle, unused, want int64 }{{1, 90, 0}, {1, 5, 0}, {2, 90, 5}, {2, 80, 5}, {3, 90, 80}, {4, 7, 7}} {
		if got := g.note(c.unused, uint64(c.cycle)); got != c.want {
			t.Errorf("step %d: %d, not %d", i, got, c.want)
		}
	}
}

func TestGapsStopDataAndAreCompacted(t *testing.T) {
	if wrong := gapsIgnored(t); wrong != "" {
		t.Error(wrong)
	}
}

func gapsIgnored(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		m := NewMemory(gib, 1)
		m.measured(500*mib, 400*mib)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		m.relieve(ctx)
		if limit, n := m.Share()(mib), m.Compactions(); limit > mib || m.DataLimit() > 2*mib || n == 0 || n > 10 {
			wrong = fmt.Sprintf("a limit of %d bytes, and %d compactions in a minute", limit, n)
		}
	})
	return wrong
}

// A small change of the limit is ignored, because setting it stops the world.
func TestMemoryLimitIsSetWhenItMoves(t *testing.T) {
	for name, c := range map[string]struct {
		from, to int64
		want     bool
	}{
		"first":          {0, 48 << 20, true},
		"the same":       {48 << 20, 48 << 20, false},
		"hardly another": {100 << 20, 101 << 20, false},
		"more":           {100 << 20, 102 << 20, true},
		"less":           {102 << 20, 100 << 20, true},
	} {
		if got := moved(c.from, c.to); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestNodesDivideTheProcessors(t *testing.T) {
	for p, want := range map[processors]int{{2, 2, 1}: 2, {2, 2, 3}: 1, {4, 4, 3}: 2, {8, 0, 3}: 3, {1, 1, 5}: 1, {4, 12, 3}: 4, {2, 64, 3}: 2} {
		if got := p.share(); got != want {
			t.Errorf("%+v: a node uses %d, want %d", p, got, want)
		}
	}
}
