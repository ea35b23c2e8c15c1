package history

import (
	"context"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wait"
)

// A crowd is many workers of one SDK client that begin at the same moment, so that they share
// requests. A client shares nothing while its keys are contended, so most transactions of a burst
// have a pair of keys to themselves. In the next burst it belongs to another worker.

const (
	// The crowd of the first process has ownPairs of the crowdPairs, and later ones have the rest.
	crowdPairs, ownPairs = 150, 100
	// burstLength is the number of transactions of each worker in a burst, and burstPause the time
	// between two bursts.
	burstLength = 3
	burstPause  = 200 * time.Millisecond
	// mixShare is the share of a crowd's transactions that come from the mix of workloads, and
	// strayShare that of those that use the pair of another worker.
	mixShare, strayShare = 0.01, 0.02
)

// crowd runs bursts until the context ends.
func (l *Load) crowd(ctx context.Context) {
	db, err := l.open(ctx, nil)
	for ; err != nil; db, err = l.open(ctx, nil) { // the cluster may be under faults
		if !wait.Sleep(ctx, burstPause) {
			return
		}
	}
	defer db.Close()
	from, pairs := 0, ownPairs
	if l.spec.Process > 1 {
		from, pairs = ownPairs, crowdPairs-ownPairs
	}
	var all sync.WaitGroup
	for n := range l.spec.Crowd {
		w := l.worker(db)
		all.Go(func() {
			for wait.Sleep(ctx, burstPause-time.Since(l.began)%burstPause) {
				first := n*burstLength + int(time.Since(l.began)/burstPause)
				for i := 0; i < burstLength && ctx.Err() == nil; i++ {
					l.stepOfCrowd(ctx, w, from+(first+i)%pairs)
				}
			}
		})
	}
	all.Wait()
	l.count(tallyOf(db))
}

// stepOfCrowd reads a pair of keys, and usually writes them.
func (l *Load) stepOfCrowd(ctx context.Context, w *programs.Worker, pair int) {
	if w.Chance(mixShare) {
		l.step(ctx, w)
		return
	}
	if w.Chance(strayShare) {
		pair = w.Rand.IntN(crowdPairs)
	}
	if w.UsePair(ctx, pair) {
		l.count(Tally{Done: map[string]int64{"crowd": 1}})
	}
}
