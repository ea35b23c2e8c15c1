package journal

import (
	"errors"
	"fmt"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/ir"
)

// pinnedNumber identifies the memory of the kernel in these tests.
const pinnedNumber = 7

// store lets the kernel acknowledge n entries and record a proposal. They are not in the ring, and
// stay until lose is called.
func (h *host) store(n, size int) (lose func()) {
	stored, there := h.entries(wire.Op(len(h.log)), n, size), true
	for _, e := range stored {
		h.log = append(h.log, e.Body)
	}
	pinned := func(number uint64, view wire.View, last wire.Op) (*paxos.JournalRecords, error) {
		if number != pinnedNumber || view != h.view || !there {
			return nil, fmt.Errorf("there are no entries of view %d with number %d", view, number)
		}
		r := &paxos.JournalRecords{Chosen: h.chosen, Proposals: []ir.Proposal{proposal(1)}}
		for _, e := range stored {
			if e.Op > last {
				r.Entries = append(r.Entries, e)
			}
		}
		return r, nil
	}
	h.cfg.Pinned, h.Journal.cfg.Pinned = pinned, pinned
	return func() { there = false }
}

// A process is killed when the kernel has acknowledged entries and recorded proposals that are not
// in the ring. The next ones are killed while they move these to disk, after each write.
func TestEntriesOfTheKernelAreFound(t *testing.T) {
	for _, staged := range []int{6, 100_000} { // less than a batch, and more
		if why := findPinned(t, staged); why != "" {
			t.Fatalf("%d bytes are staged: %s", staged, why)
		}
	}
}

func findPinned(t *testing.T, staged int) string {
	h, s := withFaults(t, true)
	h.extend(9, 1000)
	h.SetPinned(pinnedNumber)
	h.extend(9, 1000)
	// An enter record that is incomplete does not count, and the entries of the kernel follow.
	// It stays in the ring. Otherwise a killed start can leave less on disk than the ring expects,
	// as an old copy of the disk has. The state then counts as incomplete.
	s.set(func(*faultyFile, []byte, int64) error { return syscall.EIO })
	h.ring.end.Store(h.ring.putEntry(h.ring.end.Load(), stagedRecord, &paxos.Entry{Op: 3, Body: make([]byte, staged)}, 0))
	lose := h.store(200, 1000)
	h.Abandon()
	kills := 0
	for ; ; kills++ {
		left := kills
		s.set(func(f *faultyFile, p []byte, offset int64) error {
			if left--; left < 0 {
				return syscall.EIO
			}
			return f.file.write(offset, p)
		})
		if _, _, err := h.open(); err == nil {
			break
		} else if !errors.Is(err, syscall.EIO) {
			t.Fatal(err)
		}
	}
	if kills < 2 {
		t.Errorf("only %d writes failed", kills)
	}
	s.set(nil)
	lose()
	h.Abandon()
	saved, state, err := h.open()
	if err != nil || saved == nil || !saved.Complete {
		return fmt.Sprintf("%+v, %v, %v", saved, err, h.Incomplete())
	}
	if wrong := h.compare(saved, state); wrong != "" {
		return wrong
	}
	if last := int(saved.Base) + len(saved.Bodies); last != len(h.log) {
		return fmt.Sprintf("the log ends at op %d, and op %d was acknowledged", last, len(h.log))
	}
	if got := proposals(saved); got != "[command 1]" {
		return "the recorded proposals are " + got
	}
	return ""
}

func TestLostEntriesOfTheKernelAreMissed(t *testing.T) {
	h := newHost(t, true)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	h.SetPinned(pinnedNumber)
	h.store(1, 100)()
	h.Abandon()
	if saved, _, err := h.open(); err != nil || saved == nil || saved.Complete || !errors.Is(h.Incomplete(), errNotPinned) {
		t.Errorf("without the memory of the kernel: %+v, %v, %v", saved, err, h.Incomplete())
	}
}

// A replica ends in order. What the kernel has acknowledged in the meantime is on disk.
func TestEntriesOfTheKernelAreTakenAtTheEnd(t *testing.T) {
	h := newHost(t, true)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	h.SetPinned(pinnedNumber)
	lose := h.store(5, 100)
	if err := h.TakePinned(); err != nil {
		t.Fatal(err)
	}
	lose()
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	h.restart(14)
	lose = h.store(1, 100)
	h.SetPinned(pinnedNumber)
	lose()
	if h.TakePinned() == nil {
		t.Error("lost entries were not missed")
	}
}
