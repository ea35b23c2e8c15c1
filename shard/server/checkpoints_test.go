package server

import (
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/replica"
)

func TestCheckpointsUseWhatTheHostHasToSpare(t *testing.T) {
	for processors, want := range map[int]time.Duration{1: 31, 8: 3, 64: 1} {
		if got := checkpointRest(processors); got != want {
			t.Errorf("%d processors: a rest of %d, want %d", processors, got, want)
		}
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for processors, want := range map[int]int{1: 1, 4: 2, 9 + rand.IntN(56): 4} {
		runtime.GOMAXPROCS(processors)
		if got := cap(checkpointTurns()); got != want {
			t.Errorf("%d processors: %d checkpoints write together, want %d", processors, got, want)
		}
	}
	for busy, want := range map[replica.Busy]int64{{}: 10, {Loop: 0.5}: 100, {Lasting: 0.5}: 100} {
		if got := growthBeforeCheckpoint(100, 10, busy); got != want {
			t.Errorf("%+v: a checkpoint after %d bytes, want %d", busy, got, want)
		}
	}
}
