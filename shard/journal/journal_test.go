package journal

import (
	"errors"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// modes runs a test with a shared ring and without one.
func modes(t *testing.T, test func(t *testing.T, ring bool)) {
	t.Run("async", func(t *testing.T) { test(t, true) })
	t.Run("sync", func(t *testing.T) { test(t, false) })
}

func TestLargestEntries(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		h := newHost(t, ring, func(c *Config) { c.SegmentBytes, c.RingBytes, c.KeepBytes = 0, 0, 0 })
		h.enter(0, 0, 0, paxos.Empty)
		h.extend(3, wire.BasicStreamBody)
		h.extend(1, wire.MaxStreamBody)
		h.awaitDurable()
		h.Abandon()
		h.restart(4)
	})
}

func TestAPartOfAnEntryDoesNotCount(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		h := newHost(t, ring)
		h.enter(0, 0, 0, paxos.Empty)
		size := 3 * len(h.ring.data)
		interrupt := func() {
			h.awaitDurable()
			var p partial
			for r, n := (&paxos.JournalRecords{Entries: h.entries(1, 1, size)}), 0; n < 2; {
				if p.stageNext(h.ring, r) {
					n++
				}
				h.writer.rouse()
			}
		}
		interrupt()
		h.extend(1, size+1)
		interrupt()
		h.Abandon()
		h.restart(1)
		h.extend(1, size)
		h.awaitDurable()
		h.Abandon()
		h.restart(2)
	})
}

func TestRestartFindsTheLog(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		h := newHost(t, ring)
		h.enter(0, 0, 0, paxos.Empty)
		h.extend(100, 150)
		h.awaitDurable()
		h.Abandon()
		h.restart(100)
		h.extend(1, 100_000) // larger than a segment
		h.extend(300, 1300)
		h.enter(h.chosen, 5, 10, paxos.Continued)
		if err := h.Close(); err != nil {
			t.Fatal(err)
		}
		if err := h.Append(&paxos.JournalRecords{Entries: h.entries(0, 1, 1)}); !errors.Is(err, ErrClosed) {
			t.Errorf("after the end: %v", err)
		}
		h.restart(len(h.log))
		if err := h.checkpoint(100_000); err != nil {
			t.Fatal(err)
		}
		h.extend(10, 10)
		h.awaitDurable()
		h.Abandon()
		h.restart(len(h.log))
	})
}
