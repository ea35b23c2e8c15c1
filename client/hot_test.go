package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/txn"
)

// hotCluster has two shards in virtual time, with a hot key in the first.
type hotCluster struct {
	*distant
	ctx   context.Context
	key   string
	names atomic.Int64
}

func playHot(t *testing.T, play func(*hotCluster) error) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		h := &hotCluster{distant: newDistant(t, 2, 3, time.Millisecond), ctx: within(t, patience)}
		h.key = h.keyAt(0, "hot")
		if err := play(h); err != nil {
			wrong = err.Error()
		}
	})
	return wrong
}

func (h *hotCluster) otherKey() string { return h.keyAt(1, fmt.Sprint(h.names.Add(1), "/")) }

func (h *hotCluster) add(ctx context.Context, c *client.Client, _ int) error {
	return inUpdate(addToFirst)(ctx, c, h.key, h.otherKey())
}

// behind runs a pipelined Update with Attempts(1), whose first attempt reads the announced value
// "7". That is committed only if front is nil. The attempt then ends with rest, and later ones
// write "8".
func (h *hotCluster) behind(front, rest function) (read []string, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	db := h.open()
	db.Heat(h.key)
	h.must(db.Put(h.ctx, h.key, []byte("1")))
	var first sync.WaitGroup
	defer first.Wait()
	first.Go(func() {
		_ = db.Update(h.ctx, func(ctx context.Context, tx *client.Txn) error { // front may fail it
			err := errors.Join(second(tx.Get(ctx, h.key)), tx.Put(ctx, h.key, []byte("7")), tx.Put(ctx, h.otherKey(), nil))
			if front != nil {
				return front(ctx, tx)
			}
			return err
		}, client.Pipelined())
	})
	time.Sleep(h.trip / 2)
	err = db.Update(h.ctx, func(ctx context.Context, tx *client.Txn) error {
		value, err := tx.Get(ctx, h.key)
		read = append(read, string(value))
		if len(read) == 1 {
			return rest(ctx, tx)
		}
		return cmp.Or(err, h.put(ctx, tx))
	}, client.Pipelined(), client.Attempts(1))
	return read, err
}

func (h *hotCluster) put(ctx context.Context, tx *client.Txn) error {
	return tx.Put(ctx, h.key, []byte("8"))
}

func (h *hotCluster) failElsewhere(ctx context.Context, tx *client.Txn) error {
	return tx.CompareAndSwap(ctx, h.otherKey(), []byte("absent"), nil)
}

// reads expects what the attempts of behind read, for several ends of the first attempt.
func (h *hotCluster) reads(want string, front function, ends ...function) error {
	for i, rest := range ends {
		read, err := h.behind(front, rest)
		if got := strings.Join(read, " "); got != want || err != nil {
			return fmt.Errorf("end %d: the runs have read %s, want %s: %v", i, got, want, err)
		}
	}
	return nil
}

