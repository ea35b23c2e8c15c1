package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// backUp copies the journal into a directory, and returns where it is there.
func (h *host) backUp(into string) string {
	h.t.Helper()
	b := NewBackup(h.cfg.Dir, into, h.cfg.Owner.Bootstrap)
	if err := b.Update(); err != nil {
		h.t.Error(err)
	}
	return b.Dir()
}

// replayBackup returns what is wrong with a backup that was made when the log was chosen up to an
// op. It can have more.
func (h *host) replayBackup(dir string, atLeast wire.Op) string {
	h.t.Helper()
	from, err := OpenHistory(dir)
	if err != nil {
		return err.Error()
	}
	newest := uint64(0)
	if n := len(from.Checkpoints); n > 0 {
		newest = from.Checkpoints[n-1]
	}
	state := &machine{}
	if err := from.Replay(newest, state, func() bool { return false }); err != nil {
		return err.Error()
	}
	if state.Op < atLeast {
		return fmt.Sprintf("the backup ends at op %d, and op %d was chosen", state.Op, atLeast)
	}
	if *state != *h.stateAt(state.Op) {
		return fmt.Sprintf("the state in the backup is not that after op %d", state.Op)
	}
	return ""
}

// overwriteBackup fills the journal several times after a backup, and returns what is wrong with
// the backup then.
//
// Of its free files the journal reuses some and removes the others, depending on how many become
// free at once. So each write has the same entries in every run, and checkpoints follow closely.
func overwriteBackup(t testing.TB) string {
	h := newHost(t, false)
	fillSegment := func() {
		for range 3 {
			h.extend(1, 18_000)
			h.awaitDurable()
		}
	}
	h.enter(0, 0, 0, paxos.Empty)
	h.awaitDurable()
	for range 4 {
		fillSegment()
	}
	dir, chosen := h.backUp(t.TempDir()), h.chosen
	for range 6 {
		if err := h.checkpoint(10); err != nil {
			t.Fatal(err)
		}
		fillSegment()
	}
	return h.replayBackup(dir, chosen)
}

// The journal does not write into files that a backup has linked.
func TestALinkedSegmentIsNotReused(t *testing.T) {
	if why := overwriteBackup(t); why != "" {
		t.Fatal(why)
	}
}

// Backups are made while the journal reuses its files as fast as it can. Each has a checkpoint and
// everything behind it, whether its files are linked or copied.
func TestBackupsOfABusyJournal(t *testing.T) {
	memory, err := os.MkdirTemp("/dev/shm", "anode-test-")
	if errors.Is(err, fs.ErrNotExist) {
		t.Skip("a second file system is needed:", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(memory) })
	for name, into := range map[string]string{"linked": t.TempDir(), "copied": memory} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, false)
			h.enter(0, 0, 0, paxos.Empty)
			h.extend(10, 5000)
			h.awaitDurable()
			type made struct {
				dir    string
				chosen wire.Op
			}
			var all []made
			for i := range 20 {
				chosen := h.chosen
				var wg sync.WaitGroup
				var dir string
				wg.Go(func() { dir = h.backUp(filepath.Join(into, fmt.Sprint(i/4))) }) // some continue an earlier one
				for range 3 {
					h.extend(20, 5000)
					if err := h.checkpoint(10); err != nil {
						t.Error(err)
					}
				}
				h.awaitDurable()
				wg.Wait()
				all = append(all, made{dir, chosen})
			}
			for i, b := range all {
				if why := h.replayBackup(b.dir, b.chosen); why != "" {
					t.Errorf("backup %d: %s", i, why)
				}
			}
		})
	}
}

// The journal drops a checkpoint before the first update has added it. The backup begins with a
// later one then, and has no gap.
func TestAFirstUpdateThatIsOvertaken(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	advance := func() {
		h.extend(20, 5000)
		succeed(t, h.checkpoint(10))
		h.awaitDurable()
	}
	advance()
	b, done := NewBackup(h.cfg.Dir, t.TempDir(), h.cfg.Owner.Bootstrap), make(chan error, 1)
	defer b.Close()
	b.copying.Lock()
	go func() { done <- b.Update() }()
	for stacks := make([]byte, 1<<20); len(done) == 0 && !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("addCheckpoints")); {
		time.Sleep(time.Millisecond)
	}
	for range 6 {
		advance()
	}
	b.copying.Unlock()
	succeed(t, <-done)
	if why := h.replayBackup(b.Dir(), h.chosen); why != "" {
		t.Error(why)
	}
}

