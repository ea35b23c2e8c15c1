package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/internal/wait"
)

const (
	lockName, lockCounter = "locks/l", "locks/counter"
	lockTTL               = 600 * time.Millisecond
	// guardedWork is the time between a guard and its commit, in which most pauses begin.
	guardedWork = 30 * time.Millisecond
)

// lockTask contends for a lock, as a mutex and as an election. Its owners ignore their contexts,
// so only the guard stops them.
type lockTask struct {
	Cluster history.Cluster `json:"cluster"`
	// Limit is how long the last term may take, which begins when faults and load have ended.
	Limit time.Duration `json:"limit"`
	// Bulk lets the client of the election also make [bulkWrites].
	Bulk bool `json:"bulk"`
}

// run returns all terms. ctx outlasts the faults.
func (t *lockTask) run(ctx, faults context.Context) ([]term, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(faults, func() { time.AfterFunc(t.Limit, cancel) })
	var all errgroup.Group
	var terms [2][]term
	for i := range terms {
		all.Go(func() error {
			for {
				err := t.contend(ctx, faults, i == 0, &terms[i])
				// A client keeps a stamp of wrong clocks, and a full shard refuses waiters.
				passing := errors.Is(err, client.ErrClock) || errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrOverloaded) ||
					errors.Is(err, client.ErrOutcomeUnknown) || errors.Is(err, lock.ErrLost)
				if !passing || !wait.Sleep(ctx, guardedWork) {
					return err
				}
			}
		})
	}
	err := all.Wait()
	return slices.Concat(terms[:]...), err
}

// contend serves terms with a new client, until one has begun after the faults.
func (t *lockTask) contend(ctx, faults context.Context, elected bool, terms *[]term) (err error) {
	db, err := client.Open(ctx, client.Config{Servers: t.Cluster.Servers, Key: t.Cluster.Key})
	if err != nil {
		return err
	}
	defer db.Close()
	if t.Bulk && elected {
		writing, stop := context.WithCancel(faults)
		var bulk errgroup.Group
		bulk.Go(func() error { return bulkWrites.run(writing, db) })
		defer func() {
			stop()
			err = cmp.Or(bulk.Wait(), err)
		}()
	}
	last := false
	serve := func(_ context.Context, held *lock.Lock) error {
		last, *terms = faults.Err() != nil, append(*terms, term{Token: held.Token()})
		now := &(*terms)[len(*terms)-1]
		return errors.Join(now.count(ctx, db, held), now.count(ctx, db, held))
	}
	for err == nil && !last {
		var held *lock.Lock
		if elected {
			err = lock.Lead(ctx, db, lockName, "candidate", lockTTL, serve)
		} else if held, err = tryOrAcquire(ctx, db); err == nil {
			err = errors.Join(serve(ctx, held), held.Release())
		}
	}
	return err
}

func tryOrAcquire(ctx context.Context, db *client.Client) (*lock.Lock, error) {
	held, err := lock.TryAcquire(ctx, db, lockName, "", lockTTL)
	if errors.Is(err, lock.ErrHeld) {
		return lock.Acquire(ctx, db, lockName, lockTTL)
	}
	return held, err
}

// count makes a guarded addition.
func (t *term) count(ctx context.Context, db *client.Client, held *lock.Lock) error {
	var guarded *client.Txn
	var stamp client.Stamp
	err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if err := held.Guard(ctx, tx); err != nil {
			return err
		}
		guarded = tx
		wait.Sleep(ctx, guardedWork)
		return tx.Add(ctx, lockCounter, 1)
	}, client.StampTo(&stamp))
	if t.Fenced = t.Fenced || guarded != nil && errors.Is(err, lock.ErrLost); err != nil {
		return err
	}
	if t.Last, t.Stamp = guarded.Sum(lockCounter), stamp; t.First == 0 {
		t.First = t.Last
	}
	return nil
}

// withLocks plays faults while two processes contend for a lock. They are paused in turn, for
// longer than the lock lasts. Their last terms begin after calm, which ends the other load: nobody
// can keep a lock for [lockTTL] in a cluster that answers more slowly than that.
func (r *run) withLocks(ctx context.Context, faults func() error, calm func()) (err error) {
	// Beside an operator, bulk writes would displace the history of the watch.
	contend := &lockTask{r.admin, r.Plan.patience(restTime), r.Plan.Ballast > 0 && r.operator == nil}
	var rivals [2]*process
	for i := range rivals {
		if rivals[i], err = r.launch(ctx, task{Lock: contend}); err != nil {
			return err
		}
		defer rivals[i].kill()
	}
	during, end := context.WithCancel(ctx)
	var pausing sync.WaitGroup
	pausing.Go(func() {
		for i := 0; wait.Sleep(during, lockTTL); i = 1 - i {
			_ = rivals[i].cmd.Process.Signal(syscall.SIGSTOP) // finish reports one that has ended
			wait.Sleep(during, 2*lockTTL)
			_ = rivals[i].cmd.Process.Signal(syscall.SIGCONT)
		}
	})
	err = faults()
	end()
	pausing.Wait()
	if err != nil {
		return err
	}
	calm()
	if r.failed() {
		return nil
	}
	for _, p := range rivals {
		var terms []term
		if err := p.finish(&terms); err != nil {
			r.fail(fmt.Sprint("contend for a lock: ", err))
		}
		r.terms = append(r.terms, terms...)
	}
	r.failOn(judgeTerms(r.terms))
	r.report.Grants, r.report.Fenced = len(r.terms), len(slices.DeleteFunc(slices.Clone(r.terms), func(t term) bool { return !t.Fenced }))
	return nil
}
