package journal

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/paxos"
)

// A disk that hangs lags when its oldest record is older than the loss window, and until it has
// caught up.
func TestADiskThatHangsLags(t *testing.T) {
	if wrong := hangDisk(t); wrong != "" {
		t.Error(wrong)
	}
}

func hangDisk(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) { wrong = hangDiskInBubble(t) })
	return wrong
}

func hangDiskInBubble(t *testing.T) (wrong string) {
	const window = 50 * time.Millisecond
	h, s := withFaults(t, true, func(c *Config) { c.LossWindow = window })
	h.awaitDisk()
	// Until the writer sleeps, a new record counts as being as old as the last write.
	synctest.Wait()
	hanging := make(chan struct{})
	resume := sync.OnceFunc(func() { close(hanging) })
	defer resume()
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		<-hanging
		return f.file.write(offset, p)
	})
	for range 10 {
		h.extend(1, 100)
		time.Sleep(window / 10)
	}
	if h.Lags() {
		return "the disk lags within the window"
	}
	time.Sleep(time.Nanosecond)
	if !h.Lags() {
		return "the disk hangs, and does not lag"
	}
	resume()
	h.awaitDisk()
	synctest.Wait()
	if h.Lags() {
		return "the disk has everything, and lags"
	}
	time.Sleep(2 * window)
	if h.Lags() {
		return "an idle disk lags"
	}
	return ""
}

// The check of the files reads from the disk, and keeps the writer out meanwhile. If the disk hangs
// in that read, records grow old although no write has begun.
func TestADiskThatHangsInACheckLags(t *testing.T) {
	if wrong := hangCheck(t); wrong != "" {
		t.Error(wrong)
	}
}

func hangCheck(t *testing.T) (wrong string) {
	const window = time.Millisecond
	h, _ := withFaults(t, true, func(c *Config) { c.LossWindow = window })
	h.awaitIdle()
	h.writer.busy.Lock() // as RepairFiles does
	defer h.writer.busy.Unlock()
	h.extend(1, 100)
	appended := time.Now()
	time.Sleep(2 * window)
	if oldest := h.Stats().Oldest; oldest.IsZero() || oldest.After(appended) {
		return fmt.Sprintf("a record of %v has waited since %v", appended, oldest)
	}
	if !h.Lags() {
		return "the disk hangs, and does not lag"
	}
	return ""
}

// The writer can finish with a record before the replica has told it about that record.
func TestARecordOnDiskDoesNotAge(t *testing.T) {
	if wrong := reportLate(t); wrong != "" {
		t.Error(wrong)
	}
}

func reportLate(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := withFaults(t, true)
		h.awaitDisk()
		synctest.Wait()
		h.writer.appended(h.end)
		synctest.Wait()
		if oldest := h.Stats().Oldest; !oldest.IsZero() {
			wrong = fmt.Sprintf("the disk has everything, and a record has waited since %v", oldest)
		}
	})
	return wrong
}

// awaitIdle waits until the writer has noted that the disk has everything.
func (h *host) awaitIdle() {
	h.t.Helper()
	h.awaitDisk()
	for began := time.Now(); !h.Stats().Oldest.IsZero(); time.Sleep(100 * time.Microsecond) {
		if time.Since(began) > testPatience {
			h.t.Fatalf("a record still waits: %+v", h.Stats())
		}
	}
}

// A disk that is always busy, and has each record soon, does not lag. The bubble of synctest has a
// clock that does not depend on how busy the machine is.
func TestABusyDiskDoesNotLag(t *testing.T) { synctest.Test(t, testBusyDisk) }

func testBusyDisk(t *testing.T) {
	h, s := withFaults(t, true, func(c *Config) { c.LossWindow = time.Second })
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		time.Sleep(5 * time.Millisecond)
		return f.file.write(offset, p)
	})
	for began := time.Now(); time.Since(began) < 1500*time.Millisecond; {
		if h.ring.free() < len(h.ring.data)/3 { // otherwise there is always more than one batch left
			time.Sleep(time.Millisecond)
			continue
		}
		h.append(&paxos.JournalRecords{Entries: h.entries(paxos.Op(len(h.log)), 1, 10_000)})
		h.log = append(h.log, nil)
		if h.Lags() {
			t.Fatalf("the disk lags: %+v", h.Stats())
		}
	}
}

// A state that was replaced by a snapshot lags until it is in a checkpoint.
func TestAReplacedStateLags(t *testing.T) {
	if wrong := replaceState(t); wrong != "" {
		t.Error(wrong)
	}
}

func replaceState(t *testing.T) (wrong string) {
	h := newHost(t, true, func(c *Config) { c.LossWindow = time.Hour })
	h.enter(0, 0, 0, paxos.Empty)
	if h.Lags() {
		return "an empty log lags"
	}
	h.chosen = 1
	h.log = append(h.log, h.entries(0, 1, 100)[0].Body) // the snapshot has it
	h.enter(1, 1, 100, paxos.Replaced)
	h.awaitDisk()
	if !h.Lags() {
		return "a state counts that is in no checkpoint"
	}
	if err := h.beginCheckpoint(1000)(); err != nil {
		t.Fatal(err)
	}
	if h.Lags() {
		return "a state lags that is in a checkpoint"
	}
	return ""
}
