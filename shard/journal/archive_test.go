package journal

import (
	"bytes"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// catchUp reads the chosen entries after an op from the archive. It returns how far it gets.
func (h *host) catchUp(after wire.Op) (reached wire.Op, wrong string) {
	a := h.Archive()
	for began := time.Now(); after < h.chosen && a.Oldest(1<<30) <= after; time.Sleep(100 * time.Microsecond) {
		for _, body := range a.Entries(1, after, h.chosen) {
			if after >= h.chosen || !bytes.Equal(body, h.log[after]) {
				return after, fmt.Sprintf("op %d is not the chosen one", after+1)
			}
			after++
		}
		if time.Since(began) > testPatience {
			return after, fmt.Sprintf("nothing follows op %d", after)
		}
	}
	return after, ""
}

func (h *host) reaches(after wire.Op) string {
	if reached, wrong := h.catchUp(after); reached != h.chosen {
		return fmt.Sprintf("from op %d it reaches op %d of %d; %s", after, reached, h.chosen, wrong)
	}
	return ""
}

// withViews returns a journal of many segments, in which each view has replaced some entries.
func withViews(t *testing.T, ring bool) *host {
	h := newHost(t, ring)
	h.enter(0, 0, 0, paxos.Empty)
	for i := range 10 {
		h.extend(10, 5000)
		h.enter(h.chosen, i%2, 100, paxos.Continued)
	}
	h.extend(10, 5000)
	return h
}

// readFromEachOp begins a reader at each op, and so also among entries that were replaced.
func readFromEachOp(t *testing.T) string {
	h := withViews(t, true)
	h.awaitDisk()
	h.chosen = wire.Op(len(h.log)) // no record says so
	for op := range h.chosen {
		clear(h.archive.readers)
		if wrong := h.reaches(op); wrong != "" {
			return wrong
		}
	}
	return ""
}

func TestTheArchiveHasTheChosenEntries(t *testing.T) {
	if wrong := readFromEachOp(t); wrong != "" {
		t.Error(wrong)
	}
}

func TestTheArchiveOutlastsARestartAndGrows(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		h := withViews(t, ring)
		h.awaitDurable()
		h.Abandon()
		h.restart(len(h.log))
		reached, wrong := h.chosen, h.reaches(1)
		succeed(t, h.checkpoint(10))
		h.extend(1, 2*h.cfg.RingBytes)
		h.extend(20, 5000)
		if wrong += h.reaches(reached); wrong != "" {
			t.Error(wrong)
		}
	})
}

// The disk has an entry that was replaced since, and the reader is told that its op is chosen.
func readBeforeTheDisk(t *testing.T) string {
	h := withViews(t, true)
	h.awaitDisk()
	h.writer.busy.Lock()
	after := h.chosen - 1
	h.enter(h.chosen, 3, 100, paxos.Continued)
	h.chosen += 3
	for len(h.Archive().Entries(1, after, h.chosen)) == 0 {
		time.Sleep(time.Millisecond)
	}
	for r := h.archive.readers[1]; len(r.asked) > 0; { // it has finished a pass
		time.Sleep(time.Millisecond)
	}
	h.writer.busy.Unlock()
	return h.reaches(after)
}

func TestTheArchiveWaitsForTheDisk(t *testing.T) {
	if wrong := readBeforeTheDisk(t); wrong != "" {
		t.Error(wrong)
	}
}

func TestAnArchiveWhoseReadHangsGivesUp(t *testing.T) {
	h := withViews(t, true)
	stuck := &reader{movedAt: time.Now().Add(time.Hour)} // it has no goroutine
	h.archive.readers[1] = stuck
	if h.Archive().Entries(1, 0, h.chosen); h.Archive().Oldest(1<<30) != 0 {
		t.Fatal("it gives up at once")
	}
	stuck.movedAt = time.Now().Add(-2 * patience)
	if h.Archive().Entries(1, 0, h.chosen); h.Archive().Oldest(1<<30) < h.chosen {
		t.Error("it still offers entries, so that the member gets no snapshot")
	}
}

func TestTheArchiveBeginsAfterADamage(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"removed": os.Remove,
		"emptied": func(path string) error { return os.Truncate(path, 0) },
		"changed": func(path string) error {
			b, _ := os.ReadFile(path)
			b[len(bytes.TrimRight(b, "\x00"))-1]++
			return os.WriteFile(path, b, 0o600)
		},
	} {
		h := withViews(t, true)
		h.extend(40, 5000)
		h.awaitDisk()
		succeed(t, damage(h.file(segmentPrefix, 5)))
		if reached, wrong := h.catchUp(0); wrong != "" || reached == h.chosen {
			t.Errorf("%s: it reaches op %d; %s", name, reached, wrong)
		}
		if wrong := h.reaches(h.chosen - 1); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

func TestWhereTheArchiveBegins(t *testing.T) {
	h := withViews(t, true)
	if got := h.Archive().Oldest(21_000); int(got) != len(h.log)-4 {
		t.Errorf("with room for four entries it begins after op %d of %d", got, len(h.log))
	}
	if got := h.Archive().Bytes(wire.Op(len(h.log) - 4)); got != 4*(entryHead+5000) {
		t.Errorf("four entries have %d bytes", got)
	}
	older := h.chosen
	succeed(t, h.checkpoint(10))
	h.extend(10, 5000)
	succeed(t, h.checkpoint(10))
	if got := h.Archive().Oldest(1 << 30); got < older || got >= h.chosen {
		t.Errorf("it begins after op %d, with checkpoints at %d and %d", got, older, h.chosen)
	}
	h.enter(wire.Op(len(h.log)), 0, 0, paxos.Replaced)
	if got := h.Archive().Oldest(1 << 30); int(got) != len(h.log) {
		t.Errorf("it begins after op %d, with a snapshot at %d", got, len(h.log))
	}
}

// readLongView asks for entries that a reader would have to hold all at once.
func readLongView(t *testing.T) string {
	h := newHost(t, false)
	h.cfg.SegmentBytes, h.cfg.RingBytes = 0, 0
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(10, 5000)
	h.awaitDurable()
	h.Abandon()
	h.restart(len(h.log))
	h.enter(h.chosen, 90, maxStaged/64, paxos.Continued)
	h.extend(10, 5000)
	h.awaitDisk()
	if oldest := h.Archive().Oldest(1 << 30); oldest > 1 {
		t.Fatalf("the archive begins after op %d before it is read", oldest)
	}
	if reached, wrong := h.catchUp(1); wrong != "" || reached > 10 {
		return fmt.Sprintf("it reaches op %d; %s", reached, wrong)
	}
	return h.reaches(h.chosen - 1)
}

func TestSlowTheArchiveBeginsAfterALongView(t *testing.T) {
	if wrong := readLongView(t); wrong != "" {
		t.Error(wrong)
	}
}
