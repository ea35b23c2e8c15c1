package journal

import (
	"encoding/binary"
	"testing"
	"time"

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

func TestTheJournalYieldsToACheckpointThatIsFarBehind(t *testing.T) {
	const segment = 64 << 10
	h, disk := withFaults(t, false, func(c *Config) { c.SegmentBytes, c.RingBytes = segment, maxBatch })
	defer h.Abandon()
	c, err := h.BeginCheckpoint(0, &paxos.JournalRecords{Enter: &paxos.Enter{View: h.view}})
	succeed(t, err)
	holdsAfter := func(entries, size int) bool {
		for range entries {
			h.extend(1, size)
			h.awaitDisk()
		}
		return h.writer.brake.holds(h.writer.synced.Load())
	}
	if early, late := holdsAfter(leadSegments, segment), holdsAfter(1, segment); early || !late {
		t.Errorf("it yields when the checkpoint begins to hurry: %v; a segment later: %v", early, late)
	}
	disk.set(func(f *faultyFile, p []byte, offset int64) error {
		time.Sleep(maxBrake / brakeFactor)
		return f.file.write(offset, p)
	})
	began := time.Now()
	if holdsAfter(5, 10); time.Since(began) < 4*maxBrake {
		t.Errorf("five writes take only %v", time.Since(began))
	}
	disk.set(nil)
	if _, err := c.Write(make([]byte, maxBatch)); err != nil || holdsAfter(1, segment) {
		t.Errorf("it yields to a checkpoint that has caught up: %v", err)
	}
	if c.Abort(); holdsAfter(2*leadSegments, segment) {
		t.Error("it yields to a checkpoint that has ended")
	}
}

func TestCheckpointsThatEndNearABoundary(t *testing.T) {
	h := newHost(t, true)
	h.enter(0, 0, 0, paxos.Empty)
	for _, boundary := range []int{wholeBlocks(1), maxBatch} {
		for _, free := range []int{-1, 0, 1, footerSize - 1, footerSize} {
			h.extend(5, 100)
			op := h.chosen
			succeed(t, h.checkpoint(boundary-free-checkpointHeaderSize-binary.Size(machine{})))
			succeed(t, h.Close())
			if h.restart(len(h.log)); h.loaded.Op != op || int(h.loaded.Bytes) != wholeBlocks(int(h.loaded.Bytes)) {
				t.Errorf("%d bytes before %d: the checkpoint at op %d loads as %+v", free, boundary, op, h.loaded)
			}
		}
	}
}