// A backup can be read while old parts of it are dropped.
func TestABackupIsReadWhileItChanges(t *testing.T) {
	h, into := newHost(t, false), t.TempDir()
	h.enter(0, 0, 0, paxos.Empty)
	var dir string
	for range 30 {
		h.extend(40, 5000)
		if err := h.checkpoint(10); err != nil {
			t.Fatal(err)
		}
		dir = h.backUp(into)
	}
	from, err := OpenHistory(dir)
	if err != nil {
		t.Fatal(err)
	}
	var dropping sync.WaitGroup
	dropping.Go(func() {
		for _, n := range from.Checkpoints {
			if again, err := OpenHistory(dir); err != nil {
				t.Error(err)
			} else if err := again.Drop(n); err != nil {
				t.Error(err)
			}
		}
	})
	defer dropping.Wait()
	for range 200 {
		if _, err := OpenHistory(dir); err != nil {
			t.Fatal(err)
		}
	}
}

// A reader needs no pause between drops. A link to nowhere is a segment that vanishes after every
// listing of the directory.
func TestABackupIsReadWithoutAVanishedSegment(t *testing.T) {
	h, into := newHost(t, false), t.TempDir()
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(200, 5000)
	dir := h.backUp(into)
	numbers, err := list(dir, segmentPrefix)
	if err != nil || len(numbers) < 2 {
		t.Fatalf("segments %v: %v", numbers, err)
	}
	oldest := numbered(dir, segmentPrefix, numbers[0])
	if err := errors.Join(os.Remove(oldest), os.Symlink("nowhere", oldest)); err != nil {
		t.Fatal(err)
	}
	rest, err := OpenHistory(dir)
	if err != nil {
		t.Fatal(err)
	}
	if got := len(rest.disk.segments); rest.Whole() || got != len(numbers)-1 {
		t.Errorf("%d of %d segments; whole: %v", got, len(numbers), rest.Whole())
	}
}

// What only old checkpoints need can be dropped, and the rest stays usable.
func TestOldPartsOfABackupAreDropped(t *testing.T) {
	h, into := newHost(t, false), t.TempDir()
	h.enter(0, 0, 0, paxos.Empty)
	var dir string
	for range 5 {
		h.extend(40, 5000)
		if err := h.checkpoint(10); err != nil {
			t.Fatal(err)
		}
		dir = h.backUp(into)
	}
	files := func() int {
		all, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		return len(all)
	}
	before := files()
	from, err := OpenHistory(dir)
	if err != nil || len(from.Checkpoints) != 5 {
		t.Fatalf("%+v, %v", from, err)
	}
	if err := from.Drop(from.Checkpoints[3]); err != nil {
		t.Fatal(err)
	}
	after := files()
	if after > before/2 {
		t.Errorf("%d of %d files are left", after, before)
	}
	if h.backUp(into); files() != after {
		t.Error("the next backup adds the old parts again")
	}
	if why := h.replayBackup(dir, h.chosen-3); why != "" {
		t.Error(why)
	}
}

func TestBackupsRefuse(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(60, 5000)
	h.awaitDurable()
	if err := NewBackup(t.TempDir(), t.TempDir(), 2).Update(); !errors.Is(err, ErrNone) {
		t.Errorf("an empty directory: %v", err)
	}
	if err := NewBackup(h.cfg.Dir, t.TempDir(), 3).Update(); !errors.Is(err, ErrForeign) {
		t.Errorf("another cluster: %v", err)
	}
	dir := h.backUp(t.TempDir())
	segments, err := list(dir, segmentPrefix)
	if err != nil || len(segments) < 3 {
		t.Fatalf("%v, %v", segments, err)
	}
	forget(t, numbered(dir, segmentPrefix, segments[1]))
	if why := h.replayBackup(dir, 0); !strings.Contains(why, "are missing or damaged") {
		t.Errorf("without a segment: %q", why)
	}
}
