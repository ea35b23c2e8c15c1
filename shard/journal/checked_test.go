package journal

import (
	"os"
	"testing"

	"github.com/anodekv/anode/paxos"
)

func TestAStreamedStartSkipsADamagedCheckpoint(t *testing.T) {
	const size = (checkedBlocks + 1) * maxBatch
	for name, at := range map[string]int64{"nothing": -1, "the version": 7, "the state": int64(checkpointHeaderSize) + 9, "the end": size} {
		h := newHost(t, true, func(c *Config) { c.Streamed = true })
		h.enter(0, 0, 0, paxos.Empty)
		h.extend(5, 5000)
		older := h.chosen
		succeed(t, h.checkpoint(10))
		h.extend(20, 5000)
		succeed(t, h.checkpoint(size))
		succeed(t, h.Close())
		if path := h.file(checkpointPrefix, 0); at >= 0 {
			b, _ := os.ReadFile(path)
			b[at]++
			succeed(t, os.WriteFile(path, b, 0o600))
		}
		h.restart(len(h.log))
		if got := h.Stats().Checkpoint.Op; (got == older) != (at >= 0) {
			t.Errorf("%s is damaged, and the checkpoint of op %d is loaded", name, got)
		}
	}
}
