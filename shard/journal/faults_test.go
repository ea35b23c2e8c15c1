package journal

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/paxos"
)

// faults is a file system whose writes fail.
type faults struct {
	system
	mu sync.Mutex
	// write decides what happens to a write, and may write a part of it. It is nil while all is
	// well.
	write func(f *faultyFile, p []byte, offset int64) error
}

type faultyFile struct {
	file
	faults *faults
	lost   bool // the system regards as written what is not
}

func (s *faults) open(path string) (file, int64, error) {
	f, size, err := s.system.open(path)
	if err != nil {
		return nil, 0, err
	}
	return &faultyFile{file: f, faults: s}, size, nil
}

func (s *faults) set(write func(f *faultyFile, p []byte, offset int64) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.write = write
}

func (f *faultyFile) write(offset int64, parts ...[]byte) error {
	f.faults.mu.Lock()
	write := f.faults.write
	f.faults.mu.Unlock()
	if write != nil {
		return write(f, append(aligned(totalLen(parts))[:0], bytes.Join(parts, nil)...), offset)
	}
	return f.file.write(offset, parts...)
}

// withFaults returns a host with a journal on a file system that can fail.
func withFaults(t testing.TB, ring bool, adapt ...func(*Config)) (*host, *faults) {
	h, s := newHost(t, ring, adapt...), &faults{}
	h.Abandon()
	h.files = s
	if _, _, err := h.open(); err != nil {
		t.Fatal(err)
	}
	h.enter(0, 0, 0, paxos.Empty)
	h.awaitDurable()
	return h, s
}

// After a failed sync, the system regards what it has lost as written, and later syncs of the same
// file succeed (fsyncgate).
func TestAFailedSyncLosesNothing(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		if why := failSyncs(t, ring); why != "" {
			t.Fatal(why)
		}
	})
}

func failSyncs(t *testing.T, ring bool) string {
	h, s := withFaults(t, ring)
	h.extend(20, 300)
	h.awaitDurable()
	failures := 0
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		switch {
		case f.lost:
			return nil
		case failures < 3 && offset > 0:
			failures++
			f.lost = true
			return syscall.EIO
		}
		return f.file.write(offset, p)
	})
	for h.Stats().Failures < 3 {
		h.extend(1, 300)
		time.Sleep(time.Millisecond)
	}
	h.awaitDurable()
	h.awaitDisk()
	if got := h.Stats(); got.Failures != 3 || !errors.Is(got.LastError, syscall.EIO) {
		t.Errorf("stats after 3 failures: %+v", got)
	}
	h.Abandon()
	if ring {
		forget(t, h.cfg.Ring) // the disk has everything
	}
	saved, state, err := h.open()
	if err != nil || saved == nil {
		t.Fatalf("%+v, %v", saved, err)
	}
	if wrong := h.compare(saved, state); wrong != "" {
		return wrong
	}
	if n := int(saved.Base) + len(saved.Bodies); n != len(h.log) {
		return "the end of the log is lost"
	}
	return ""
}

func forget(t testing.TB, path string) {
	t.Helper()
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
}

// awaitDisk waits until the disk has everything.
func (h *host) awaitDisk() {
	h.t.Helper()
	for began := time.Now(); h.writer.synced.Load() != h.ring.end.Load(); time.Sleep(100 * time.Microsecond) {
		if time.Since(began) > testPatience {
			h.t.Fatalf("the disk has not got everything: %+v", h.Stats())
		}
	}
}

