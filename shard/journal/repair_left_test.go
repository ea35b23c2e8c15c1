package journal

import (
	"errors"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/paxos"
)

// Writes make a truncated segment as long as it was.
func TestATruncatedSegmentIsFoundAfterMoreWrites(t *testing.T) {
	for _, size := range []int64{0, 3 * block} {
		h := newHost(t, false, func(c *Config) { c.LossWindow = time.Hour })
		write := func(n int) {
			for range n {
				h.extend(1, 100)
				h.awaitDisk()
			}
		}
		h.enter(0, 0, 0, paxos.Empty)
		write(5)
		if lost, err := h.repair(); lost != nil || err != nil {
			t.Fatalf("nothing has happened: %v, %v", lost, err)
		}
		succeed(t, os.Truncate(h.file(segmentPrefix, 0), size))
		write(12) // to the end of the file
		if lost, err := h.repair(); lost == nil || !strings.Contains(lost.Error(), "truncated") || err != nil {
			t.Fatalf("truncated to %d bytes: found %v, %v", size, lost, err)
		}
		h.needsRepair()
	}
}

// A segment that was replaced by its copy has all that a start needs.
func TestADamagedSegmentStaysUntilTheCheckpoint(t *testing.T) {
	for _, killed := range []bool{true, false} {
		h := filled(t, false)
		path := h.file(segmentPrefix, 0)
		succeed(t, losses["replaced segment"].do(h))
		_, err := h.repair()
		succeed(t, err)
		if killed {
			h.Abandon()
			h.restart(len(h.log))
			continue
		}
		h.needsRepair()
		if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s is still there: %v", path, err)
		}
	}
}

// A new backup succeeds after any repair, and can be restored from each of its checkpoints.
func TestABackupAfterARepair(t *testing.T) {
	for name, lose := range map[string]func(*host) error{
		"one segment": losses["older segment"].do,
		"all segments": func(h *host) (err error) {
			numbers, err := list(h.cfg.Dir, segmentPrefix)
			for _, n := range numbers {
				err = errors.Join(err, os.Remove(numbered(h.cfg.Dir, segmentPrefix, n)))
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := filled(t, false)
			old := h.file(checkpointPrefix, 0)
			content, err := os.ReadFile(old)
			succeed(t, errors.Join(err, lose(h)))
			_, err = h.repair()
			succeed(t, err)
			h.needsRepair()
			dir := h.backUp(t.TempDir())
			if why := h.replayBackup(dir, h.chosen); why != "" {
				t.Error(why)
			}
			if numbers, _ := list(dir, checkpointPrefix); len(numbers) != 1 {
				t.Errorf("checkpoints %v, and only the last has its stream", numbers)
			}
			// The process may end before it has removed the old checkpoint.
			succeed(t, os.WriteFile(old, content, 0o600))
			if why := h.replayBackup(h.backUp(t.TempDir()), h.chosen); why != "" {
				t.Error(why)
			}
		})
	}
}

// The first checkpoint of a journal leaves no gap in a running backup.
func TestABackupKeepsTheStreamBeforeTheFirstCheckpoint(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.awaitDurable()
	b := NewBackup(h.cfg.Dir, t.TempDir(), h.cfg.Owner.Bootstrap)
	succeed(t, b.Update())
	h.extend(6, 40_000)
	succeed(t, h.checkpoint(10))
	succeed(t, b.Update())
	from, err := OpenHistory(b.Dir())
	succeed(t, err)
	succeed(t, from.Replay(0, &machine{}, func() bool { return false }))
}
