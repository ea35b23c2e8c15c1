package journal

import (
	"os"
	"testing"
	"unsafe"

	"github.com/anodekv/anode/paxos"
)

// The size of a ring follows the memory of its node, so the next process may choose another one.
func TestARingOpensAtItsOldSize(t *testing.T) {
	h := newHost(t, true)
	h.enter(0, 0, 0, paxos.Empty)
	h.awaitDurable()
	h.Abandon()
	old, err := readRing(h.cfg.Ring, h.cfg.RingBytes)
	if err != nil {
		t.Fatal(err)
	}
	// These entries are only in the ring, and are more than the next one holds.
	h.cfg.RingBytes /= 8
	entries := h.entries(0, 4, h.cfg.RingBytes)
	for _, e := range entries {
		h.log = append(h.log, e.Body)
	}
	old.end.Store(old.put(old.end.Load(), &paxos.JournalRecords{Entries: entries}))
	file := unsafe.Slice((*byte)(unsafe.Pointer(old.window)), block+len(old.data))
	if err := os.WriteFile(h.cfg.Ring, file, 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		h.restart(4)
		h.Abandon()
	}
}