func TestAFullDiskDelaysRecords(t *testing.T) {
	modes(t, func(t *testing.T, ring bool) {
		h, s := withFaults(t, ring)
		h.awaitDisk()
		s.set(func(*faultyFile, []byte, int64) error { return syscall.ENOSPC })
		r := &paxos.JournalRecords{Entries: h.entries(0, 1, 10_000)}
		for {
			if err := h.Append(r); errors.Is(err, ErrFull) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			h.log = append(h.log, r.Entries[0].Body)
			r.Entries = h.entries(r.Entries[0].Op, 1, 10_000)
		}
		for h.Stats().Failures == 0 {
			time.Sleep(time.Millisecond)
		}
		if got := h.Stats(); got.Oldest.IsZero() {
			t.Errorf("no record waits for the full disk: %+v", got)
		}
		if _, op := h.Durable(); ring != (op == paxos.Op(len(h.log))) {
			t.Errorf("op %d of %d is durable", op, len(h.log))
		}
		s.set(nil)
		h.extend(30, 10_000)
		h.awaitDurable()
		h.Abandon()
		h.restart(len(h.log))
	})
}

// The replica goes on while its disk hangs, until the ring is full.
func TestNobodyWaitsForADiskThatHangs(t *testing.T) { synctest.Test(t, testHangingDisk) }

func testHangingDisk(t *testing.T) {
	h, s := withFaults(t, true)
	hanging := make(chan struct{})
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		<-hanging
		return f.file.write(offset, p)
	})
	h.extend(10, 1000)
	for h.Append(&paxos.JournalRecords{Entries: h.entries(paxos.Op(len(h.log)), 1, 10_000)}) == nil {
		h.log = append(h.log, h.entries(paxos.Op(len(h.log)), 1, 10_000)[0].Body)
	}
	time.Sleep(10 * time.Millisecond)
	if oldest := h.Stats().Oldest; oldest.IsZero() || time.Since(oldest) < 10*time.Millisecond {
		t.Errorf("the oldest record has waited since %v", oldest)
	}
	s.set(nil)
	close(hanging)
	h.extend(100, 10_000)
	if err := h.Close(); err != nil {
		t.Fatal(err)
	}
	h.restart(len(h.log))
}

// Without shared memory, a record is durable when its write has ended.
func TestNothingIsDurableBeforeItIsWritten(t *testing.T) {
	if why := watchWrite(t); why != "" {
		t.Fatal(why)
	}
}

func watchWrite(t *testing.T) string {
	h, s := withFaults(t, false)
	// The write that hangs must be that of the entry. Durable is under test, so it cannot tell
	// whether the earlier ones have ended.
	for began := time.Now(); h.Stats().Position < h.ring.end.Load(); time.Sleep(100 * time.Microsecond) {
		if time.Since(began) > testPatience {
			t.Fatalf("the first write does not end: %+v", h.Stats())
		}
	}
	begun, hanging := make(chan struct{}, 1), make(chan struct{})
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		select {
		case begun <- struct{}{}:
		default:
		}
		<-hanging
		return f.file.write(offset, p)
	})
	h.extend(1, 100)
	<-begun
	_, op := h.Durable()
	close(hanging)
	h.awaitDurable()
	if op != 0 {
		return "an entry counts as durable while it is written"
	}
	return ""
}

// The power fails during a write, at many points. What was durable on disk is found, and what was
// torn is cut off.
func TestPowerCuts(t *testing.T) {
	seeds := uint64(20)
	if testing.Short() {
		seeds = 5
	}
	for seed := range seeds {
		if why := cutPower(t, seed); why != "" {
			t.Fatalf("seed %d: %s", seed, why)
		}
	}
}

