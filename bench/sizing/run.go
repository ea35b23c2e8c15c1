package sizing

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/internal/wait"
)

const (
	loaders, batchBytes = 4, 256_000
	callers             = 64 // of single puts
	keyBytes            = 23 // on average
)

// system is three servers with the same data.
type system interface {
	// measure starts the servers, takes all figures, and removes the servers.
	measure(ctx context.Context) error
	// write stores pairs in one transaction or pipeline.
	write(ctx context.Context, pairs map[string][]byte) error
	// inStep waits until the servers have all keys and all earlier writes.
	inStep(ctx context.Context, servers ...int) error
}

// run measures one system at one size. It has the steps that both systems share.
type run struct {
	plan    *Plan
	keys    int
	note    func(figure string, value float64)
	system  system
	group   *launch.Group
	data    *workload.Workload
	written atomic.Int64 // bytes of keys and values
}

func (r *run) measure(ctx context.Context, name string) (err error) {
	if r.data, err = workload.New(workload.Config{Name: "put", Keys: r.keys, ValueBytes: r.plan.ValueBytes}); err != nil {
		return err
	}
	// The limit ends a run that is stuck: ten minutes, and a second for each MB in memory.
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute+time.Duration(r.keys)*time.Duration(r.plan.ValueBytes+150)*time.Microsecond)
	defer cancel()
	if r.system = (&anodeSystem{run: r}); name == "redis" {
		r.system = &redisSystem{run: r}
	}
	return r.system.measure(ctx)
}

// await polls until a condition holds. It fails if a server ends.
func (r *run) await(ctx context.Context, server int, what string, holds func() bool) error {
	for !holds() {
		if !wait.Sleep(ctx, 50*time.Millisecond) {
			return fmt.Errorf("wait until server %d %s: %w", server, what, ctx.Err())
		}
		if err := r.group.Check(); err != nil {
			return err
		}
	}
	return nil
}

// steps calls functions until one fails.
func steps(all ...func() error) error {
	for _, step := range all {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// timed notes how long some steps take.
func (r *run) timed(figure string, all ...func() error) error {
	began := time.Now()
	if err := steps(all...); err != nil {
		return fmt.Errorf("measure %s: %w", figure, err)
	}
	r.note(figure, time.Since(began).Seconds())
	return nil
}

// put writes random values to a range of keys, which wraps around.
func (r *run) put(ctx context.Context, g *workload.Generator, from, to int) error {
	pairs := map[string][]byte{}
	for n := from; n < to; n++ {
		op := g.Load(uint64(n % r.keys))
		pairs[op.Writes[0]] = bytes.Clone(op.Value)
	}
	defer r.written.Add(int64(len(pairs) * r.pairBytes()))
	return r.system.write(ctx, pairs)
}

func (r *run) pairBytes() int { return keyBytes + r.plan.ValueBytes }

// bulk writes a number of pairs in batches.
func (r *run) bulk(ctx context.Context, pairs, writers int) error {
	batch := min(r.keys, max(1, batchBytes/r.pairBytes()))
	all, ctx := errgroup.WithContext(ctx)
	for i := range writers {
		all.Go(func() (err error) {
			for g, n := r.data.Generator(i), i*batch; n < pairs && err == nil; n += writers * batch {
				err = r.put(ctx, g, n, min(n+batch, pairs))
			}
			return err
		})
	}
	return all.Wait()
}

// load times the bulk load, and notes the average memory and disk use of a server after it.
func (r *run) load(ctx context.Context) error {
	err := r.timed("load_s", func() error { return r.bulk(ctx, r.keys, loaders) }, func() error { return r.system.inStep(ctx, 0, 1, 2) })
	if err != nil {
		return err
	}
	var memory, disk float64
	for _, p := range r.group.Processes {
		var size, resident float64
		pages, failed := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.PID()))
		if _, err := fmt.Sscan(string(pages), &size, &resident); err != nil {
			return cmp.Or(failed, err)
		}
		memory += resident * float64(os.Getpagesize())
	}
	err = filepath.Walk(r.group.Dir, func(_ string, file fs.FileInfo, err error) error {
		if err == nil { // servers remove files meanwhile
			disk += float64(file.Size())
		}
		return nil
	})
	r.note("memory_mb", memory/launch.Nodes/1e6)
	r.note("disk_mb", disk/launch.Nodes/1e6)
	return err
}

// steadyRate is the rate of puts during a restart: 1,000 a second, and at most 1 MB.
func (r *run) steadyRate() float64 { return min(1000, 1e6/float64(r.plan.ValueBytes)) }

// underPuts runs steps beside an open loop of puts, and returns their p99 in milliseconds. A
// latency begins when the put is due. Puts that are overdue at the end count with their wait.
func (r *run) underPuts(ctx context.Context, rate float64, all ...func() error) (float64, error) {
	running, stop := context.WithCancel(ctx)
	var writers errgroup.Group
	var took [callers][]time.Duration
	began := time.Now()
	for i := range callers {
		writers.Go(func() (err error) {
			for g, n := r.data.Generator(loaders+i), i; err == nil; n += callers {
				due := began.Add(time.Duration(float64(n) / rate * float64(time.Second)))
				if running.Err() == nil && wait.Sleep(running, time.Until(due)) {
					err = r.put(ctx, g, n, n+1)
				} else if time.Now().Before(due) {
					break
				}
				took[i] = append(took[i], time.Since(due))
			}
			return err
		})
	}
	err := steps(all...)
	stop()
	err = cmp.Or(err, writers.Wait())
	sorted := slices.Concat(took[:]...) // has at least the first put, which is due at once
	slices.Sort(sorted)
	return sorted[len(sorted)*99/100].Seconds() * 1000, err
}

func (r *run) stop(server int) { r.group.Processes[server].Stop(time.Minute) }

// empty stops a server and deletes its data. It waits until the disk has freed the blocks, which
// would stall the other servers on it during the next measurement.
func (r *run) empty(server int) error {
	r.stop(server)
	defer syscall.Sync()
	return cmp.Or(os.RemoveAll(r.group.DataDir(server)), os.Mkdir(r.group.DataDir(server), 0o700))
}

// rejoin starts a stopped server, and waits until it is in step.
func (r *run) rejoin(ctx context.Context, server int) error {
	if err := r.group.Respawn(server); err != nil {
		return err
	}
	return r.system.inStep(ctx, server)
}

func (r *run) checkCount(found int64, err error) error {
	if err == nil && found != int64(r.keys) {
		return fmt.Errorf("found %d keys instead of %d", found, r.keys)
	}
	return err
}
