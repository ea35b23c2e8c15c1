package netns

import (
	"errors"
	"os"
	"sync"
	"testing"
)

// Each new lab sweeps, so several processes can find the same abandoned lab at the same time.
func TestALabIsRemovedByManyAtOnce(t *testing.T) {
	l := newLab(Config{Name: testName(), Nodes: 3})
	c, name := &cluster{l, t}, l.state.Config.Name
	c.must(l.claim())
	c.must(l.state.wire(t.Context()))
	l.state.Owner = &Process{PID: os.Getpid()} // with another start time, it is an earlier process
	c.must(l.state.save())

	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			if err := Sweep(t.Context()); err != nil {
				t.Error("sweep:", err)
			}
		})
		wg.Go(func() {
			if err := Down(t.Context(), name); err != nil && !errors.Is(err, ErrNone) {
				t.Error("down:", err)
			}
		})
	}
	wg.Wait()
	if err := Down(t.Context(), name); !errors.Is(err, ErrNone) {
		t.Error("something was left:", err)
	}
}
