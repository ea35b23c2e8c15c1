package lock

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
)

// hook is an observer that shows each operation that has ended to a function.
type hook func(context.Context, client.Result)

func (hook) Begin(ctx context.Context, _ client.Op) context.Context { return ctx }

func (h hook) End(ctx context.Context, r client.Result) { h(ctx, r) }

// keyAt returns a key in the shard of the lock, or in the other one.
func (s *scene) keyAt(same bool) string {
	for i := 0; ; i++ {
		if key := fmt.Sprint("key", i); (s.db.ShardOf(key) == s.db.ShardOf(s.at.owner())) == same {
			return key
		}
	}
}

// scan lets a transaction scan all keys.
func scan(ctx context.Context, tx *client.Txn) error {
	for _, err := range tx.Scan(ctx, client.ScanOptions{}) {
		if err != nil {
			return err
		}
	}
	return nil
}

// inATurn runs a transaction that scans all keys. It loses attempts to a writer until it has a turn
// at them, and then calls fn with a time before that turn. It returns how many further attempts it
// has needed.
func (s *scene) inATurn(lost int, fn func(before time.Time)) (more int) {
	runs := 0
	var before time.Time
	see(s.db.Update(s.ctx, func(ctx context.Context, tx *client.Txn) error {
		runs++
		err := errors.Join(scan(ctx, tx), tx.Put(ctx, "result", nil))
		switch {
		case runs <= lost:
			env.Sleep(ctx, env.System{}, 100*time.Millisecond) // the turn lasts twice as long
			err = errors.Join(err, s.db.Put(ctx, s.keyAt(true), nil))
			before = time.Now()
		case runs == lost+1:
			fn(before)
		}
		return err
	}) == nil, "the transaction commits")
	return runs - lost - 1
}

// renewsAtOnce reports whether a renewal succeeds before the turn of inATurn can have ended. It
// counts from a time before the turn, because a busy machine may delay each later step.
func renewsAtOnce(ctx context.Context, db *client.Client, p *place, before time.Time) bool {
	deadline := before.Add(190 * time.Millisecond)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return db.Update(ctx, p.renew) == nil && time.Now().Before(deadline)
}

