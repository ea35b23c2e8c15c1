package journal

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/anodekv/anode/paxos"
)

// manifestStories return what is wrong. Each is named after the mutant that it catches.
var manifestStories = map[string]func(*testing.T) string{
	"lost-segment-unnoticed": func(t *testing.T) string {
		h := twoSegments(t)
		h.Abandon()
		path, _ := h.lastSegment()
		forget(t, path)
		return h.findDamage()
	},
	"cut-segment-unnoticed": func(t *testing.T) string {
		h := twoSegments(t)
		h.Abandon()
		h.cutLastBatch()
		return h.findDamage()
	},
	"growth-unlisted": func(t *testing.T) string {
		h := newHost(t, false, func(c *Config) { c.SegmentBytes = 4 * maxBatch })
		h.enter(0, 0, 0, paxos.Empty)
		h.extendSlowly(15, 100_000)
		h.Abandon()
		h.cutLastBatch()
		return h.findDamage()
	},
	"end-unlisted": func(t *testing.T) string {
		h := twoSegments(t)
		h.must(h.Close())
		path, b := h.lastSegment()
		clear(b[2*block:])
		h.must(os.WriteFile(path, b, 0o600))
		return h.findDamage()
	},
	"lost-manifest-unnoticed": func(t *testing.T) string {
		h := twoSegments(t)
		h.Abandon()
		path, _ := h.lastSegment()
		forget(t, path)
		forget(t, filepath.Join(h.cfg.Dir, manifestName))
		return h.findDamage()
	},
	"lost-checkpoint-unnoticed": func(t *testing.T) string {
		h := twoSegments(t)
		h.receiveSnapshot()
		h.must(h.checkpoint(100))
		h.extendSlowly(3, 100)
		h.Abandon()
		forget(t, numbered(h.cfg.Dir, checkpointPrefix, h.covered.Load()))
		return h.findDamage()
	},
	"first-segment-unlisted": func(t *testing.T) string {
		h := twoSegments(t)
		h.Abandon()
		h.unlist(1)
		path, _ := h.lastSegment()
		forget(t, path)
		return h.findDamage()
	},
	"outdated-manifest-counts": cutBeforeADowngrade,
}

func TestTheManifestShowsWhatIsLost(t *testing.T) {
	for name, story := range manifestStories {
		if wrong := story(t); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

// extendSlowly writes each entry in a batch of its own.
func (h *host) extendSlowly(n, size int) {
	h.t.Helper()
	for range n {
		h.extend(1, size)
		h.awaitDisk()
	}
}

// twoSegments returns a journal to which two processes have written.
func twoSegments(t *testing.T) *host {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.extendSlowly(5, 100)
	h.must(h.Close())
	h.restart(len(h.log))
	h.extendSlowly(5, 100)
	return h
}

// cutLastBatch cuts the newest segment in the last block that was written.
func (h *host) cutLastBatch() {
	h.t.Helper()
	path, _ := h.lastSegment()
	h.must(os.Truncate(path, h.writer.segments.offset-block))
}

// findDamage starts the journal twice, and returns what is wrong unless both starts find a damage.
func (h *host) findDamage() string {
	h.t.Helper()
	for start := range 2 {
		saved, _, err := h.open()
		h.must(err)
		h.Abandon()
		if saved == nil || saved.Complete || !saved.Damaged {
			return fmt.Sprintf("start %d finds no damage: %v", start, h.Incomplete())
		}
	}
	return ""
}

// unlist makes a segment look as if a version without manifests had written it.
func (h *host) unlist(number uint64) {
	h.t.Helper()
	path := numbered(h.cfg.Dir, segmentPrefix, number)
	b, err := os.ReadFile(path)
	h.must(err)
	for offset, previous := 0, uint32(0); offset < len(b); {
		header, err := parseHeader(b[offset:])
		if err != nil {
			break
		}
		header.Flags, header.Previous = header.Flags&^listed, previous
		previous = header.seal(b[offset:][:headerSize+int(header.Length)])
		offset += int(sizeOnDisk(int(header.Length)))
	}
	h.must(os.WriteFile(path, b, 0o600))
}

// unlistPosition makes the manifest say nothing about the last writes, as if their file had had
// room for them.
func (h *host) unlistPosition() {
	h.t.Helper()
	e, err := readManifest(h.cfg.Dir)
	h.must(err)
	b := make([]byte, block)
	e.Position = 0
	e.encode(b)
	h.must(os.WriteFile(filepath.Join(h.cfg.Dir, manifestName), b, 0o600))
}

// A version without manifests has found the newest segment cut, has recovered, and has written a
// shorter segment with that number.
func cutBeforeADowngrade(t *testing.T) string {
	h := twoSegments(t)
	h.Abandon()
	path := filepath.Join(h.cfg.Dir, manifestName)
	outdated, err := os.ReadFile(path)
	h.must(err)
	h.cutLastBatch()
	h.unlist(2)
	h.must(os.WriteFile(path, outdated, 0o600))
	if saved, _, why := h.look(); !saved.Complete {
		return why.Error()
	}
	return ""
}

// A journal of a version without manifests is complete, and is protected from then on.
func TestAJournalGetsItsFirstManifest(t *testing.T) {
	h := twoSegments(t)
	h.Abandon()
	h.unlist(1)
	h.unlist(2)
	forget(t, filepath.Join(h.cfg.Dir, manifestName))
	h.restart(len(h.log))
	h.extendSlowly(3, 100)
	h.Abandon()
	h.cutLastBatch()
	if wrong := h.findDamage(); wrong != "" {
		t.Fatal(wrong)
	}
}

// A batch whose file has room is one write.
func TestTheManifestAddsNoWriteToACommit(t *testing.T) {
	h, s := withFaults(t, false)
	var writes atomic.Int64
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		writes.Add(1)
		return f.file.write(offset, p)
	})
	h.extendSlowly(10, 100)
	if n := writes.Load(); n != 10 {
		t.Errorf("10 entries have taken %d writes", n)
	}
}

