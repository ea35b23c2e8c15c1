package torture

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// movedValue is the size of the values that move.
	movedValue = 1000
	// moveTime bounds one measured change of the shards.
	moveTime = 10 * time.Minute
)

// moves moves a third of the keys.
func (f *figures) moves(ctx context.Context) error { return f.compareMoves(ctx, "", &f.out.Move) }

// tag moves one hash tag that has all keys, and takes all writes. It is in the last slot, because a
// shard keeps its first ones.
func (f *figures) tag(ctx context.Context) error {
	for i := 0; ; i++ {
		if tag := fmt.Sprintf("{%d}", i); topology.SlotOf([]byte(tag)) == topology.Slots-1 {
			return f.compareMoves(ctx, tag, &f.out.TagMove)
		}
	}
}

// compareMoves goes from two shards to three and back, under a full load. All keys have a prefix.
func (f *figures) compareMoves(ctx context.Context, prefix string, out *Moves) error {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(f.Pairs+1)*moveTime)
	defer cancel()
	if err := f.fill(ctx, prefix, movedValue); err != nil {
		return err
	}
	g, stopLoad, err := f.startLoad(ctx, prefix)
	if err != nil {
		return err
	}
	defer stopLoad()
	stopWatch := f.startWatch(ctx, out)
	var moved []int
	changes, steady, err := pairs(f, func(move bool) (period, error) {
		if !move {
			return f.steady(ctx, g)
		}
		p, keys, err := f.reshard(ctx, g, prefix, 3-len(moved)%2)
		moved = append(moved, keys)
		return p, err
	})
	if err := errors.Join(err, stopWatch()); err != nil {
		return err
	}
	var took, waits, steadyWaits []time.Duration
	for i, c := range changes {
		took, waits, steadyWaits = append(took, c.Took), append(waits, c.Wait), append(steadyWaits, steady[i].Wait)
	}
	out.Keys, out.Moved, out.Errors = f.Keys, moved[0], g.failed.Load()
	out.Time, out.Wait, out.SteadyWait = spreadOf(took), spreadOf(waits), spreadOf(steadyWaits)
	out.Rate = median(len(took), func(i int) float64 { return float64(moved[i]) * movedValue / 1e6 / took[i].Seconds() })
	out.SteadyPuts = median(len(steady), func(i int) float64 { return steady[i].Puts })
	out.Puts = median(len(changes), func(i int) float64 { return changes[i].Puts / steady[i].Puts })
	return nil
}

// reshard measures one change, and returns how many keys it has moved.
func (f *figures) reshard(ctx context.Context, g *gauge, prefix string, shards int) (p period, moved int, err error) {
	before := make([]uint32, f.Keys)
	for i := range before {
		before[i] = f.db.ShardOf(filledKey(prefix, i))
	}
	if p, err = g.during(func() error { return f.lab.Operate(ctx, "rebalance", "--shards", strconv.Itoa(shards)) }); err != nil {
		return p, 0, err
	}
	wait.Sleep(ctx, time.Second) // requests that the last move has held back end after the command
	p.Wait = time.Duration(g.slowest.Load())
	for i, was := range before {
		if f.db.ShardOf(filledKey(prefix, i)) != was {
			moved++
		}
	}
	n, err := f.db.Count(ctx, prefix+filledPrefix)
	if err == nil && (n != int64(f.Keys) || moved == 0) {
		err = fmt.Errorf("%d shards have %d of %d keys, of which %d have moved", shards, n, f.Keys, moved)
	}
	if err != nil || f.Pairs == 1 {
		return p, moved, err
	}
	// The deletion of the old keys must not slow down the measurement without a move.
	return p, moved, until(ctx, "the sources have deleted the keys", func() bool {
		for _, r := range replicasOf(look(ctx, f.lab)) {
			if r.Slots.Foreign > 0 {
				return false
			}
		}
		return true
	})
}

// startWatch starts a writer that counts, and a watch of all shards that must see each count.
func (f *figures) startWatch(ctx context.Context, out *Moves) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	var both sync.WaitGroup
	var written error
	var reached atomic.Int64
	writer := countTask{Cluster: history.Cluster{Servers: f.lab.Servers(), Key: f.key}}
	both.Go(func() { written = writer.count(ctx) })
	both.Go(func() {
		for ; ctx.Err() == nil; wait.Sleep(ctx, watchEvery) {
			w := &watcher{watchTask: &watchTask{}, db: f.db, reached: &reached}
			if err := w.follow(ctx); ctx.Err() == nil {
				fmt.Fprintln(f.Log, "the watch has failed:", err)
				out.FailedWatches++
			}
			out.Watched += w.seen.Watched
		}
	})
	return func() error {
		late := awaitCount(ctx, f.db, &reached)
		cancel()
		both.Wait()
		return errors.Join(late, written)
	}
}

// awaitCount waits until a watch has reached the present count, which may still rise.
func awaitCount(ctx context.Context, db *client.Client, reached *atomic.Int64) error {
	ctx, cancel := context.WithTimeout(ctx, restTime)
	defer cancel()
	count, err := readCount(ctx, db)
	if err != nil {
		return err
	}
	return until(ctx, fmt.Sprint("the watch has seen count ", count), func() bool { return reached.Load() >= int64(count) })
}