var storiesOfServices = []story{
	{"a waiter that gives up tells of its lost places", "lost-places-untold", func(s *scene) {
		ctx, giveUp := context.WithCancel(s.ctx)
		defer giveUp()
		places := 0
		_, err := acquire(ctx, s.db, "l", minTTL, func(context.Context, *place) (client.Stamp, error) {
			places++
			if places == 3 {
				giveUp()
			}
			return client.Stamp{}, ErrLost
		})
		see(errors.Is(err, context.Canceled) && strings.Contains(err.Error(), "lost before: 2"), "the error counts them: ", err)
	}},
	{"a caller that gives up after any step leaves nothing", "number-stays", func(s *scene) {
		var steps atomic.Int64
		var giveUp context.CancelFunc
		db := s.observed(hook(func(context.Context, client.Result) {
			if steps.Add(-1) == 0 {
				giveUp()
			}
		}))
		for n, granted := int64(1), false; !granted; n++ {
			var ctx context.Context
			ctx, giveUp = context.WithCancel(s.ctx)
			steps.Store(n)
			l, err := Acquire(ctx, db, "l", time.Hour)
			granted = err == nil
			if granted {
				_ = l.Release()
			}
			giveUp()
			s.has("", 0)
		}
	}},
	{"closing a client ends its lock and its waits", "lock-outlives-client closed-lock-stays", func(s *scene) {
		cfg := s.Config()
		cfg.CloseWait = s.left()
		db := must(client.Open(s.ctx, cfg))
		l := must(Acquire(s.ctx, db, "l", time.Hour))
		defer func() { _ = l.Release() }()
		ended := make(chan error, 1)
		go func() { ended <- Campaign(s.ctx, db, "l", "ann", time.Hour, nil) }()
		s.has("place/", 2)
		_ = db.Close()
		see(l.Context().Err() != nil && errors.Is(l.Unlock(), ErrLost), "the lock is lost")
		see(errors.Is(<-ended, client.ErrClosed), "the candidate ends")
		s.has("", 0)
	}},
	{"renewals are no part of the caller's trace", "renewals-in-trace", func(s *scene) {
		type trace struct{}
		var granted atomic.Bool
		var inside, outside atomic.Int64
		db := s.observed(hook(func(ctx context.Context, r client.Result) {
			switch {
			case r.Op == client.Op{Name: "lock", Key: "l"}:
				granted.Store(ctx.Value(trace{}) != nil)
			case !granted.Load():
			case ctx.Value(trace{}) != nil:
				inside.Add(1)
			default:
				outside.Add(1)
			}
		}))
		l := must(Acquire(context.WithValue(s.ctx, trace{}, 1), db, "l", minTTL))
		see(granted.Load() && l.Context().Value(trace{}) == 1, "the wait and the work are")
		s.eventually("it is renewed", func() bool { return inside.Load()+outside.Load() > 0 || l.Context().Err() != nil })
		see(inside.Load() == 0, "no renewal is")
	}},
	{"each way out reports a loss", "unlock-trusts-context unlock-trusts-timer lost-work-succeeds", func(s *scene) {
		l := s.acquire(time.Hour)
		see(l.Do(s.ctx, func(ctx context.Context) error { return l.SetValue(ctx, "new") }) == nil, "an ordinary end is none")
		l = s.acquire(time.Hour)
		see(s.db.Delete(s.ctx, l.place.key()) == nil, "the place expires early")
		s.eventually("Unlock says so", func() bool { return errors.Is(l.Unlock(), ErrLost) })
		see(l.Release() == nil && errors.Is(l.SetValue(s.ctx, ""), ErrLost), "Release does not")
		for _, result := range []error{nil, context.Canceled} {
			l = s.acquire(time.Hour)
			err := l.Do(s.ctx, func(context.Context) error {
				l.place.renewed.Store(new(time.Now().Add(-time.Hour))) // the process was paused
				return result
			})
			see(errors.Is(err, ErrLost) && (result == nil || errors.Is(err, result)), "Do says so: ", err)
		}
	}},
	{"one of many gets a lock that they try", "try-overtakes", func(s *scene) {
		var all sync.WaitGroup
		var refused atomic.Int64
		granted := make(chan *Lock, 16)
		for range cap(granted) {
			all.Go(func() {
				if l, err := TryAcquire(s.ctx, s.db, "l", "ann", time.Hour); err == nil {
					granted <- l
				} else if errors.Is(err, ErrHeld) {
					refused.Add(1)
				}
			})
		}
		all.Wait()
		see(len(granted) == 1 && refused.Load() == 15 && must(Leader(s.ctx, s.db, "l")) == "ann", len(granted), " is 1")
		waiter := newPlace(s.ctx, s.db, s.at, time.Hour)
		defer func() { _ = waiter.leave() }()
		see(waiter.join(s.ctx, "") == nil, "a waiter joins")
		_ = (<-granted).Release()
		_, err := TryAcquire(s.ctx, s.db, "l", "", time.Hour)
		see(errors.Is(err, ErrHeld), "nobody overtakes it: ", err)
		must(waiter.wait(s.ctx))
		see(s.db.Delete(s.ctx, waiter.key()) == nil, "it dies as the owner")
		_ = must(TryAcquire(s.ctx, s.db, "l", "", time.Hour)).Release()
		s.has("", 0)
	}},
	{"a lock with a new value is renewed, and a dead leader is none", "dead-leader-followed", func(s *scene) {
		next, stop := iter.Pull2(Leaders(s.ctx, s.db, "l"))
		defer stop()
		leads := func(want string) {
			got, err, _ := next()
			see(got == want && err == nil, want, " leads: ", got, err)
		}
		leads("")
		l := must(AcquireAs(s.ctx, s.db, "l", "ann", time.Hour))
		see(l.SetValue(s.ctx, "bob") == nil && l.place.renewAt(s.ctx, time.Now().Add(prolongEvery)) == nil, "it is renewed")
		see(s.guarded(l).Commit(s.ctx) == nil && s.db.Delete(s.ctx, l.place.key()) == nil, "it works, and dies")
		leads("ann")
		leads("bob")
		leads("")
	}},
	{"a candidacy outlasts terms and errors that pass", "candidate-ends-with-term", func(s *scene) {
		db := s.Open(s.t)
		own := errors.New("its own")
		terms := 0
		err := Campaign(s.ctx, db, "l", "ann", minTTL, func(ctx context.Context, _ *Lock) error {
			terms++
			switch terms {
			case 1:
				defer s.Isolate(s.t, db)()
				other := s.acquire(time.Hour)
				see(wait.For(s.ctx, ctx.Done()), "the term ends")
				return other.Release()
			case 2:
				return nil
			case 3:
				return client.ErrOverloaded
			}
			return own
		})
		see(errors.Is(err, own), "it ends with an error of its own: ", err)
	}},
	{"a lock is found and broken as the manual says", "broken-lock-stays", func(s *scene) {
		s.eventually("the owner gives its place up", func() bool { // on a busy machine it may expire
			l := s.acquire(3 * minTTL)
			owner := string(must(s.db.Get(s.ctx, s.at.owner())))
			see(strings.Contains(owner, fmt.Sprint(`"process":"`, os.Getpid(), "@")), owner, " names this process")
			see(s.db.Delete(s.ctx, s.at.owner()) == nil, "it is broken")
			for commit, err := range s.db.Watch(s.ctx, client.WatchOptions{Prefix: l.place.key(), After: l.Token()}) {
				if change := must(commit, err).Changes[0]; change.Deleted {
					return !change.Expired && l.Context().Err() != nil
				}
			}
			return false
		})
	}},
	{"a scan does not depend on renewals", "scan-validates-renewals", func(s *scene) {
		l := s.acquire(time.Hour)
		waiter := newPlace(s.ctx, s.db, s.at, time.Hour)
		defer func() { _ = waiter.leave() }()
		conflicts := func(change func() error) bool {
			tx := s.db.Begin()
			see(errors.Join(scan(s.ctx, tx), tx.Put(s.ctx, "result", nil), change()) == nil, "it scans")
			err := tx.Commit(s.ctx)
			see(err == nil || errors.Is(err, client.ErrConflict), "it commits or has a conflict: ", err)
			return err != nil
		}
		see(conflicts(func() error { return waiter.join(s.ctx, "") }), "a new waiter is a conflict")
		see(conflicts(func() error { return s.db.Put(s.ctx, "m", nil) }), "a key behind the lock is one")
		s.eventually("renewals are none", func() bool {
			return !conflicts(func() error { return errors.Join(s.db.Update(s.ctx, l.place.renew), s.db.Update(s.ctx, waiter.renew)) })
		})
	}},
	{"the turn of a scan leaves renewals alone", "turn-covers-renewals", func(s *scene) {
		l := s.acquire(time.Hour)
		for lost := 1; lost <= 2; lost++ {
			s.eventually("both succeed", func() (renewed bool) {
				more := s.inATurn(lost, func(before time.Time) { renewed = renewsAtOnce(s.ctx, s.db, l.place, before) })
				return more == 0 && renewed
			})
		}
	}},
	{"a renewal waits for no turn", "renewal-waits-for-turn", func(s *scene) {
		l := s.acquire(time.Hour)
		s.eventually("it is renewed", func() (renewed bool) {
			runs := 0
			var before time.Time
			_ = s.db.Update(s.ctx, func(ctx context.Context, tx *client.Txn) error {
				runs++
				_, err := tx.Get(ctx, l.place.key()) // so its turn has the key
				err = errors.Join(err, scan(ctx, tx), tx.Put(ctx, "result", nil))
				switch runs {
				case 1:
					env.Sleep(ctx, env.System{}, 100*time.Millisecond)
					err = errors.Join(err, s.db.Update(ctx, l.place.renew))
					before = time.Now()
				case 2:
					renewed = renewsAtOnce(s.ctx, l.place.urgent, l.place, before)
				}
				return err
			})
			return renewed
		})
	}},
}

