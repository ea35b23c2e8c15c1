package redis

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/redis/internal/budget"
)

// stuckWriters lets large commands wait for one shard, until they would have taken all memory.
func stuckWriters(t testing.TB) {
	s, value := startWithin(t, 4<<20), " "+strings.Repeat("v", 100_000)
	stuck, healthy := "SET "+s.keyAt(1)+value, "SET "+s.keyAt(0)+value
	var resume []func()
	var writers []*testClient
	for i := range 5 {
		writers = append(writers, s.dial())
		resume = append(resume, s.pause("commit", writers[i], stuck))
	}
	s.shares.mu.Lock()
	s.shares.of[1<<1].progressAt = time.Time{}
	s.shares.mu.Unlock()
	c := s.dial()
	c.do(stuck, "OOM command not allowed when the commands that wait for the same shards ...")
	c.do(healthy, "OK", "SET "+s.keyAt(1)+" small", "OK")
	for i, w := range writers {
		resume[i]()
		w.expect("OK")
	}
	c.do(stuck, "OK")
}

// slowImport lets ten times as many commands as fit wait for a shard that is only slow.
func slowImport(t *testing.T) (wrong string) {
	synctest.Test(t, func(*testing.T) {
		const commands, bytes = 50, 100_000
		all, memory := shares{of: map[shardSet]*share{}}, budget.New(4<<20)
		results := make(chan error)
		for range commands {
			go func() {
				err := all.take(1, bytes, memory, time.Second)
				if err == nil {
					time.Sleep(time.Second / 2)
					all.release(1, bytes, memory, true)
				}
				results <- err
			}()
		}
		for range commands {
			if err := <-results; err != nil {
				wrong = err.Error()
			}
		}
		if len(all.of) > 0 || all.total != 0 {
			wrong = "a share is left"
		}
	})
	return wrong
}

func TestAnImportWaitsForItsShare(t *testing.T) {
	if wrong := slowImport(t); wrong != "" {
		t.Error(wrong)
	}
}

// smallBesideBulky sends a small write while a batch of large ones is open, and never runs.
func smallBesideBulky(t testing.TB) {
	s := start(t, Config{})
	open := &batch{done: make(chan struct{})}
	defer close(open.done)
	s.batches.mu.Lock()
	s.batches.byShard[shardAccess{0, writesBlindly, true, ""}] = open
	s.batches.mu.Unlock()
	s.dial().send("SET " + s.keyAt(0) + " " + strings.Repeat("v", bulkyBytes))
	s.await("the large write", func() bool {
		s.batches.mu.Lock()
		defer s.batches.mu.Unlock()
		return len(open.requests) == 1
	})
	s.dial().do("SET "+s.keyAt(0)+" small", "OK")
}

func TestOneShardLeavesMemoryForOthers(t *testing.T) { stuckWriters(t) }

func TestSmallWritesPassLargeOnes(t *testing.T) { smallBesideBulky(t) }
