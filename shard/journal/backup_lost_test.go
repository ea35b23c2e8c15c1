package journal

import (
	"os"
	"strings"
	"testing"
)

// A backup that goes on copies a segment again from its beginning if the copy was removed.
func TestARemovedCopyIsMadeAgain(t *testing.T) {
	into, err := os.MkdirTemp("/dev/shm", "anode-test-")
	if err != nil {
		t.Skip("a second file system is needed:", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(into) })
	h := filled(t, false)
	b := NewBackup(h.cfg.Dir, into, h.cfg.Owner.Bootstrap)
	succeed(t, b.Update())
	numbers, _ := list(b.Dir(), segmentPrefix)
	succeed(t, os.Remove(numbered(b.Dir(), segmentPrefix, numbers[1])))
	succeed(t, b.Update())
	if why := h.replayBackup(b.Dir(), h.chosen); why != "" {
		t.Error(why)
	}
}

// A backup gets over the gap that lost files leave in the journal.
func TestABackupContinuesAfterARepair(t *testing.T) {
	h := filled(t, false)
	b := NewBackup(h.cfg.Dir, t.TempDir(), h.cfg.Owner.Bootstrap)
	succeed(t, b.Update())
	h.extend(3, 40_000)
	h.awaitDurable()
	succeed(t, os.RemoveAll(h.cfg.Dir))
	_, err := h.repair()
	succeed(t, err)
	h.needsRepair()
	if err := b.Update(); err == nil || !strings.Contains(err.Error(), "has a gap") {
		t.Errorf("the gap is not reported: %v", err)
	}
	succeed(t, b.Update())
	if why := h.replayBackup(b.Dir(), h.chosen); why != "" {
		t.Error(why)
	}
}