func cutPower(t *testing.T, seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 1))
	h, s := withFaults(t, false)
	for range 3 { // power losses
		left, torn := r.IntN(40), rand.New(rand.NewPCG(seed, 2))
		s.set(func(f *faultyFile, p []byte, offset int64) error {
			s.mu.Lock()
			defer s.mu.Unlock()
			if left--; left > 0 {
				return f.file.write(offset, p)
			}
			for i := 0; left == 0 && i < len(p); i += block {
				if torn.IntN(2) == 0 {
					if err := f.file.write(offset+int64(i), p[i:][:block]); err != nil {
						return err
					}
				}
			}
			return syscall.EIO
		})
		durable, view := 0, h.view
		var writing sync.WaitGroup
		for h.Stats().Failures == 0 {
			if h.ring.free() < len(h.ring.data)/2 {
				time.Sleep(time.Millisecond)
				continue
			}
			switch r.IntN(12) {
			case 0:
				h.enter(h.chosen, r.IntN(4), r.IntN(6000), paxos.Continued)
			case 1:
				write := h.beginCheckpoint(r.IntN(10_000))
				writing.Go(func() { _ = write() })
			default:
				h.extend(1, r.IntN(6000))
			}
			if v, op := h.Durable(); v == h.view {
				durable, view = int(op), v
			}
			time.Sleep(time.Duration(r.IntN(200)) * time.Microsecond)
		}
		h.Abandon()
		writing.Wait()
		s.set(nil)
		saved, state, err := h.open()
		switch {
		case err != nil:
			return err.Error()
		case saved == nil || !saved.Complete:
			return "incomplete: " + h.Incomplete().Error()
		case saved.View < view:
			return "an older view"
		case saved.View == h.view:
			if wrong := h.compare(saved, state); wrong != "" {
				return wrong
			}
		}
		last := int(saved.Base) + len(saved.Bodies)
		if saved.View == view && last < durable {
			return "a durable entry is lost"
		}
		// Continue with what was found.
		h.log, h.view, h.chosen = append(h.log[:saved.Base:saved.Base], saved.Bodies...), saved.View, saved.Chosen
		if wrong := h.compare(saved, state); wrong != "" {
			return wrong
		}
	}
	return ""
}

// When the entries of a new view are on disk, and its record is not, the old log counts.
func TestAViewCountsWhole(t *testing.T) {
	if why := cutView(t); why != "" {
		t.Fatal(why)
	}
}

func cutView(t *testing.T) string {
	h, s := withFaults(t, false)
	h.extend(10, 100)
	h.awaitDurable()
	old := bytes.Clone(bytes.Join(h.log, nil))
	writes := 0
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if _, err := parseHeader(p); err == nil {
			writes++
		}
		if writes > 1 {
			return syscall.EIO
		}
		return f.file.write(offset, p)
	})
	view, log := h.view, h.log
	h.log = append([][]byte(nil), log...)
	h.enter(h.chosen, 5, 25_000, paxos.Continued) // more than one batch
	for h.Stats().Failures == 0 {
		time.Sleep(time.Millisecond)
	}
	h.Abandon()
	s.set(nil)
	h.view, h.log = view, log
	saved, state, err := h.open()
	if err != nil || saved == nil || !saved.Complete {
		t.Fatalf("%+v, %v", saved, err)
	}
	if wrong := h.compare(saved, state); wrong != "" || saved.View != view || !bytes.Equal(bytes.Join(h.log, nil), old) {
		return "a part of the new view's log counts " + wrong
	}
	if n := int(saved.Base) + len(saved.Bodies); n != len(log) {
		return "the old log is cut"
	}
	// The staged entries are void for the next view, too.
	h.enter(h.chosen, 2, 10, paxos.Continued)
	h.awaitDurable()
	h.Abandon()
	h.restart(len(h.log))
	return ""
}

// A replica has entries in its log that the full journal has refused. A checkpoint must not get
// ahead of them, or the journal would have them twice and count as damaged from there on.
func TestNoCheckpointOvertakesRefusedRecords(t *testing.T) {
	h, s := withFaults(t, true)
	h.awaitDisk()
	s.set(func(*faultyFile, []byte, int64) error { return syscall.ENOSPC })
	r := &paxos.JournalRecords{}
	for err := error(nil); err == nil; err = h.Append(r) {
		r.Entries = h.entries(paxos.Op(len(h.log)), 1, 10_000)
		h.log = append(h.log, r.Entries[0].Body)
	}
	s.set(nil)
	h.awaitDisk()
	op := r.Entries[0].Op - 1
	rest := &paxos.JournalRecords{Enter: &paxos.Enter{View: h.view, From: op}, Entries: r.Entries}
	if c, err := h.BeginCheckpoint(op, rest); err == nil {
		c.Abort()
	}
	h.append(r)
	h.extend(1, 10)
	h.Abandon()
	h.restart(len(h.log))
}
