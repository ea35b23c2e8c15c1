package journal

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/paxos"
)

// A shared ring does not count as disk. A write that is asked for begins at once, and is reported.
func TestWriteNow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		wrote := make(chan struct{}, 8)
		h, _ := withFaults(t, true, func(c *Config) {
			c.Delay, c.LossWindow, c.Wrote = time.Second, time.Hour, func() { wrote <- struct{}{} }
		})
		h.awaitDisk()
		_, before := h.OnDisk()
		h.append(&paxos.JournalRecords{Entries: h.entries(before, 2, 100)})
		synctest.Wait()
		_, durable := h.Durable()
		if _, onDisk := h.OnDisk(); durable != before+2 || onDisk != before || len(wrote) > 0 {
			t.Fatalf("before the write: op %d is durable, op %d on disk, %d reports", durable, onDisk, len(wrote))
		}
		began := time.Now()
		h.WriteNow()
		<-wrote
		if _, onDisk := h.OnDisk(); onDisk != durable || time.Since(began) > 0 {
			t.Errorf("op %d of %d is on disk after %v", onDisk, durable, time.Since(began))
		}
	})
}
