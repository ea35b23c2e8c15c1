package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const loadsLimit = 1000 << 20

// savedShard is how many MiB a shard has at most during its load, and at the end.
type savedShard struct{ most, last int64 }

// loadScene is a process whose heap has nothing but the data of loads.
type loadScene struct {
	mu         sync.Mutex
	heap, peak int64
	tries      int
	errs       error
}

func (s *loadScene) add(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heap += bytes
	s.peak = max(s.peak, s.heap)
}

// loadAll loads some shards, all at once. other is memory that is no data.
func loadAll(t *testing.T, other int64, shards ...savedShard) *loadScene {
	s := &loadScene{heap: other << 20}
	synctest.Test(t, func(*testing.T) {
		m := NewMemory(loadsLimit, 1)
		loads := NewLoads(m, true)
		loads.heap = func(bool) int64 {
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.heap
		}
		var all sync.WaitGroup
		for _, shard := range shards {
			all.Go(func() {
				err := loads.Run(func(holds func(int64) error) error { return s.load(m, shard, holds) })
				s.mu.Lock()
				defer s.mu.Unlock()
				s.errs = errors.Join(s.errs, err)
			})
		}
		all.Wait()
	})
	return s
}

func (s *loadScene) load(m *Memory, shard savedShard, holds func(int64) error) error {
	s.mu.Lock()
	s.tries++
	s.mu.Unlock()
	for data := int64(1); data <= shard.most; data++ {
		time.Sleep(time.Millisecond)
		s.add(1 << 20)
		if err := holds(data << 20); err != nil {
			time.Sleep(100 * time.Millisecond) // the others must wait for its memory
			s.add(-data << 20)
			return err
		}
	}
	s.add((shard.last - shard.most) << 20)
	m.Share()(shard.last << 20)
	return nil
}

func TestLoadsThatDoNotFitTogetherTakeTurns(t *testing.T) {
	for range 5 {
		if wrong := crowdedLoads(t); wrong != "" {
			t.Error(wrong)
		}
	}
}

func crowdedLoads(t *testing.T) string {
	shards := make([]savedShard, 4+rand.IntN(61))
	for i := range shards {
		shards[i] = savedShard{most: 300 + rand.Int64N(200), last: rand.Int64N(5)}
	}
	s := loadAll(t, 0, shards...)
	if s.errs != nil || s.peak > loadsLimit || s.tries >= 2*len(shards) {
		return fmt.Sprintf("%v: a peak of %d MiB, %d tries: %v", shards, s.peak>>20, s.tries, s.errs)
	}
	return ""
}

func TestLoadsThatFitRunOnce(t *testing.T) {
	if s := loadAll(t, 0, slices.Repeat([]savedShard{{50, 50}}, 16)...); s.errs != nil || s.tries != 16 {
		t.Errorf("%d tries: %v", s.tries, s.errs)
	}
}

func TestALoadThatCannotFitFails(t *testing.T) {
	if wrong := oversizedLoad(t); wrong != "" {
		t.Error(wrong)
	}
}

func oversizedLoad(t *testing.T) string {
	s := loadAll(t, 0, savedShard{400, 400}, savedShard{700, 0})
	if !errors.Is(s.errs, ErrTooLarge) || s.peak > loadsLimit {
		return fmt.Sprintf("a peak of %d MiB: %v", s.peak>>20, s.errs)
	}
	return ""
}

func TestANodeLoadsAsMuchAsItAccepts(t *testing.T) {
	if wrong := loadBesideOthers(t); wrong != "" {
		t.Error(wrong)
	}
}

func loadBesideOthers(t *testing.T) string {
	if s := loadAll(t, 900, savedShard{20, 20}, savedShard{20, 20}); s.errs != nil {
		return s.errs.Error()
	}
	return ""
}

func TestTheBuffersOfLoadsFitIntoTheLimit(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(64))
	for limit, want := range map[int64]int{0: 64, 100 << 20: 1, 640 << 20: 5, 64 << 30: 64} {
		if got := NewLoads(NewMemory(limit, 64), true).Together(); got != want {
			t.Errorf("%d loads with a limit of %d MiB, want %d", got, limit>>20, want)
		}
	}
}
