//go:build compat && linux

package upgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/feature"
)

const accounts = 16

// Nodes are upgraded one after the other, with offloads, while clients of both builds move money
// between shards. No client sees an error, and each transaction takes effect exactly once.
func TestRollingUpgrade(t *testing.T) {
	t.Run("no setting", func(t *testing.T) { rollingUpgrade(t, "") })
	t.Run("async", func(t *testing.T) { rollingUpgrade(t, "async") }) // the kernels acknowledge entries throughout
}

func rollingUpgrade(t *testing.T, durability string) {
	withBuilds(t, func(t *testing.T, old, now build) {
		c := newCluster(t, 4)
		c.durability = durability
		c.startAll(old)
		stamp := c.checkStamps(old, now)
		watch := c.spawn(old, "watch.log", "watch", "count/", "--after", stamp, "-o", "json")
		b := c.startBank(old)
		b.awaitProgress()
		level := int(feature.LastRelease)
		c.awaitReplicas("all have the level of the release", func(r replica, _ bool) bool { return r.Level == level })

		for i, step := range []struct {
			node   int
			signal syscall.Signal
			to     build
		}{{0, syscall.SIGTERM, now}, {0, syscall.SIGTERM, old}, {0, syscall.SIGKILL, now}, {1, syscall.SIGTERM, now}, {2, syscall.SIGKILL, now}} {
			t.Logf("step %d: n%d is %v, and starts as %s", i, step.node, step.signal, step.to.anode)
			c.stop(step.node, step.signal)
			b.awaitProgress()
			if replicas, _, _ := status((step.node + 1) % 3); len(replicas) > 0 && replicas[0].Level != level {
				t.Fatalf("the level is %d and was %d, although a node has the old build", replicas[0].Level, level)
			}
			c.start(step.node, step.to)
			c.awaitReady()
			if durability == "" {
				c.checkDurability(step.node, "sync") // also after it has gone back
			} else {
				c.awaitOffloaded(step.node)
			}
			b.awaitProgress()
		}
		c.awaitNewestLevel()
		b.awaitProgress()
		c.await("a cluster that has run without the setting keeps encryption: required", func() error {
			if out, errs, _ := c.try(now, "status"); !strings.Contains(out, "encryption: required") {
				return errors.New(out + errs)
			}
			return nil
		})
		commits := b.finish()
		c.awaitEqualReplicas()
		c.await("the watch of the old build has seen each commit", func() error {
			log, err := os.ReadFile(c.path("watch.log"))
			if n := strings.Count(string(log), `"stamp"`); n != commits {
				return fmt.Errorf("%d of %d: %v; it ends with %s", n, commits, err, log[max(0, len(log)-500):])
			}
			return nil
		})
		c.must(watch.Kill())
		c.checkStamps(old, now)
	})
}

func (c *cluster) checkDurability(node int, want string) {
	c.t.Helper()
	var s struct{ Durability string }
	_, _, answer, err := ask(node, http.MethodGet, "/status", "")
	c.must(errors.Join(err, json.Unmarshal([]byte(answer), &s)))
	if s.Durability != want {
		c.t.Errorf("n%d has durability %s, want %s", node, s.Durability, want)
	}
}

// awaitOffloaded waits until the kernel has acknowledged entries for a node.
func (c *cluster) awaitOffloaded(node int) {
	c.t.Helper()
	c.await("the kernel acknowledges entries", func() error {
		replicas, _, err := status(node)
		for _, r := range replicas {
			if r.Offload.Offloaded > 0 {
				return nil
			}
		}
		return fmt.Errorf("%+v, %v", replicas, err)
	})
}

// checkStamps checks that a watch of each build goes on exactly after a stamp of the other. It
// returns a stamp of the old build.
func (c *cluster) checkStamps(old, now build) (stamp string) {
	c.t.Helper()
	type commit struct {
		Stamp   string
		Changes []struct{ Value string }
	}
	next := func(b build, args ...string) (one commit) {
		c.t.Helper()
		c.must(json.Unmarshal([]byte(c.run(b, append([]string{"watch", "mark", "--limit", "1", "-o", "json"}, args...)...)), &one))
		return one
	}
	stamp = next(old, "--follow").Stamp
	builds := []build{now, old, now, old}
	for i := range builds {
		c.run(old, "put", "mark", strconv.Itoa(i))
	}
	for i, b := range builds {
		one := next(b, "--after", stamp)
		if len(one.Changes) != 1 || one.Changes[0].Value != strconv.Itoa(i) {
			c.t.Fatalf("%s finds %+v after stamp %s, want the value %d", b.anode, one, stamp, i)
		}
		stamp = one.Stamp
	}
	return stamp
}

// bank moves money between accounts that begin with 0. Each teller counts its transfers in a key.
type bank struct {
	*cluster
	db      *client.Client
	readers *client.Client           // another one, because conflicts keep a client from sharing
	tellers map[string]*atomic.Int64 // acknowledged transfers
	bursts  atomic.Int64             // of the readers
	starved atomic.Int64             // readers for which the tellers pause
	stop    func()
}

func account(i int) string { return fmt.Sprint("account/", i) }

