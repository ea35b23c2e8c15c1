package backup

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn/topology"
)

// retryPause is how long the copy of a checkpoint waits after a failure. Each attempt can fill a
// disk that would have room for the log.
const retryPause = 10 * time.Second

// followed is the backup of the journal of one shard.
type followed struct {
	*journal.Backup
	id topology.ID
	// copying: its checkpoints are being added. failed is the error of the last attempt, which has
	// ended at failedAt.
	copying  bool
	failed   error
	failedAt time.Time
}

// aside has the work that takes too long to delay the log.
type aside struct {
	sync.WaitGroup
	ctx  context.Context
	stop context.CancelFunc
	// turn lets one checkpoint be copied at a time.
	turn sync.Mutex
}

// copyAside adds the checkpoints of a shard in another goroutine. The caller holds mu.
func (b *Backup) copyAside(s *followed, add func(context.Context) error) {
	if s.copying || s.failed != nil && time.Since(s.failedAt) < retryPause {
		return
	}
	s.copying = true
	b.aside.Go(func() {
		b.aside.turn.Lock()
		defer b.aside.turn.Unlock()
		err := b.aside.ctx.Err()
		if err == nil {
			err = add(b.aside.ctx)
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		s.copying, s.failed, s.failedAt = false, err, time.Now()
	})
}

// finishAside adds the end of a shard that has left the node, in another goroutine.
func (b *Backup) finishAside(s *followed) {
	b.aside.Go(func() {
		err := s.Finish()
		b.mu.Lock()
		defer b.mu.Unlock()
		if err != nil && (s.Dir() != "" || !b.notFormed(s.id, err)) {
			b.unfinished = append(b.unfinished, fmt.Errorf("back up the end of %v, which has left the node: %w", s.id, err))
		}
	})
}

// failedAside returns what has gone wrong aside. The caller holds mu.
func (b *Backup) failedAside() []error {
	all := b.unfinished
	b.unfinished = nil
	for _, s := range b.shards {
		if s.failed != nil {
			all = append(all, fmt.Errorf("back up %v: %w", s.id, s.failed))
		}
	}
	return all
}
