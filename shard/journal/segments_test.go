package journal

import (
	"sync/atomic"
	"testing"
)

func TestLargeBatchesAreWrittenOnce(t *testing.T) {
	if why := mixBatches(t); why != "" {
		t.Fatal(why)
	}
}

// mixBatches writes large batches, which extend the file, and then a small one, for which the file
// is filled with zeros.
func mixBatches(t *testing.T) string {
	h, s := withFaults(t, false, func(c *Config) { c.SegmentBytes, c.RingBytes = 8*maxBatch, maxBatch })
	var written atomic.Int64
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		written.Add(int64(len(p)))
		return f.file.write(p, offset)
	})
	const batches, each = 5, maxBatch / 2
	for range batches {
		h.extend(1, each)
		h.awaitDisk()
	}
	if written.Load() > batches*(each+2*block) {
		return "zeros are written before large batches"
	}
	h.extend(1, 100)
	h.awaitDisk()
	h.Abandon()
	saved, state, err := h.open()
	if err != nil || saved == nil || int(saved.Base)+len(saved.Bodies) != len(h.log) {
		return "the end of the log is lost"
	}
	return h.compare(saved, state)
}
