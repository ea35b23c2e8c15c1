package journal

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/paxos"
)

// beating runs a scenario with two journals that have a common beat of a second. It begins on the
// beat, when everything is on disk.
func beating(t *testing.T, play func(a, b *host) string) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		origin := time.Now()
		onBeat := func(c *Config) { c.Delay, c.LossWindow, c.Beat = time.Second, time.Hour, origin }
		a, _ := withFaults(t, true, onBeat)
		b, _ := withFaults(t, true, onBeat)
		time.Sleep(time.Until(origin.Add(10 * time.Second)))
		wrong = play(a, b)
	})
	return wrong
}

// appendAfter appends an entry after a time, and lets the writer see it.
func (h *host) appendAfter(d time.Duration) {
	time.Sleep(d)
	h.append(&paxos.JournalRecords{Entries: h.entries(h.last, 1, 100)})
	synctest.Wait()
}

// writtenAfter reports whether all entries are on disk after a time.
func (h *host) writtenAfter(d time.Duration) bool {
	time.Sleep(d)
	synctest.Wait()
	_, op := h.OnDisk()
	return op == h.last
}

func writeApart(a, b *host) string {
	for round := range 3 {
		a.appendAfter(time.Millisecond)
		b.appendAfter(700 * time.Millisecond)
		if a.writtenAfter(298*time.Millisecond) || b.writtenAfter(0) {
			return fmt.Sprintf("round %d: a write before the beat", round)
		}
		if !a.writtenAfter(time.Millisecond) || !b.writtenAfter(0) {
			return fmt.Sprintf("round %d: no write on the beat", round)
		}
	}
	return ""
}

// A write that is asked for does not wait for the beat, and makes no other journal write. While
// such writes follow each other, the beat adds none. When they end, the journal finds it again.
func writeAskedAndOnBeat(a, b *host) string {
	b.appendAfter(0)
	a.appendAfter(300 * time.Millisecond)
	if a.WriteNow(); !a.writtenAfter(0) || b.writtenAfter(0) {
		return "a write that is asked for waits, or is not alone"
	}
	a.appendAfter(500 * time.Millisecond)
	if a.writtenAfter(999*time.Millisecond) || !b.writtenAfter(0) {
		return "the beat does not skip just the journal that is asked for writes"
	}
	if !a.writtenAfter(time.Millisecond) {
		return "a record waits for longer than the delay"
	}
	a.appendAfter(100 * time.Millisecond)
	if !a.writtenAfter(100 * time.Millisecond) {
		return "the journal does not return to the beat"
	}
	return ""
}

func TestJournalsOfANodeWriteTogether(t *testing.T) {
	for _, play := range []func(a, b *host) string{writeApart, writeAskedAndOnBeat} {
		if why := beating(t, play); why != "" {
			t.Error(why)
		}
	}
}

// The clock stands still while the disk writes, so the checkpoint's patience is always enough.
func TestACheckpointBeginsWithMoreInFlightThanTheRingHolds(t *testing.T) {
	beating(t, func(h, _ *host) string {
		h.enter(0, 0, 0, paxos.Empty)
		rest := &paxos.JournalRecords{Enter: &paxos.Enter{View: h.view}, Entries: h.entries(0, 6, h.cfg.RingBytes/3)}
		if c, err := h.BeginCheckpoint(0, rest); err != nil {
			t.Error(err)
		} else {
			c.Abort()
		}
		return ""
	})
}
