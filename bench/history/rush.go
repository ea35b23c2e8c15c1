package history

import (
	"context"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wait"
)

const (
	// In a rush, each of rushWorkers makes rushLength transactions at one key. The kind changes
	// after rushesOfAKind of them.
	rushWorkers, rushLength, rushesOfAKind = 6, 8, 3
	rushPause                              = 300 * time.Millisecond
)

// rush runs rushes until the context ends.
func (l *Load) rush(ctx context.Context) {
	var workers []*programs.Worker
	for i := range rushWorkers {
		workers = append(workers, l.worker(l.dbs[i%len(l.dbs)]))
	}
	for n := 0; wait.Sleep(ctx, rushPause); n++ {
		var all sync.WaitGroup
		for _, w := range workers {
			w.Generation = int(time.Since(l.began) / listAge)
			all.Go(func() {
				for i := 0; i < rushLength && ctx.Err() == nil; i++ {
					w.Rush(ctx, (l.spec.Round+n/rushesOfAKind)%programs.Rushes)
				}
			})
		}
		all.Wait()
	}
}
