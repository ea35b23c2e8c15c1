package journal

import (
	"bytes"
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// A process is killed at many points. With a shared ring, everything is found that was appended.
// Without one, everything that was durable.
func TestKilledProcesses(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		r := rand.New(rand.NewPCG(1, 2))
		h := newHost(t, ring)
		h.enter(0, 0, 0, paxos.Empty)
		h.awaitDurable()
		kills := 60
		if testing.Short() {
			kills = 15
		}
		for range kills {
			for range r.IntN(30) {
				switch r.IntN(15) {
				case 0:
					h.enter(h.chosen, r.IntN(5), r.IntN(3000), paxos.Continued)
				case 1:
					if err := h.checkpoint(r.IntN(100_000)); err != nil {
						t.Fatal(err)
					}
				case 2:
					time.Sleep(time.Duration(r.IntN(3000)) * time.Microsecond)
				default:
					h.extend(1, r.IntN(10_000))
				}
			}
			if !ring {
				h.awaitDurable()
			}
			durable := len(h.log)
			if !ring {
				h.extend(r.IntN(5), 100) // may be lost
			}
			h.Abandon()
			h.restart(durable)
		}
	})
}

// The ring is lost with the host's memory. Then the state is incomplete, unless the last process
// ended in order.
func TestLostRings(t *testing.T) {
	h := newHost(t, true)
	h.Abandon()
	forget(t, h.cfg.Ring)
	if saved, _, err := h.open(); err != nil || saved == nil || saved.Complete {
		t.Errorf("a journal that may have begun in the ring: %+v, %v", saved, err)
	}
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	h.awaitDisk()
	h.Abandon()
	old, err := os.ReadFile(h.cfg.Ring)
	if err != nil {
		t.Fatal(err)
	}
	h.restart(9)
	h.extend(9, 100)
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(h.cfg.Ring); err == nil {
		t.Error("the ring is there after an orderly end")
	}
	h.restart(18)
	h.extend(9, 100)
	h.awaitDisk()
	h.Abandon()
	for _, c := range []struct {
		ring []byte
		says string
	}{{nil, "host was restarted"}, {old, "belongs to another"}, {old[:100], "too short"}, {make([]byte, len(old)), "damaged"}} {
		forget(t, h.cfg.Ring)
		if c.ring != nil {
			if err := os.WriteFile(h.cfg.Ring, c.ring, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		saved, state, why := h.look()
		if saved == nil || saved.Complete || saved.Damaged || why == nil ||
			!strings.Contains(why.Error(), c.says) {
			t.Errorf("%s: %+v, %v", c.says, saved, why)
		} else if wrong := h.compare(saved, state); wrong != "" {
			t.Errorf("%s: %s", c.says, wrong)
		}
		if c.ring == nil {
			if err := os.WriteFile(h.cfg.Ring, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// A process finds the ring of one that ran in the other mode, or with another path.
func TestTheModeChanges(t *testing.T) {
	h := newHost(t, true)
	first, second := h.cfg.Ring, h.cfg.Ring+"2"
	h.enter(0, 0, 0, paxos.Empty)
	for i, ring := range []string{"", "", first, second, first, ""} {
		h.extend(10, 30_000)
		h.awaitDurable()
		h.Abandon()
		before := h.cfg.Ring
		h.cfg.Ring = ring
		h.restart(len(h.log))
		if _, err := os.Stat(before); before != "" && before != ring && err == nil {
			t.Errorf("restart %d left the ring %s", i, before)
		}
	}
}

// The replicas of a shard write their first checkpoints after different growth, and the next ones
// after the same.
func TestTheFirstCheckpointComesLater(t *testing.T) {
	h := newHost(t, false, func(c *Config) { c.CheckpointOffset = 0.5 })
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	h.awaitDurable()
	due := func(grown int64) bool {
		h.writer.mu.Lock()
		h.writer.stats.SinceCheckpoint = grown
		h.writer.mu.Unlock()
		return h.CheckpointDue(0)
	}
	if due(minJournal*3/2) || !due(minJournal*3/2+1) {
		t.Error("the first checkpoint is not due after one and a half times the growth")
	}
	if err := h.checkpoint(100); err != nil {
		t.Fatal(err)
	}
	if due(minJournal) || !due(minJournal+1) {
		t.Error("the second checkpoint is not due after the usual growth")
	}
}

// After a snapshot, nothing is claimed before there is a checkpoint.
func TestASnapshotNeedsACheckpoint(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		begins := paxos.Pending
		if ring {
			begins = paxos.Replaced
		}
		var wrote atomic.Int64
		h := newHost(t, ring, func(c *Config) { c.Wrote = func() { wrote.Add(1) } })
		h.enter(0, 0, 0, paxos.Empty)
		h.extend(9, 100)
		h.awaitDurable()
		view, op := h.Durable()
		for op := wire.Op(9); op < 20; op++ { // the snapshot has these
			h.log = append(h.log, h.entries(op, 1, 100)[0].Body)
		}
		h.chosen = 20
		h.enter(20, 1, 100, begins)
		h.extend(3, 100)
		h.awaitDisk()
		if v, o := h.Durable(); v != view || o != op {
			t.Errorf("view %d and op %d are durable without their snapshot", v, o)
		}
		if !h.CheckpointDue(1 << 40) {
			t.Error("no checkpoint is due")
		}
		if saved, _, _ := h.look(); saved == nil || saved.Complete == ring || saved.View != view {
			t.Errorf("without the snapshot: %+v", saved)
		}
		write := h.beginCheckpoint(1000)
		h.awaitDisk()
		time.Sleep(10 * time.Millisecond)
		before := wrote.Load()
		if err := write(); err != nil {
			t.Fatal(err)
		}
		if wrote.Load() == before {
			t.Error("Wrote was not called when more was durable")
		}
		if h.CheckpointDue(1 << 40) {
			t.Error("another checkpoint is due")
		}
		h.awaitDurable()
		h.extend(3, 100)
		h.awaitDurable()
		h.Abandon()
		h.restart(len(h.log))
	})
}

func TestADamagedCheckpointIsReplacedByTheOneBefore(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	for range 4 {
		h.extend(30, 3000)
		if err := h.checkpoint(maxBatch + 12345); err != nil {
			t.Fatal(err)
		}
	}
	h.extend(5, 100)
	h.awaitDurable()
	h.Abandon()
	h.restart(len(h.log))
	if got := h.Stats().Checkpoint; got.Op != 117 || got.Bytes < maxBatch || time.Since(got.Time) > time.Hour {
		t.Errorf("the last checkpoint: %+v", got)
	}
	h.Abandon()
	numbers, err := list(h.cfg.Dir, checkpointPrefix)
	if err != nil || len(numbers) != 2 {
		t.Fatalf("checkpoints %v, %v", numbers, err)
	}
	path := numbered(h.cfg.Dir, checkpointPrefix, numbers[1])
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[maxBatch+100] ^= 1
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	h.restart(len(h.log))
	if got := h.Stats().Checkpoint; got.Op != 87 {
		t.Errorf("loaded the checkpoint %+v", got)
	}
	h.Abandon()
	// Without any checkpoint, the beginning is missing.
	forget(t, numbered(h.cfg.Dir, checkpointPrefix, numbers[0]))
	h.must(os.RemoveAll(numbered(h.cfg.Dir, segmentPrefix, 1))) // it may still wait for its reuse
	for range 2 {
		if saved, _, err := h.open(); err != nil || saved == nil || saved.Complete || saved.Chosen != 0 {
			t.Fatalf("without checkpoints: %+v, %v", saved, err)
		}
		h.Abandon()
	}
	if _, _, err := h.open(); err != nil {
		t.Fatal(err)
	}
	h.log, h.chosen = nil, 0
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(5, 10)
	h.awaitDurable()
	h.Abandon()
	h.restart(5)
}

// Records that are larger than the ring are appended as the disk makes room, and count as a whole.
func TestRecordsLargerThanTheRing(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		h := newHost(t, ring)
		h.enter(0, 0, 0, paxos.Empty)
		h.extend(9, 100)
		h.awaitDurable()
		large := h.entries(9, 20, 50_000)
		if err := h.Append(&paxos.JournalRecords{Entries: large}); !errors.Is(err, ErrFull) {
			t.Fatal(err)
		}
		h.awaitDisk()
		if saved, _, _ := h.look(); saved == nil || !saved.Complete || int(saved.Base)+len(saved.Bodies) != 9 {
			t.Errorf("a part of the records counts: %+v", saved)
		}
		h.record(nil, large)
		h.awaitDurable()
		h.Abandon()
		h.restart(29)
		h.enter(9, 20, 50_000, paxos.Continued)
		if err := h.checkpoint(10); err != nil {
			t.Fatal(err)
		}
		// Another attempt gives up what was staged.
		_ = h.Append(&paxos.JournalRecords{Entries: h.entries(29, 20, 50_000)})
		h.extend(1, 10)
		h.record(nil, h.entries(30, 20, 40_000))
		h.awaitDurable()
		h.Abandon()
		h.restart(50)
	})
}

// The checkpoint is intact, and the log behind it is not.
func TestTheLogBehindACheckpointIsLost(t *testing.T) {
	for _, lose := range []func(path string, b []byte) error{
		func(path string, _ []byte) error { return os.Remove(path) },
		func(path string, b []byte) error { return os.WriteFile(path, make([]byte, len(b)), 0o600) },
		func(path string, b []byte) error { return os.WriteFile(path, b[:block], 0o600) },
	} {
		h := newHost(t, false)
		h.enter(0, 0, 0, paxos.Empty)
		h.extend(30, 1000)
		if err := h.checkpoint(10); err != nil {
			t.Fatal(err)
		}
		h.Abandon()
		if err := lose(h.lastSegment()); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			saved, state, err := h.open()
			if err != nil || saved == nil || saved.Complete || saved.Chosen != 27 {
				t.Fatalf("%+v, %v", saved, err)
			}
			if wrong := h.compare(saved, state); wrong != "" {
				t.Error(wrong)
			}
			h.Abandon()
		}
	}
}

func TestDiskUseIsBounded(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	for range 30 {
		h.extend(40, 5000) // more than 3 segments
		if err := h.checkpoint(10); err != nil {
			t.Fatal(err)
		}
	}
	h.extend(1, 100_000)
	h.awaitDurable()
	numbers, err := list(h.cfg.Dir, segmentPrefix)
	if err != nil || len(numbers) > 20 || numbers[len(numbers)-1] < 90 {
		t.Errorf("%d segments are left, %v", len(numbers), err)
	}
	h.Abandon()
	h.restart(len(h.log))
}

// A state that only a newer version understands is refused, in a checkpoint and in the log. The
// files stay as they are for that version.
func TestStatesOfANewerVersionAreRefused(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	if err := h.checkpoint(10); err != nil { // at op 6
		t.Fatal(err)
	}
	h.extend(9, 100)
	h.awaitDurable()
	h.Abandon()
	for _, until := range []wire.Op{5, 12} {
		path, before := h.lastSegment()
		if _, _, err := open(h.cfg, &laterMachine{until: until}, h.files); !errors.Is(err, ErrNewer) {
			t.Errorf("a newer state from op %d on: %v", until, err)
		}
		if last, after := h.lastSegment(); last != path || !bytes.Equal(before, after) {
			t.Errorf("a newer state from op %d on: the journal was changed", until)
		}
	}
	h.restart(18)
}

// A replica can get another number when the members of its shard change.
func TestAJournalOutlastsTheNumberOfItsReplica(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	if err := h.checkpoint(10); err != nil {
		t.Fatal(err)
	}
	h.awaitDurable()
	h.cfg.Owner.Replica = AnyReplica
	h.restart(9)
	h.extend(3, 100)
	h.awaitDurable()
	h.restart(12)
	b := NewBackup(h.cfg.Dir, t.TempDir(), h.cfg.Owner.Bootstrap)
	if err := b.Update(); err != nil {
		t.Fatal(err)
	}
	past, err := OpenHistory(b.Dir())
	if err != nil {
		t.Fatal(err)
	}
	state := &machine{}
	if err := past.Replay(past.Checkpoints[0], state, func() bool { return false }); err != nil || state.Op < 9 {
		t.Errorf("the backup ends at op %d: %v", state.Op, err)
	}
	h.Abandon()
	h.cfg.Owner.Shard++
	if _, _, err := h.open(); !errors.Is(err, ErrForeign) {
		t.Errorf("the journal of another shard: %v", err)
	}
}

// Discard finishes what a crash has interrupted, and takes the ring, too.
func TestDiscardLeavesNothing(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		h := newHost(t, true)
		h.enter(0, 0, 0, paxos.Empty)
		h.Abandon()
		if interrupted {
			if err := os.Rename(h.cfg.Dir, h.cfg.Dir+leftSuffix); err != nil {
				t.Fatal(err)
			}
		}
		if err := Discard(h.cfg.Dir); err != nil {
			t.Fatal(err)
		}
		if spared, err := Sweep(filepath.Dir(h.cfg.Dir), false); spared || err != nil {
			t.Fatal(spared, err)
		}
		for _, path := range []string{h.cfg.Dir, h.cfg.Dir + leftSuffix, h.cfg.Ring} {
			if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("interrupted %v: %s: %v", interrupted, path, err)
			}
		}
	}
}

