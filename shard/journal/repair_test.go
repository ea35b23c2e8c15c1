package journal

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// repair does what the owner of a journal does regularly. The test is the replica's goroutine.
func (h *host) repair() (lost, err error) {
	lostRing, ringErr := h.RepairRing(func(fn func()) { fn() })
	lost, err = h.RepairFiles(true)
	return errors.Join(lostRing, lost), errors.Join(ringErr, err)
}

// filled returns a replica with a checkpoint, and several segments behind it.
func filled(t *testing.T, ring bool) *host {
	h := newHost(t, ring, func(c *Config) { c.LossWindow = time.Hour })
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(10, 100)
	succeed(t, h.checkpoint(1000))
	for range 5 {
		h.extend(1, 40_000)
		h.awaitDisk()
	}
	h.awaitDurable()
	if lost, err := h.repair(); lost != nil || err != nil {
		t.Fatalf("nothing has happened: %v, %v", lost, err)
	}
	return h
}

// file returns the newest file with a prefix, or an older one.
func (h *host) file(prefix string, older int) string {
	numbers, _ := list(h.cfg.Dir, prefix)
	return numbered(h.cfg.Dir, prefix, numbers[len(numbers)-1-older])
}

var losses = map[string]struct {
	do   func(h *host) error
	says string
}{
	"directory": {func(h *host) error { return os.RemoveAll(h.cfg.Dir) }, "journal was removed"},
	"emptied": {func(h *host) error {
		return errors.Join(os.RemoveAll(h.cfg.Dir), os.Mkdir(h.cfg.Dir, 0o700))
	}, "journal was removed"},
	"newest segment": {func(h *host) error { return os.Remove(h.file(segmentPrefix, 0)) }, "was removed"},
	"older segment":  {func(h *host) error { return os.Remove(h.file(segmentPrefix, 2)) }, "was removed"},
	"truncated segment": {func(h *host) error { return os.Truncate(h.file(segmentPrefix, 0), block) },
		"was truncated"},
	"replaced segment": {func(h *host) error {
		path := h.file(segmentPrefix, 0)
		data, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(path+"~", data, 0o600), os.Rename(path+"~", path))
	}, "was replaced"},
	"checkpoint": {func(h *host) error { return os.Remove(h.file(checkpointPrefix, 0)) }, "checkpoint-"},
}

// After a loss nothing is durable until a checkpoint has replaced the files. Then a restart finds
// everything.
func TestLostFilesAreWrittenAgain(t *testing.T) {
	for name, loss := range losses {
		t.Run(name, func(t *testing.T) {
			modes(t, func(t *testing.T, ring bool) {
				t.Parallel()
				h := filled(t, ring)
				succeed(t, loss.do(h))
				if lost, err := h.repair(); lost == nil || !strings.Contains(lost.Error(), loss.says) || err != nil {
					t.Fatalf("found %v, %v", lost, err)
				}
				h.needsRepair()
			})
		})
	}
}

// needsRepair checks that nothing counts before a checkpoint, and all after it.
func (h *host) needsRepair() {
	h.t.Helper()
	before := wire.Op(len(h.log))
	h.extend(3, 100)
	h.awaitDisk()
	if _, op := h.Durable(); op > before || !h.Lags() || h.Complete() || !h.CheckpointDue(1<<40) {
		h.t.Fatalf("op %d is durable, after a loss at op %d; lags: %v", op, before, h.Lags())
	}
	if err := h.checkpoint(1000); err != nil {
		h.t.Fatal(err)
	}
	h.extend(3, 40_000)
	h.awaitDurable()
	if lost, err := h.repair(); lost != nil || err != nil || !h.Repaired() || h.Lags() {
		h.t.Fatalf("after the checkpoint: %v, %v", lost, err)
	}
	h.Abandon()
	h.restart(len(h.log))
}

// A process that ends during a repair must not take what is left for its complete state.
func TestAnUnfinishedRepairIsIncomplete(t *testing.T) {
	for _, name := range []string{"directory", "newest segment", "older segment"} {
		modes(t, func(t *testing.T, ring bool) {
			h := filled(t, ring)
			succeed(t, losses[name].do(h))
			_, err := h.repair()
			succeed(t, errors.Join(err, h.Close()))
			if saved, _, err := h.open(); err != nil || saved == nil || saved.Complete {
				t.Errorf("%s: %+v, %v", name, saved, err)
			}
		})
	}
}

