package journal

import (
	"testing"

	"github.com/anodekv/anode/paxos"
)

func TestACheckpointFallsBehindAndCatchesUp(t *testing.T) {
	const segment = 64 << 10
	h, _ := withFaults(t, false, func(c *Config) { c.SegmentBytes, c.RingBytes = segment, maxBatch })
	defer h.Abandon()
	c, err := h.BeginCheckpoint(0, &paxos.JournalRecords{Enter: &paxos.Enter{View: h.view}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Abort()
	for i := range leadSegments {
		if c.Behind() {
			t.Fatalf("behind after %d segments", i)
		}
		h.extend(1, segment)
		h.awaitDisk()
	}
	if !c.Behind() {
		t.Fatalf("not behind after %d segments", leadSegments)
	}
	if _, err := c.Write(make([]byte, maxBatch)); err != nil || c.Behind() {
		t.Errorf("after a write: behind %v, %v", c.Behind(), err)
	}
}