// left returns the time until the end of the story's patience.
func (s *scene) left() time.Duration {
	deadline, _ := s.ctx.Deadline()
	return max(time.Until(deadline), time.Millisecond)
}

func TestSlowALockWaitsForAGuardedTransaction(t *testing.T) {
	t.Parallel()
	if wrong := play(t, time.Minute, behindADeadShard, withoutWithdrawals); wrong != "" {
		t.Error(wrong)
	}
}

// withoutWithdrawals makes a transaction keep its locks through an outage, as one does whose client
// has died.
func withoutWithdrawals(c *local.Config) {
	loses := c.Loses
	c.Loses = func(k wire.Kind) bool { return k == wire.KindResolve || loses(k) }
}

func behindADeadShard(s *scene) {
	l := s.acquire(time.Hour)
	far := s.keyAt(false)
	see(s.db.Put(s.ctx, far, nil) == nil, "the client has a session at the other shard")
	end := s.ShardOutage(s.t, s.db.ShardOf(far))
	defer end()
	briefly := func(d time.Duration, call func(context.Context) error) error {
		ctx, cancel := context.WithTimeout(s.ctx, d)
		defer cancel()
		return call(ctx)
	}
	s.eventually("a guarded write is under way", func() bool {
		return errors.Is(briefly(minTTL, func(ctx context.Context) error {
			return s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(l.Guard(ctx, tx), tx.Put(ctx, far, nil))
			})
		}), client.ErrOutcomeUnknown)
	})
	see(s.db.Delete(s.ctx, l.place.key()) == nil, "the owner expires")
	other := s.Open(s.t)
	s.eventually("Acquire says what it waits for", func() bool {
		err := briefly(2*time.Second, func(ctx context.Context) error { _, err := Acquire(ctx, other, "l", time.Hour); return err })
		see(errors.Is(err, context.DeadlineExceeded), "it waits: ", err)
		return errors.Is(err, errBlocked)
	})
	s.eventually("so does Release", func() bool { return errors.Is(l.Release(), errBlocked) })
	_, err := TryAcquire(s.ctx, other, "l", "", time.Hour)
	see(errors.Is(err, ErrHeld), "it is not free: ", err)
	end()
	must(Acquire(s.ctx, other, "l", time.Hour))
}

func TestSlowOverAThousandWaitWithOneClient(t *testing.T) {
	t.Parallel()
	const waiters = 1100
	if wrong := play(t, 3*time.Minute, func(s *scene) {
		first := s.acquire(time.Hour)
		ctx, cancel := context.WithCancel(s.ctx)
		var all sync.WaitGroup
		defer all.Wait()
		defer cancel()
		granted := make(chan *Lock, waiters)
		for range waiters {
			all.Go(func() {
				if l, err := Acquire(ctx, s.db, "l", time.Hour); err == nil {
					granted <- l
				} else if ctx.Err() == nil {
					t.Error(err)
				}
			})
		}
		s.eventually("all wait", func() bool { return string(must(s.db.Get(s.ctx, s.at.length()))) == fmt.Sprint(waiters+1) })
		_ = first.Release()
		for range 10 {
			s.eventually("the lock passes on", func() bool { return len(granted) > 0 })
			_ = (<-granted).Release()
		}
	}); wrong != "" {
		t.Error(wrong)
	}
}
