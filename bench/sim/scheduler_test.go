package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
)

// The clock of the process runs twice as fast as the world's.
func TestTimersFollowTheClockOfTheirProcess(t *testing.T) {
	w := newWorld(1)
	s := newScheduler(w, clock{rate: 2})
	var events []string
	note := func(what any) { events = append(events, fmt.Sprint(w.now/wire.Time(wire.Second), " ", what)) }
	s.Go(func() {
		ctx, cancel := s.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		s.AfterFunc(ctx, func() { note("stopped function") })()
		s.After(time.Second, func() { note("stopped timer") }).Stop()
		signal := make(chan struct{})
		s.After(time.Second, func() { close(signal) }).Reset(6 * time.Second)
		note(s.Wait(ctx, signal, env.Forever))
		s.AfterFunc(ctx, func() { note(ctx.Err()) })
		note(s.Wait(t.Context(), signal, 2*time.Second))
		note(s.Wait(t.Context(), signal, env.Forever))
	})
	w.run(wire.Time(healing), func() bool { return false })
	if want := []string{"1 false", "1 context deadline exceeded", "2 false", "3 true"}; !slices.Equal(events, want) {
		t.Errorf("%q, want %q", events, want)
	}
}

func TestAKilledProcessLeavesNoGoroutine(t *testing.T) {
	w := newWorld(1)
	s := newScheduler(w, clock{rate: 1})
	unwound := false
	s.Go(func() {
		defer func() { unwound = true }()
		defer s.sleep(env.Forever)
		s.sleep(env.Forever)
		t.Error("a killed task goes on")
	})
	w.run(wire.Time(healing), func() bool { return false })
	s.kill()
	if !unwound || w.failed != nil {
		t.Errorf("unwound: %v; %v", unwound, w.failed)
	}
}

func TestAPanicOfAClientFailsTheRun(t *testing.T) {
	w := newWorld(1)
	newScheduler(w, clock{rate: 1}).Go(func() { panic("planted") })
	w.run(wire.Time(healing), func() bool { return false })
	if w.failed == nil || !strings.Contains(w.failed.Error(), "planted") {
		t.Error(w.failed)
	}
}
