package main_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
)

var (
	memorySeed   = flag.Uint64("memory.seed", 1, "draws the loads of TestSlowNoLoadExceedsTheLimit")
	memoryRounds = flag.Int("memory.rounds", 1, "how often it runs each load")
	memoryFor    = flag.Duration("memory.for", time.Second, "how long a load lasts")
	memoryMiB    = flag.Int("memory.mib", 200, "the limit of each node")
	memoryShards = flag.Int("memory.shards", 1, "the number of shards")
)

// fullCluster is three nodes, each in a cgroup. Its data is in batches of keys.
type fullCluster struct {
	*processes
	groups [3]string
	db     *client.Client
	rand   *rand.Rand
	// sizes has the size of the values of each batch.
	sizes []int
}

// Full nodes get loads in a random order and with random sizes. The kernel must kill none.
func TestSlowNoLoadExceedsTheLimit(t *testing.T) {
	c := &fullCluster{processes: newProcesses(t), rand: rand.New(rand.NewPCG(*memorySeed, 0))}
	for i := range c.nodes {
		c.groups[i] = limitedGroup(t, *memoryMiB<<20)
		file, err := os.ReadFile(filepath.Join(c.dir, fmt.Sprint(i, ".yaml")))
		succeeds(t, err)
		c.write(fmt.Sprint(i, ".yaml"), strings.Replace(string(file), "shards: 2", fmt.Sprint("offload: off\nshards: ", *memoryShards), 1))
		c.startNode(i)
	}
	c.db = c.open()
	succeeds(t, c.db.Put(within(t, patience), "visits", []byte("0")))
	loads := []struct {
		name string
		run  func()
	}{
		{"batches", func() { c.during(c.overwrite) }},
		{"the last keys", func() {
			c.during(func(ctx context.Context, r *rand.Rand) error { return c.put(ctx, len(c.sizes)*(75+r.IntN(25))/100) })
		}},
		{"another size", c.thinOut},
		{"expiry", func() { c.during(c.expire) }},
		{"open snapshots", func() { c.during(c.overwrite, c.readSnapshot) }},
		{"watches", func() { c.during(c.overwrite, c.watch) }},
		{"a copy", c.copyToNode},
	}
	for range *memoryRounds {
		for _, i := range c.rand.Perm(len(loads)) {
			c.fill()
			loads[i].run()
			c.check(loads[i].name)
		}
	}
	c.changeLimits()
	c.countAndFree()
	c.check("the end")
}

func (c *fullCluster) startNode(i int) {
	node := spawn(c.t, exec.Command("/bin/sh", "-c", `echo $$ > "$0"/cgroup.procs && exec "$@"`, c.groups[i],
		binary, "serve", "--config", filepath.Join(c.dir, fmt.Sprint(i, ".yaml"))), math.MaxInt)
	c.nodes[i] = node
	c.t.Cleanup(func() { _ = node.End(syscall.SIGTERM) }) // which frees its shared memory
	await(c.t, "the node starts", func() bool { return strings.Contains(node.Log(), "node started") })
}

// check ends the test if a node has ended, or after an error.
func (c *fullCluster) check(after string, errs ...error) {
	c.t.Helper()
	var peaks [3]int
	for i, n := range c.nodes {
		if n == nil {
			continue
		}
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.Pid))
		_, peak, runs := strings.Cut(string(status), "VmHWM:")
		if !runs {
			c.t.Fatalf("%s: node %d has ended: %v\n%s", after, i, n.Wait(), n.Log())
		}
		_, _ = fmt.Sscan(peak, &peaks[i])
		peaks[i] >>= 10
	}
	if err := errors.Join(errs...); err != nil {
		c.t.Fatalf("%s: %v", after, err)
	} else if len(errs) == 0 {
		c.t.Logf("%s: up to %v MiB", after, peaks)
	}
}

func isFull(err error) bool { return err != nil && strings.Contains(err.Error(), "out of memory") }

// update changes each key of a batch, in one transaction.
func (c *fullCluster) update(ctx context.Context, batch int, change func(tx *client.Txn, i int, key string) error) error {
	return c.db.Update(ctx, func(_ context.Context, tx *client.Txn) (err error) {
		for i := 0; i < 256_000/(c.sizes[batch]+32) && err == nil; i++ {
			err = change(tx, i, fmt.Sprintf("data/%06d/%06d", batch, i))
		}
		return err
	})
}

// put writes the even keys of a batch. No load deletes them for good.
func (c *fullCluster) put(ctx context.Context, batch int, opts ...client.PutOption) error {
	value := make([]byte, c.sizes[batch])
	return c.update(ctx, batch, func(tx *client.Txn, i int, key string) error {
		if i%2 == 1 {
			return nil
		}
		return tx.Put(ctx, key, value, opts...)
	})
}

// fill adds batches with values of a random size until one is refused.
func (c *fullCluster) fill() {
	sizes := []int{8, 32, 200, 1000, 3000, 40_000}
	value := make([]byte, sizes[c.rand.IntN(len(sizes))])
	if len(c.sizes) == 0 { // most of the data: successive seeds have each size
		value = make([]byte, sizes[*memorySeed%uint64(len(sizes))])
	}
	for {
		ctx, batch := within(c.t, patience), len(c.sizes)
		c.sizes = append(c.sizes, len(value))
		err := c.update(ctx, batch, func(tx *client.Txn, _ int, key string) error { return tx.Put(ctx, key, value) })
		if isFull(err) {
			c.sizes = c.sizes[:batch]
			c.t.Logf("full with %d batches, the last with values of %d bytes", batch, len(value))
			return
		}
		c.check("fill", err)
	}
}