func (c *cluster) startBank(programs build) *bank {
	b := &bank{cluster: c, db: c.open(), readers: c.open(), tellers: map[string]*atomic.Int64{}}
	b.work(programs)
	return b
}

// work starts a teller for the commands and one for the Redis server of a build, one for the SDK of
// this tree, an auditor, and readers.
func (b *bank) work(programs build) {
	c := b.cluster
	server, stopServer := c.redis(programs)
	transfers := map[string]func(ctx context.Context, from, to, counter string) error{
		"command": func(_ context.Context, from, to, counter string) error {
			if _, errs, exit := c.try(programs, "txn", "get "+from, "add "+from+" -3", "add "+to+" 3", "add "+counter+" 1"); exit != 0 {
				return errors.New(errs)
			}
			return nil
		},
		"redis": func(ctx context.Context, from, to, counter string) error {
			_, err := server.TxPipelined(ctx, func(p redis.Pipeliner) error {
				return errors.Join(p.DecrBy(ctx, from, 5).Err(), p.IncrBy(ctx, to, 5).Err(), p.Incr(ctx, counter).Err())
			})
			return err
		},
		"sdk": b.transfer,
	}
	var stopped atomic.Bool
	var running sync.WaitGroup
	repeat := func(name string, step func(context.Context) error) {
		running.Go(func() {
			for ; !stopped.Load() && !c.t.Failed(); time.Sleep(5 * time.Millisecond) {
				ctx, cancel := context.WithTimeout(context.Background(), patience)
				if err := step(ctx); err != nil {
					c.t.Errorf("%s: %v", name, err)
				}
				cancel()
			}
		})
	}
	for name, transfer := range transfers {
		done := cmp.Or(b.tellers[name], new(atomic.Int64))
		b.tellers[name] = done
		repeat(name, func(ctx context.Context) error {
			for b.starved.Load() > 0 && ctx.Err() == nil {
				time.Sleep(5 * time.Millisecond)
			}
			two := rand.Perm(accounts)
			err := transfer(ctx, account(two[0]), account(two[1]), "count/"+name)
			if err == nil {
				done.Add(1)
			}
			return err
		})
	}
	repeat("auditor", func(ctx context.Context) error {
		time.Sleep(50 * time.Millisecond)
		defer b.pauseIfStarved()()
		return b.audit(ctx)
	})
	repeat("readers", func(ctx context.Context) error {
		time.Sleep(30 * time.Millisecond)
		defer b.pauseIfStarved()()
		return b.readTogether(ctx, b.readers)
	})
	b.stop = sync.OnceFunc(func() { stopped.Store(true); running.Wait(); stopServer() })
	c.t.Cleanup(b.stop)
}

// pauseIfStarved lets the tellers pause if a read takes long. On a busy machine
// the tellers can starve a reader.
func (b *bank) pauseIfStarved() (done func()) {
	late := time.AfterFunc(2*time.Second, func() { b.starved.Add(1) })
	return func() {
		if !late.Stop() {
			b.starved.Add(-1)
		}
	}
}

func (b *bank) transfer(ctx context.Context, from, to, counter string) error {
	return b.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		keys := []string{from, to, counter}
		values, err := tx.GetAll(ctx, keys...)
		for i, change := range []int{-7, 7, 1} {
			if err == nil {
				n, _ := strconv.Atoi(string(values[i])) // an absent key is 0
				err = tx.Put(ctx, keys[i], []byte(strconv.Itoa(n+change)))
			}
		}
		return err
	})
}

// audit checks that the sum of all accounts is 0.
func (b *bank) audit(ctx context.Context) error {
	pairs, err := b.db.Scan(ctx, client.ScanOptions{Prefix: "account/"})
	sum := 0
	for _, p := range pairs {
		n, bad := strconv.Atoi(string(p.Value))
		sum, err = sum+n, errors.Join(err, bad)
	}
	if err == nil && sum != 0 {
		return fmt.Errorf("the sum of the accounts is %d", sum)
	}
	return err
}

// awaitProgress waits until each teller has made more transfers, and the readers have read.
func (b *bank) awaitProgress() { b.t.Helper(); b.awaitMore(20, 3) }

func (b *bank) awaitMore(transfers, bursts int64) {
	b.t.Helper()
	bursts += b.bursts.Load()
	for name, done := range b.tellers {
		goal := done.Load() + transfers
		b.await("teller "+name+" goes on", func() error {
			if b.t.Failed() {
				b.t.FailNow()
			}
			if n := done.Load(); n < goal {
				return fmt.Errorf("%d of %d transfers", n, goal)
			}
			if n := b.bursts.Load(); n < bursts {
				return fmt.Errorf("%d of %d bursts of readers", n, bursts)
			}
			return nil
		})
	}
}

// finish stops the load, checks the accounts and the counters, and returns the number of transfers.
func (b *bank) finish() (transfers int) {
	b.t.Helper()
	b.stop()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	b.must(b.audit(ctx))
	for name, done := range b.tellers {
		if got, err := b.db.Get(ctx, "count/"+name); string(got) != fmt.Sprint(done.Load()) {
			b.t.Errorf("%d transfers of teller %s were acknowledged, and %s are stored: %v", done.Load(), name, got, err)
		}
		transfers += int(done.Load())
	}
	b.t.Logf("%d transfers", transfers)
	return transfers
}