var hotScenarios = []struct {
	name, mutants string
	play          func(*hotCluster) error
}{
	{"a tentative value that comes true needs one run", "", func(h *hotCluster) error { return h.reads("7", nil, h.put) }},
	{"nothing follows from one that does not",
		"tentative-uncompared tentative-error-escapes tentative-panic-escapes tentative-costs-attempt tentative-read-commits tentative-fork-commits",
		func(h *hotCluster) error {
			forked := errors.New("no fork")
			err := h.reads("7 1", h.failElsewhere,
				func(ctx context.Context, tx *client.Txn) error {
					time.Sleep(10 * h.trip) // the leader forgets the turn, so only the log can notice
					return h.put(ctx, tx)
				},
				h.put, h.failElsewhere,
				func(context.Context, *client.Txn) error { return nil },
				func(context.Context, *client.Txn) error { return errors.New("it is 7") },
				func(context.Context, *client.Txn) error { panic("it is 7") },
				func(ctx context.Context, tx *client.Txn) error { return tx.Put(ctx, h.otherKey(), nil) },
				func(_ context.Context, tx *client.Txn) error {
					tx.Rollback()
					return errors.New("it is 7")
				},
				func(ctx context.Context, tx *client.Txn) error {
					forked = tx.Fork().Commit(ctx)
					return nil
				})
			if err == nil && !errors.Is(forked, client.ErrConflict) {
				return fmt.Errorf("a fork: %v", forked)
			}
			return err
		}},
	{"a run needs committed values for more than a plain write", "tentative-version-trusted tentative-operation-commits", func(h *hotCluster) error {
		return h.reads("7 7", nil,
			func(ctx context.Context, tx *client.Txn) error { return tx.Add(ctx, h.key, 1) },
			func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(second(tx.Expires(ctx, h.key)), h.put(ctx, tx))
			})
	}},
	{"an uncommitted value has no version", "uncommitted-has-version", func(h *hotCluster) error {
		var shown client.Version
		err := h.reads("7 7", nil, func(ctx context.Context, tx *client.Txn) error {
			p, _ := tx.Lookup(ctx, h.key)
			shown = p.Version
			return h.put(ctx, tx)
		})
		if shown != 0 {
			return fmt.Errorf("it has version %d", shown)
		}
		return err
	}},
	{"all calls end beside a pipeline with failures, and none is lost", "every-run-pipelined", func(h *hotCluster) error {
		var raised, longest atomic.Int64
		callers := h.callers(8, 1)
		h.run(callers, 160, func(ctx context.Context, c *client.Client, i int) error {
			var opts []client.Option
			if c != callers[0] {
				opts = append(opts, client.Pipelined())
			}
			runs := int64(0)
			err := c.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				runs++
				if i%8 == 0 {
					_ = h.failElsewhere(ctx, tx) // the commit fails
				}
				return raise(ctx, tx, h.key, h.otherKey())
			}, append(opts, client.Attempts(6))...)
			if err == nil {
				raised.Add(1)
			}
			if i > 40 && c != callers[0] && runs > 2 {
				longest.Store(runs)
			}
			return nil
		})
		value, err := callers[0].Get(h.ctx, h.key)
		if string(value) != fmt.Sprint(raised.Load()) || raised.Load() < 140 || longest.Load() > 0 {
			return fmt.Errorf("the key is %s after %d commits, with up to %d runs", value, raised.Load(), longest.Load())
		}
		return err
	}},
	{"additions wait for nobody, also after a turn, and until the key has cooled",
		"last-asks-for-turn last-turn-is-stable hot-only-by-waits", func(h *hotCluster) error {
			callers := h.callers(12, 1)
			took := h.run(callers, 800, func(ctx context.Context, c *client.Client, i int) error {
				if i == 60 {
					c.Heat(h.key)
					return inUpdate(raise)(ctx, c, h.key, h.otherKey())
				}
				return h.add(ctx, c, i)
			})
			if longest := slices.Max(took.calls); longest > 4 {
				return fmt.Errorf("an addition takes %v round trips", longest)
			}
			time.Sleep(2 * time.Second)
			before := callers[0].Stats().HotCommits
			h.run(callers[:1], 20, h.add)
			if more := callers[0].Stats().HotCommits - before; more > 1 {
				return fmt.Errorf("%d commits of a single caller take the longer way", more)
			}
			return nil
		}},
	{"a burst of one client does not make it forget the key", "bursts-begin-cold parts-do-not-overlap", func(h *hotCluster) error {
		const callers = 6 // they fit into one transaction
		db := h.open()
		h.run(slices.Repeat([]*client.Client{db}, 16), 1000, h.add)
		for burst := range 3 {
			time.Sleep(2 * time.Second)
			var adds errgroup.Group
			db.Controls().WhileIterating(callers, func() {
				for i := range callers {
					adds.Go(func() error { return h.add(h.ctx, db, i) })
				}
			})
			began := time.Now()
			if err := adds.Wait(); err != nil || time.Since(began) > 5*h.trip {
				return fmt.Errorf("burst %d takes %v: %v", burst, time.Since(began), err)
			}
		}
		return nil
	}},
	{"nor does a burst of many clients", "bursts-begin-cold", func(h *hotCluster) error {
		callers := h.callers(12, 1)
		h.run(callers, 120, h.add)
		time.Sleep(2 * time.Second)
		if longest := slices.Max(h.run(callers, 36, h.add).calls); longest > 5 {
			return fmt.Errorf("an addition takes %v round trips", longest)
		}
		return nil
	}},
	{"a writer that loses in spite of its turn joins the queue of the winner", "two-queues-stay-apart", func(h *hotCluster) error {
		keys, callers := []string{h.key, h.otherKey()}, h.callers(2, 1)
		for range 2 {
			var writes errgroup.Group
			for i, c := range callers {
				c.Heat(keys[i])
				writes.Go(func() error { return inUpdate(overwrite)(h.ctx, c, keys[0], keys[1]) })
				time.Sleep(h.trip / 16)
			}
			h.must(writes.Wait())
			time.Sleep(10 * h.trip)
		}
		if !callers[1].IsHot(keys[0]) {
			return errors.New("it will not ask for a turn at the key that it has lost twice")
		}
		return nil
	}},
	{"merged additions each check their own sum", "parts-add-to-one-value merged-sums-mixed", func(h *hotCluster) error {
		const stock = 200
		var sums sync.Map
		var sold, twice atomic.Int64
		callers := h.callers(1, 16)
		h.run(callers, stock+20, func(ctx context.Context, c *client.Client, _ int) error {
			tx := c.Begin()
			err := cmp.Or(tx.AddWithin(ctx, h.key, 1, 0, stock), tx.PutIfAbsent(ctx, h.otherKey(), nil), tx.Commit(ctx))
			if errors.Is(err, client.ErrConditionFailed) {
				return nil
			}
			sold.Add(1)
			if _, known := sums.LoadOrStore(tx.Sum(h.key), true); known {
				twice.Add(1)
			}
			return err
		})
		if s := callers[0].Stats(); sold.Load() != stock || twice.Load() > 0 || s.Merged == 0 || s.HotCommits == 0 {
			return fmt.Errorf("%d are sold, %d of them twice: %+v", sold.Load(), twice.Load(), s)
		}
		return nil
	}},
	{"bounds hold", "bounds-only-at-the-end put-lifts-bounds", func(h *hotCluster) error {
		return checkBounds(h.t)
	}},
}