// during repeats each step in several goroutines for the time of a load.
func (c *fullCluster) during(steps ...func(context.Context, *rand.Rand) error) {
	end := time.Now().Add(*memoryFor)
	c.until(func() bool { return time.Now().After(end) }, steps...)
}

func (c *fullCluster) until(done func() bool, steps ...func(context.Context, *rand.Rand) error) {
	ctx, stop := context.WithTimeout(c.t.Context(), *memoryFor+2*patience)
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	for _, step := range steps {
		for range 4 + c.rand.IntN(8) {
			r := rand.New(rand.NewPCG(c.rand.Uint64(), 0))
			all.Go(func() {
				for ctx.Err() == nil {
					if err := step(ctx, r); err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrOverloaded) && !errors.Is(err, client.ErrTooOld) {
						c.t.Error(err)
						return
					}
				}
			})
		}
	}
	for ; !done(); time.Sleep(200 * time.Millisecond) {
		c.check("a load", ctx.Err())
	}
}

func (c *fullCluster) overwrite(ctx context.Context, r *rand.Rand) error {
	return c.put(ctx, r.IntN(len(c.sizes)))
}

// expire lets every eighth batch expire at once, and the others after the test.
func (c *fullCluster) expire(ctx context.Context, r *rand.Rand) error {
	batch, ttl := r.IntN(len(c.sizes)), 24*time.Hour
	if batch%8 == 0 {
		ttl = time.Millisecond
	}
	return c.put(ctx, batch, client.WithTTL(ttl))
}

func (c *fullCluster) readSnapshot(ctx context.Context, _ *rand.Rand) error {
	s, err := c.db.Snapshot(ctx)
	for ; err == nil; time.Sleep(10 * time.Millisecond) {
		_, err = s.Get(ctx, "visits")
	}
	return err
}

func (c *fullCluster) watch(ctx context.Context, r *rand.Rand) error {
	for _, err := range c.db.Watch(ctx, client.WatchOptions{Prefix: "data/"}) {
		if err != nil {
			return err
		}
		time.Sleep(time.Duration(r.IntN(20)) * time.Millisecond)
	}
	return nil
}

// thinOut deletes every other key, which leaves gaps in the heap, and fills the nodes again.
func (c *fullCluster) thinOut() {
	for batch := range c.sizes {
		ctx := within(c.t, patience)
		c.check("delete", c.update(ctx, batch, func(tx *client.Txn, i int, key string) error {
			if i%2 == 0 {
				return nil
			}
			return tx.Delete(ctx, key)
		}))
	}
	c.fill()
}

// copyToNode stops a node until it needs a snapshot, and lets it catch up under overwrites.
func (c *fullCluster) copyToNode() {
	i := c.rand.IntN(len(c.nodes))
	for batches := 2 * len(c.sizes); ; batches *= 2 {
		succeeds(c.t, c.nodes[i].End(syscall.SIGTERM))
		c.nodes[i] = nil
		var written atomic.Int64
		c.until(func() bool { return written.Load() > int64(batches) }, func(ctx context.Context, r *rand.Rand) error {
			err := c.overwrite(ctx, r)
			if err == nil {
				written.Add(1)
			}
			return err
		})
		c.startNode(i)
		missed, copied := c.status()[(i+1)%len(c.nodes)].Replicas, false
		c.until(func() bool {
			c.check("a copy", nil)
			caughtUp := true
			for shard, r := range c.status()[i].Replicas {
				caughtUp, copied = caughtUp && r.Log.Applied >= missed[shard].Log.Applied, copied || r.Snapshots.Restored > 0
			}
			return caughtUp
		}, c.overwrite)
		if copied {
			return
		}
	}
}

// changeLimits raises the limits of the cgroups, and lowers them again.
func (c *fullCluster) changeLimits() {
	set := func(mib int) {
		for i, group := range c.groups {
			file := filepath.Join(group, "memory.max")
			if _, err := os.Stat(file); err != nil {
				file = filepath.Join(group, "memory.limit_in_bytes")
			}
			succeeds(c.t, os.WriteFile(file, fmt.Append(nil, mib<<20), 0))
			defer await(c.t, "the node knows its limit", func() bool { return c.status()[i].Memory.Limit == int64(mib)<<20 })
		}
	}
	c.fill()
	before := len(c.sizes)
	set(*memoryMiB * 2)
	set(*memoryMiB * 5 / 4)
	await(c.t, "more data fits", func() bool {
		c.fill()
		return len(c.sizes) > before
	})
}

// countAndFree counts and deletes the data of full nodes beside a writer.
func (c *fullCluster) countAndFree() {
	ctx := within(c.t, 2*patience)
	var visits atomic.Int64
	c.until(func() bool {
		counted, err := c.db.Count(ctx, "data/000001/")
		c.check("count", err)
		deleted, err := c.db.DeletePrefix(ctx, "data/00000")
		if c.check("delete", err); counted == 0 || deleted < counted {
			c.t.Errorf("%d keys are counted, and %d deleted", counted, deleted)
		}
		return true
	}, func(ctx context.Context, _ *rand.Rand) (err error) {
		if time.Sleep(10 * time.Millisecond); visits.Add(1) < 1000 { // which the reserve holds
			_, err = c.db.Add(ctx, "visits", 1)
		}
		return err
	})
}