func TestAJournalFollowsItsDirectory(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		h := filled(t, ring)
		away := h.cfg.Dir + "-away"
		succeed(t, errors.Join(os.Rename(h.cfg.Dir, away), os.Mkdir(h.cfg.Dir, 0o700)))
		if lost, err := h.repair(); lost != nil || !errors.As(err, new(opendir.MovedError)) {
			t.Fatalf("found %v, %v", lost, err)
		}
		h.extend(4, 40_000)
		succeed(t, h.checkpoint(1000))
		h.awaitDurable()
		h.Abandon()
		succeed(t, errors.Join(os.Remove(h.cfg.Dir), os.Rename(away, h.cfg.Dir))) // it is still empty
		h.restart(len(h.log))
	})
}

// Another directory in the journal's place may be somebody's only copy.
func TestOtherFilesAreNotOverwritten(t *testing.T) {
	h := filled(t, false)
	other := filepath.Join(h.cfg.Dir, "log-0000000000000001")
	succeed(t, errors.Join(losses["emptied"].do(h), os.WriteFile(other, nil, 0o600)))
	if lost, err := h.repair(); lost == nil || err == nil || h.Repaired() || h.CheckpointDue(0) {
		t.Fatalf("found %v, %v", lost, err)
	}
	succeed(t, os.Remove(other))
	_, err := h.repair()
	succeed(t, err)
	h.needsRepair()
}

// What is only in a ring that was removed is in the new one.
func TestARemovedRingIsReplaced(t *testing.T) {
	for _, link := range []bool{false, true} {
		h := newHost(t, true, func(c *Config) { c.Delay = time.Hour })
		h.enter(0, 0, 0, paxos.Empty)
		h.extend(10, 100)
		path := h.cfg.Ring
		if link {
			path = filepath.Join(h.cfg.Dir, ringLink)
		}
		succeed(t, os.Remove(path))
		if lost, err := h.repair(); lost == nil || !strings.Contains(lost.Error(), path) || err != nil {
			t.Fatalf("found %v, %v", lost, err)
		}
		h.extend(10, 100)
		h.Abandon()
		h.restart(20)
	}
}

// An access to a truncated ring is a fault, in the replica or in the writer.
func TestATruncatedRingIsReplaced(t *testing.T) {
	for name, sizes := range map[string][]int64{
		"empty": {0}, "first block": {block}, "extended again": {0, block + 256<<10},
	} {
		for _, idle := range []bool{true, false} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				h := filled(t, true)
				if !idle {
					h.extend(1, 100)
				}
				for _, size := range sizes {
					succeed(t, os.Truncate(h.cfg.Ring, size))
				}
				if !idle {
					h.SetPinned(0)
					records := &paxos.JournalRecords{Entries: h.entries(wire.Op(len(h.log)), 1, 100)}
					if err := h.Append(records); !errors.Is(err, ErrFull) {
						t.Fatalf("appended to a truncated ring: %v", err)
					}
					h.Durable()
				}
				if lost, err := h.repair(); lost == nil || !strings.Contains(lost.Error(), "truncated") || err != nil {
					t.Fatalf("found %v, %v", lost, err)
				}
				h.needsRepair()
			})
		}
	}
}

// Records that were only in a truncated ring are missing, however the process ends.
func TestATruncatedRingLeavesAnIncompleteState(t *testing.T) {
	for name, end := range map[string]func(*host){
		"killed":            func(h *host) { h.Abandon() },
		"closed":            func(h *host) { _ = h.Close() },
		"during the repair": func(h *host) { _, _ = h.repair(); _ = h.Close() },
	} {
		h := newHost(t, true, func(c *Config) { c.Delay = time.Hour })
		h.enter(0, 0, 0, paxos.Empty)
		h.extend(100, 1000)
		succeed(t, os.Truncate(h.cfg.Ring, 10*block))
		end(h)
		if saved, _, err := h.open(); err != nil || saved == nil || saved.Complete {
			t.Errorf("%s: %v, complete", name, err)
		}
	}
}

// Files come and go while the journal works. None of that is a loss.
func TestReusedFilesAreNotLost(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	var checker sync.WaitGroup
	stop := make(chan struct{})
	checker.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Microsecond):
			}
			if lost, err := h.RepairFiles(true); lost != nil || err != nil {
				t.Errorf("found %v, %v", lost, err)
			}
		}
	})
	for range 10 {
		h.extend(4, 30_000)
		succeed(t, h.checkpoint(1000))
	}
	close(stop)
	checker.Wait()
}

// A node that starts looks for abandoned rings, while other nodes make theirs.
func TestARingIsLockedBeforeOthersCanLockIt(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ring")
	var cleaner sync.WaitGroup
	stop := make(chan struct{})
	cleaner.Go(func() {
		for {
			select {
			case <-stop:
				return
			default:
				removeAbandoned(path + unfinished)
			}
		}
	})
	defer cleaner.Wait()
	defer close(stop)
	for range 200 {
		r, err := newRing(path, filepath.Dir(path), 64<<10, 1, 0)
		succeed(t, err)
		r.unmap()
	}
}