func checkBounds(t testing.TB) error {
	f := newFake(t, 2)
	db, ctx, from, to := f.open(), within(t, patience), f.keyAt(0, "from"), f.keyAt(1, "to")
	if sum, err := db.AddWithin(ctx, from, 10, 0, 10); sum != 10 || err != nil {
		return fmt.Errorf("the first sum is %d: %v", sum, err)
	}
	withdraw := func(amount int64, then function) error {
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return cmp.Or(tx.AddWithin(ctx, from, -amount, 0, math.MaxInt64), tx.Add(ctx, to, amount), then(ctx, tx))
		})
	}
	refund := func(ctx context.Context, tx *client.Txn) error { return tx.Add(ctx, from, 5) }
	reset := func(ctx context.Context, tx *client.Txn) error { return tx.Put(ctx, from, nil) }
	for i, err := range []error{
		second(db.AddWithin(ctx, from, 1, 0, 10)), second(db.AddWithin(ctx, from, math.MaxInt64, 0, math.MaxInt64)),
		withdraw(11, refund), withdraw(11, reset), withdraw(11, inSteps(from)),
		withdraw(11, func(ctx context.Context, tx *client.Txn) error { return scanPrefix(ctx, tx, from) }),
		withdraw(0, func(ctx context.Context, tx *client.Txn) error {
			return cmp.Or(tx.Delete(ctx, from), tx.AddWithin(ctx, from, -1, 0, 10))
		}),
	} {
		if e, ok := errors.AsType[*client.Error](err); !ok || !errors.Is(err, client.ErrConditionFailed) || e.Key != from ||
			!strings.Contains(err.Error(), "the sum would not be") {
			return fmt.Errorf("excess %d: %v", i, err)
		}
	}
	if _, err := db.AddWithin(ctx, from, 1, 1, 0); !errors.Is(err, client.ErrInvalid) {
		return fmt.Errorf("empty bounds: %v", err)
	}
	err := withdraw(10, refund)
	if values, _ := db.GetMulti(ctx, from, to); fmt.Sprintf("%s", values) != "[5 10]" {
		return fmt.Errorf("the accounts have %s: %v", values, err)
	}
	return err
}

// raise reads keys in one call, and writes each with the next number.
func raise(ctx context.Context, tx *client.Txn, keys ...string) error {
	values, err := tx.GetAll(ctx, keys...)
	for i, v := range values {
		n, _ := txn.ParseNumber(v)
		err = errors.Join(err, tx.Put(ctx, keys[i], txn.Number(n+1)))
	}
	return err
}

func TestHotKeys(t *testing.T) {
	for _, s := range hotScenarios {
		if wrong := playHot(t, s.play); wrong != "" {
			t.Errorf("%s: %s", s.name, wrong)
		}
	}
}
