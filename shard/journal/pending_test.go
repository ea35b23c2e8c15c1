package journal

import (
	"fmt"
	"os"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// A process ends before the snapshot that has replaced its state is in a checkpoint. The next one
// continues with the state before the snapshot, and its records count.
func TestAPendingSnapshotCountsForNothing(t *testing.T) {
	if wrong := endPending(t); wrong != "" {
		t.Error(wrong)
	}
}

func endPending(t *testing.T) (wrong string) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	for range 3 {
		h.awaitDurable()
		view, log, chosen := h.view, h.log, h.chosen
		h.receiveSnapshot()
		h.beginCheckpoint(100) // is never complete
		h.extend(20, 10_000)   // fills several segments
		h.awaitDisk()
		_, saved := h.Positions()
		h.Abandon()
		if saved != 0 {
			return "records count as saved that the next start does not find"
		}
		h.view, h.log, h.chosen = view, log, chosen
		for range 2 {
			if wrong := h.find(len(log)); wrong != "" {
				return wrong
			}
			h.extend(5, 100)
			h.awaitDurable()
			h.Abandon()
			log = h.log
		}
		if wrong := h.find(len(log)); wrong != "" {
			return wrong
		}
	}
	return ""
}

// What a replica acknowledged after a snapshot was in a checkpoint, and that file is damaged.
func TestADamagedCheckpointOfASnapshotIsALoss(t *testing.T) {
	if wrong := damageSnapshot(t); wrong != "" {
		t.Error(wrong)
	}
}

func damageSnapshot(t *testing.T) (wrong string) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	if err := h.checkpoint(100); err != nil {
		t.Fatal(err)
	}
	h.receiveSnapshot()
	if err := h.checkpoint(100); err != nil {
		t.Fatal(err)
	}
	h.extend(9, 100)
	h.awaitDurable()
	h.Abandon()
	numbers, err := list(h.cfg.Dir, checkpointPrefix)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(numbered(h.cfg.Dir, checkpointPrefix, numbers[1]), 100); err != nil {
		t.Fatal(err)
	}
	for start := range 3 {
		saved, _, err := h.open()
		if err != nil {
			t.Fatal(err)
		}
		h.Abandon()
		if saved == nil || saved.Complete || !saved.Damaged || saved.Chosen != 6 {
			return fmt.Sprintf("start %d: %+v", start, saved)
		}
	}
	return ""
}

// receiveSnapshot replaces the state by a snapshot, in the next view.
func (h *host) receiveSnapshot() {
	h.t.Helper()
	h.log = h.log[:len(h.log):len(h.log)]
	for range 10 {
		h.log = append(h.log, h.entries(wire.Op(len(h.log)), 1, 100)[0].Body)
	}
	h.chosen = wire.Op(len(h.log))
	h.enter(h.chosen, 3, 100, paxos.Pending)
}

// find opens the journal, and returns what is wrong if the log does not end at an op.
func (h *host) find(last int) string {
	h.t.Helper()
	saved, state, err := h.open()
	switch {
	case err != nil:
		h.t.Fatal(err)
	case saved == nil || !saved.Complete || saved.View != h.view || int(saved.Base)+len(saved.Bodies) != last:
		return fmt.Sprintf("found %+v in place of the log of view %d up to op %d: %v", saved, h.view, last, h.Incomplete())
	}
	return h.compare(saved, state)
}
