package journal

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/paxos"
)

// contents returns the files of the journal, and its ring.
func (h *host) contents() map[string]string {
	all := map[string]string{}
	paths, _ := filepath.Glob(filepath.Join(h.cfg.Dir, "*"))
	for _, path := range paths {
		b, _ := os.ReadFile(path)
		all[path] = string(b)
	}
	return all
}

func TestAnInterruptedLoadChangesNothing(t *testing.T) {
	if wrong := interruptLoads(t); wrong != "" {
		t.Error(wrong)
	}
}

// interruptLoads interrupts the load of a killed journal at each of its steps.
func interruptLoads(t *testing.T) string {
	h := newHost(t, true, func(c *Config) { c.Streamed = true })
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(5, 5000)
	succeed(t, h.checkpoint(10))
	h.extend(5, 5000)
	succeed(t, h.checkpoint(2*maxBatch))
	const batches = 10
	for range batches {
		h.extend(1, 5000)
		succeed(t, h.Close())
		h.restart(len(h.log))
	}
	h.Abandon()
	before, stop := h.contents(), errors.New("stop")
	applied := map[machine]bool{}
	for steps := int64(0); ; steps++ {
		var asked atomic.Int64
		h.cfg.Interrupted = func() error {
			if asked.Add(1) > steps {
				return stop
			}
			return nil
		}
		saved, state, err := h.open()
		switch {
		case err == nil && (len(applied) < batches || !saved.Complete):
			return fmt.Sprintf("the load ends in only %d states, or is incomplete: %v", len(applied), h.Incomplete())
		case err == nil:
			return h.compare(saved, state)
		case !errors.Is(err, stop) || !maps.Equal(before, h.contents()):
			return fmt.Sprintf("after %d steps, the files have changed, or the error is wrong: %v", steps, err)
		}
		applied[*state] = true
	}
}

func TestCloseWritesTheLastRecord(t *testing.T) {
	if wrong := closeRightAfterAppends(t); wrong != "" {
		t.Error(wrong)
	}
}

// closeRightAfterAppends closes a journal while its writer may have just found nothing to write.
func closeRightAfterAppends(t *testing.T) string {
	h := newHost(t, true, func(c *Config) { c.Streamed = true })
	h.enter(0, 0, 0, paxos.Empty)
	for range 20 {
		h.extend(1, 100)
		if err := h.Close(); err != nil {
			return err.Error()
		}
		h.restart(len(h.log))
	}
	return ""
}