// While the manifest cannot be written, the entries in a new segment are not durable.
func TestEntriesWaitForTheManifest(t *testing.T) {
	h, s := withFaults(t, false)
	failed := make(chan struct{})
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		if _, err := parseHeader(p); err == nil || le.Uint64(p) == 0 { // a batch, or zeros
			return f.file.write(offset, p)
		}
		select {
		case failed <- struct{}{}:
		default:
		}
		return syscall.EIO
	})
	h.extend(1, 60_000)
	for range 3 {
		<-failed
	}
	if _, op := h.Durable(); op != 0 {
		t.Error("the entry is durable")
	}
	s.set(nil)
	h.awaitDurable()
	h.Abandon()
	if numbers, _ := list(h.cfg.Dir, segmentPrefix); numbers[len(numbers)-1] != 3 {
		t.Errorf("the failures have left the segments %v", numbers)
	}
	h.restart(len(h.log))
}

// Any files of a journal are cut or removed, after a stop or a kill. The next start finds all
// entries, or knows that it does not.
func TestSeedsCutAndRemoveFiles(t *testing.T) { cutAndRemoveFiles(t, 0, 30) }

func TestSlowSeedsCutAndRemoveFiles(t *testing.T) { cutAndRemoveFiles(t, 30, 300) }

func cutAndRemoveFiles(t *testing.T, from, to uint64) {
	for seed := from; seed < to; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 3))
			h := newHost(t, r.IntN(4) == 0, func(c *Config) { c.SegmentBytes = []int{64 << 10, 2 * maxBatch}[r.IntN(2)] })
			h.writeAnything(r)
			h.endSomehow(r)
			done := h.cutOrRemove(r)
			saved, state, err := h.open()
			h.must(err)
			switch {
			case saved == nil: // nothing is left, and the promise shows that
			case !saved.Complete && !saved.Damaged:
				t.Fatalf("%v: the damage is taken for a power loss: %v", done, h.Incomplete())
			case !saved.Complete:
			case int(saved.Base)+len(saved.Bodies) != len(h.log) || saved.View != h.view:
				t.Fatalf("%v: the log counts as complete with %d of %d entries", done, int(saved.Base)+len(saved.Bodies), len(h.log))
			case h.compare(saved, state) != "":
				t.Fatalf("%v: %s", done, h.compare(saved, state))
			}
		})
	}
}

// writeAnything writes entries, views, checkpoints and snapshots, with restarts in between.
func (h *host) writeAnything(r *rand.Rand) {
	h.enter(0, 0, 0, paxos.Empty)
	for range r.IntN(20) {
		switch r.IntN(12) {
		case 0:
			h.enter(h.chosen, r.IntN(4), r.IntN(6000), paxos.Continued)
		case 1:
			h.must(h.checkpoint(r.IntN(10_000)))
		case 2:
			h.receiveSnapshot()
			h.must(h.checkpoint(100))
		case 3:
			h.endSomehow(r)
			chosen := h.chosen
			h.restart(len(h.log))
			h.chosen = chosen
		case 4:
			h.extend(4, 200_000)
		default:
			h.extend(1+r.IntN(3), r.IntN(9000))
		}
		h.awaitDisk()
	}
}

// endSomehow stops or kills the process when its disk has everything.
func (h *host) endSomehow(r *rand.Rand) {
	h.awaitDisk()
	if r.IntN(2) == 0 {
		h.must(h.Close())
	}
	h.Abandon()
}

// cutOrRemove damages up to three files, and says how.
func (h *host) cutOrRemove(r *rand.Rand) (done []string) {
	files, err := os.ReadDir(h.cfg.Dir)
	h.must(err)
	newest, _ := h.lastSegment()
	for range 1 + r.IntN(3) {
		path := newest
		if f := files[r.IntN(len(files))]; f.Type().IsRegular() && r.IntN(3) > 0 {
			path = filepath.Join(h.cfg.Dir, f.Name())
		}
		info, err := os.Stat(path)
		switch {
		case errors.Is(err, os.ErrNotExist):
		case r.IntN(3) == 0:
			forget(h.t, path)
			done = append(done, "removed "+info.Name())
		default:
			size := r.Int64N(1 + min(info.Size(), []int64{4 * block, info.Size()}[r.IntN(2)]))
			h.must(os.Truncate(path, size))
			done = append(done, fmt.Sprintf("cut %s to %d", info.Name(), size))
		}
	}
	return done
}
