package redis

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/redis/internal/budget"
)

const (
	// Commands of one connection are bulky if their arguments have more than bulkyBytes together.
	// Others take next to no memory, and are not merged with bulky ones.
	bulkyBytes = 4 << 10
	// argumentCopies is about how often the budget counts an argument until its command ends.
	argumentCopies = 5
	// stuckPart is the part of a command's timeout after which shards count as stuck.
	stuckPart = 4
)

// shardSet has a bit for each shard. Beyond 64 shards, some have the same.
type shardSet uint64

// shares divides a server's memory among the shards. The bulky commands that run at some shards may
// hold only as much as all commands leave free. Further ones wait, and fail if those shards are
// stuck. So they cannot use the memory up while a shard is down.
type shares struct {
	mu    sync.Mutex
	of    map[shardSet]*share
	total int
}

type share struct {
	held int
	// progressAt is when a command has last succeeded, or the first one has begun.
	progressAt time.Time
	waiting    []*claim
}

// claim is commands that wait for their share.
type claim struct {
	bytes   int
	granted chan struct{}
}

// take waits until commands may run, and counts their arguments. It fails if no command of their
// shards succeeds within the time stuck.
func (all *shares) take(shards shardSet, bytes int, memory *budget.Budget, stuck time.Duration) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.of[shards]
	if s == nil {
		s = &share{progressAt: time.Now()}
		all.of[shards] = s
	}
	c := &claim{bytes, make(chan struct{})}
	s.waiting = append(s.waiting, c)
	all.grant(s, memory)
	for slices.Contains(s.waiting, c) {
		left := stuck - time.Since(s.progressAt)
		if left <= 0 {
			s.waiting = slices.DeleteFunc(s.waiting, func(other *claim) bool { return other == c })
			return errShareUsed
		}
		all.mu.Unlock()
		select {
		case <-c.granted:
		case <-time.After(left):
		}
		all.mu.Lock()
	}
	return nil
}

// grant lets waiting commands run, in order. The first ones of a share always may.
func (all *shares) grant(s *share, memory *budget.Budget) {
	for len(s.waiting) > 0 && (s.held == 0 || s.held < memory.Limit()/argumentCopies-all.total) {
		c := s.waiting[0]
		s.waiting = s.waiting[1:]
		s.held += c.bytes
		all.total += c.bytes
		close(c.granted)
	}
}

// release undoes take.
func (all *shares) release(shards shardSet, bytes int, memory *budget.Budget, succeeded bool) {
	all.mu.Lock()
	defer all.mu.Unlock()
	s := all.of[shards]
	s.held -= bytes
	all.total -= bytes
	if succeeded {
		s.progressAt = time.Now()
	}
	all.grant(s, memory)
	if s.held == 0 {
		delete(all.of, shards)
	}
}

var errShareUsed = errors.New("the commands that wait for the same shards have used their share of this server's memory")

func argumentBytes(requests []request) (bytes int) {
	for i := range requests {
		calls := requests[i].calls()
		for j := range calls {
			for _, arg := range calls[j].args {
				bytes += len(arg)
			}
		}
	}
	return bytes
}