func TestForeignAndNewerFilesAreRefused(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(9, 100)
	if err := h.checkpoint(10); err != nil {
		t.Fatal(err)
	}
	h.Abandon()
	h.cfg.Owner.Replica++
	if _, _, err := h.open(); !errors.Is(err, ErrForeign) || !strings.Contains(err.Error(), "replica 1 of shard 3") {
		t.Errorf("the journal of another replica: %v", err)
	}
	h.cfg.Owner.Replica--
	path, b := h.lastSegment()
	newer := bytes.Clone(b)
	first, err := parseHeader(newer)
	if err != nil || first.Version != version {
		t.Fatalf("version %d, %v", first.Version, err)
	}
	le.PutUint32(newer[16:], version+1)
	le.PutUint32(newer[8:], crc32.Checksum(newer[summed:headerSize+int(first.Length)], castagnoli))
	for _, c := range []struct {
		content []byte
		want    error
	}{{newer, ErrNewer}, {b, nil}} {
		if err := os.WriteFile(path, c.content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, _, err := h.open(); !errors.Is(err, c.want) {
			t.Errorf("got %v, want %v", err, c.want)
		}
	}
}

// A removed journal leaves nothing, not even in shared memory.
func TestRemove(t *testing.T) {
	h := newHost(t, true)
	h.enter(0, 0, 0, paxos.Empty)
	h.extend(5, 100)
	h.Abandon()
	if err := Remove(h.cfg.Dir); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{h.cfg.Dir, h.cfg.Ring} {
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is still there: %v", path, err)
		}
	}
	if err := Remove(h.cfg.Dir); err != nil {
		t.Errorf("a journal that does not exist: %v", err)
	}
}

func TestSweepDeletesOnlyJournals(t *testing.T) {
	for name, stays := range map[string]bool{"notes.left": true, "photos.left/a": true, "journal-notes.left/a": true,
		"journal-1.left": true, "journal-1/a": true, "journal-12.left/a": false} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if _, err := Sweep(dir, true); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(path); (err == nil) != stays {
			t.Errorf("%s should stay: %v, and got %v", name, stays, err)
		}
	}
}

func TestTheDirectoryIsNoPattern(t *testing.T) {
	dir := t.TempDir()
	own, other := filepath.Join(dir, "d[1]", "a"+unfinished), filepath.Join(dir, "d1", "a"+unfinished)
	for _, path := range []string{own, other} {
		if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	newHost(t, false, func(c *Config) { c.Dir = filepath.Dir(own) })
	if _, err := os.Stat(own); err == nil {
		t.Error("the unfinished file of the journal stays")
	}
	if _, err := os.Stat(other); err != nil {
		t.Errorf("the file of another journal: %v", err)
	}
}
