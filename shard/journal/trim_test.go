package journal

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

func TestATrimmedJournalHasNoOldRecords(t *testing.T) {
	if wrong := trimJournal(t); wrong != "" {
		t.Error(wrong)
	}
}

func trimJournal(t *testing.T) string {
	const secret = "a value that is deleted"
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	for range 3 {
		succeed(t, h.checkpoint(10))
		// The open segment has room for the records of the next checkpoints.
		for i := 0; i < 100 || h.writer.segments.offset > int64(h.cfg.SegmentBytes/2); i++ {
			h.chosen = wire.Op(len(h.log))
			h.record(nil, []paxos.Entry{{Op: h.chosen + 1, Body: bytes.Repeat([]byte(secret), 100)}})
			h.awaitDurable()
		}
	}
	h.chosen = wire.Op(len(h.log))
	for range 2 {
		h.Trim(t.Context())
		succeed(t, h.checkpoint(10))
		h.extend(1, 10)
		h.awaitDurable()
		h.Trim(t.Context())
	}
	for path, content := range h.contents() {
		if strings.Contains(content, secret) {
			return path + " has old records"
		}
	}
	// The older checkpoint still stands in for the newer one.
	h.Abandon()
	succeed(t, os.Truncate(h.file(checkpointPrefix, 0), 100))
	h.restart(len(h.log))
	return ""
}

func TestReplicasFallOutOfStepAfterATrim(t *testing.T) {
	h := newHost(t, false, func(c *Config) { c.CheckpointOffset = 0.5 })
	h.enter(0, 0, 0, paxos.Empty)
	for _, trim := range []bool{false, true, false} {
		succeed(t, h.checkpoint(10))
		if trim {
			h.Trim(t.Context())
		}
		h.writer.mu.Lock()
		h.writer.stats.SinceCheckpoint = minJournal + 1
		h.writer.mu.Unlock()
		if h.CheckpointDue(0) == trim {
			t.Errorf("with a trim: %v; a checkpoint is due: %[1]v", trim)
		}
	}
}
