package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// scene is a cluster with the lock "l". Its locks last for an hour, unless a story says otherwise.
type scene struct {
	*anodetest.Cluster
	t   *testing.T
	db  *client.Client
	ctx context.Context
	at  keys
}

func play(t *testing.T, patience time.Duration, story func(*scene), opts ...anodetest.Option) string {
	s := &scene{Cluster: anodetest.Start(t, append(opts, anodetest.Nodes(1))...), t: t}
	s.db, s.at = s.Open(t), must(keysOf("l"))
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	s.ctx = ctx
	return mutant.Complaint(func() { story(s) })
}

func see(holds bool, what ...any) {
	if !holds {
		panic("it is not so that " + fmt.Sprint(what...))
	}
}

func must[T any](v T, err error) T {
	see(err == nil, "a call succeeds: ", err)
	return v
}

func (s *scene) eventually(what string, holds func() bool) {
	for !holds() {
		see(env.Sleep(s.ctx, env.System{}, time.Millisecond), what)
	}
}

func (s *scene) acquire(ttl time.Duration) *Lock {
	l := must(Acquire(s.ctx, s.db, "l", ttl))
	s.t.Cleanup(func() { _ = l.Release() })
	return l
}

func (s *scene) has(prefix string, n int) {
	s.eventually(fmt.Sprint(n, " keys begin with ", prefix), func() bool {
		return len(must(s.db.Scan(s.ctx, client.ScanOptions{Prefix: string(s.at) + prefix}))) == n
	})
}

// lingers checks that some keys expire in about three days.
func (s *scene) lingers(keys ...string) {
	for _, key := range keys {
		left := time.Until(must(s.db.Scan(s.ctx, client.ScanOptions{Prefix: key}))[0].Expires)
		see((left-linger).Abs() < 2*time.Hour, key, " lingers: it has ", left)
	}
}

// age lets some keys expire in a day.
func (s *scene) age(keys ...string) {
	for _, key := range keys {
		see(s.db.Put(s.ctx, key, must(s.db.Get(s.ctx, key)), client.WithTTL(prolongEvery)) == nil, "days pass")
	}
}

// guarded returns a transaction that depends on a lock, and writes in both shards.
func (s *scene) guarded(l *Lock) *client.Txn {
	tx := s.db.Begin()
	see(errors.Join(l.Guard(s.ctx, tx), tx.Put(s.ctx, "a", nil), tx.Put(s.ctx, "b", nil)) == nil, "the owner passes its guard")
	return tx
}

// queue lets waiters join behind an owner, one after the other, and returns the order of grants.
func (s *scene) queue(db *client.Client, waiters int, joined func(waiter int, giveUp func())) (order []int) {
	first, places := s.acquire(time.Hour), 1
	var all sync.WaitGroup
	var mu sync.Mutex
	for i := range waiters {
		ctx, cancel := context.WithCancel(s.ctx)
		defer cancel()
		all.Go(func() {
			if l, err := Acquire(ctx, db, "l", time.Hour); err == nil {
				mu.Lock()
				order = append(order, i)
				mu.Unlock()
				_ = l.Release()
			}
		})
		places++
		s.has("place/", places)
		joined(i, func() { cancel(); places--; s.has("place/", places) })
	}
	_ = first.Release()
	all.Wait()
	return order
}

// observed returns another client, which has an observer.
func (s *scene) observed(by client.Observer) *client.Client {
	cfg := s.Config()
	cfg.Observer = by
	db := must(client.Open(s.ctx, cfg))
	s.t.Cleanup(func() { _ = db.Close() })
	return db
}

// gate is an observer. While it is locked, calls hang whatever their contexts say.
type gate struct{ sync.RWMutex }

func (g *gate) Begin(ctx context.Context, _ client.Op) context.Context {
	g.RLock()
	defer g.RUnlock()
	return ctx
}

func (*gate) End(context.Context, client.Result) {}

type story struct {
	name, mutants string
	play          func(*scene)
}

var stories = slices.Concat(storiesOfTheQueue, storiesOfServices)

var storiesOfTheQueue = []story{
	{"waiters are served in order, also if some give up", "waiters-rush cancelled-waiter-stays counters-stay", func(s *scene) {
		var earlier func()
		order := s.queue(s.db, 24, func(i int, giveUp func()) {
			if i%3 == 2 {
				earlier()
			}
			earlier = giveUp
		})
		see(len(order) == 16 && slices.IsSorted(order), "the order is that of arrival: ", order)
		s.has("", 0)
	}},
	{"a guard that has failed fails the commit", "", func(s *scene) {
		for _, lose := range []func(*Lock) error{(*Lock).Release, func(*Lock) error { return s.db.Delete(s.ctx, s.at.owner()) }} {
			l := s.acquire(time.Hour)
			see(lose(l) == nil, "the lock is gone")
			careless := func(ctx context.Context, tx *client.Txn) error {
				_ = l.Guard(ctx, tx)
				return tx.Put(ctx, "a", nil)
			}
			tx := s.db.Begin()
			see(careless(s.ctx, tx) == nil && errors.Is(tx.Commit(s.ctx), ErrLost), "Commit fails")
			see(errors.Is(s.db.Update(s.ctx, careless), ErrLost), "Update fails")
			see(must(s.db.GetMulti(s.ctx, "a"))[0] == nil, "nothing is written")
		}
	}},
	{"a waiter finds one that is far before it", "far-waiter-overtakes", func(s *scene) {
		s.acquire(time.Hour)
		early, late := newPlace(s.ctx, s.db, s.at, time.Hour), newPlace(s.ctx, s.Open(s.t), s.at, time.Hour)
		defer func() { _, _ = early.leave(), late.leave() }()
		see(early.join(s.ctx, "") == nil && must(s.db.Add(s.ctx, s.at.last(), 2*lookBack)) > 0 && late.join(s.ctx, "") == nil, "both join")
		before := late.db.Stats().Operations
		go func() { _, _ = late.wait(late.held) }()
		s.eventually("the late one watches", func() bool { return late.db.Stats().Operations >= before+8 })
		see(s.db.Delete(s.ctx, s.at.place(1)) == nil, "the owner expires")
		time.Sleep(300 * time.Millisecond)
		see(!must(early.wait(s.ctx)).IsZero(), "the early one gets the lock")
	}},
	{"renewals and waiters do not disturb a transaction", "guard-reads-place", func(s *scene) {
		l := s.acquire(time.Hour)
		tx := s.guarded(l)
		see(s.db.Update(s.ctx, l.place.renew) == nil, "the lock is renewed")
		soon, cancel := context.WithTimeout(s.ctx, 50*time.Millisecond)
		defer cancel()
		_, err := Acquire(soon, s.db, "l", time.Hour)
		see(errors.Is(err, context.DeadlineExceeded), "a rival waits in vain: ", err)
		see(tx.Commit(s.ctx) == nil, "the transaction commits")
	}},
	{"a former owner changes nothing", "guard-trusts-context release-of-anybody", func(s *scene) {
		old := s.acquire(time.Hour)
		tx := s.guarded(old)
		see(s.db.Delete(s.ctx, old.place.key()) == nil, "its place expires early")
		next := s.acquire(time.Hour)
		see(next.Token().Compare(old.Token()) > 0 && next.Token().String() > old.Token().String(), "the token rises")
		see(errors.Is(tx.Commit(s.ctx), client.ErrConflict), "its open transaction fails")
		see(errors.Is(s.db.Update(s.ctx, old.Guard), ErrLost), "so does its next one")
		_ = old.Release()
		see(s.guarded(next).Commit(s.ctx) == nil, "the next owner stays")
	}},
	{"a waiter that has expired takes no lock", "grant-without-place", func(s *scene) {
		p := newPlace(s.ctx, s.db, s.at, time.Hour)
		defer func() { _ = p.leave() }()
		see(p.join(s.ctx, "") == nil && s.db.Delete(s.ctx, p.key()) == nil, "it joins and expires")
		_, err := p.wait(s.ctx)
		see(errors.Is(err, ErrLost), "it must queue again: ", err)
	}},
	{"a number from before the queue was empty does not count", "outdated-number-stays", func(s *scene) {
		first, p := s.acquire(time.Hour), newPlace(s.ctx, s.db, s.at, time.Hour)
		defer func() { _ = p.leave() }()
		p.number = must(s.db.Add(s.ctx, s.at.last(), 1))
		_ = first.Release()
		s.has("", 0)
		see(errors.Is(p.occupy(s.ctx, ""), ErrLost), "its caller draws again")
	}},
	{"an owner renews, and notices that its grant is gone", "never-renewed lost-grant-unnoticed", func(s *scene) {
		var l *Lock
		s.eventually("a lock outlives its time to live", func() bool { // a busy machine may take one
			l = s.acquire(minTTL)
			return env.Sleep(l.Context(), env.System{}, 2*minTTL)
		})
		see(s.db.Delete(s.ctx, s.at.owner()) == nil, "a power cut takes the grant")
		see(errors.Is(s.db.Update(s.ctx, l.place.renew), ErrLost), "no renewal succeeds")
		s.eventually("the context ends", func() bool { return errors.Is(context.Cause(l.Context()), ErrLost) })
	}},
	{"the context ends while a renewal hangs", "doubt-awaits-renewal", func(s *scene) {
		var gate gate
		l := must(Acquire(s.ctx, s.observed(&gate), "l", minTTL))
		defer func() { _ = l.Release() }()
		gate.Lock()
		defer gate.Unlock()
		s.eventually("the context ends", func() bool { return errors.Is(context.Cause(l.Context()), ErrLost) })
	}},
	{"a call with an unknown outcome holds nothing", "unknown-place-stays", func(s *scene) {
		first := s.acquire(time.Hour)
		ctx, cancel := context.WithCancel(s.ctx)
		defer cancel()
		db, failed := s.Open(s.t), make(chan error, 1)
		go func() { _, err := Acquire(ctx, db, "l", time.Hour); failed <- err }()
		s.eventually("it waits", func() bool { return db.Stats().Operations >= 5 })
		end := s.LoseAnswers(s.t)
		go func() { _ = first.Release() }()
		s.eventually("it has the lock, and does not know", func() bool {
			owner, _ := s.db.Get(s.ctx, s.at.owner())
			return strings.Contains(string(owner), `"number":2`)
		})
		cancel()
		s.eventually("it gives up", func() bool { return db.Stats().UnknownOutcomes > 0 })
		end()
		err := <-failed
		see(errors.Is(err, context.Canceled) && !errors.Is(err, client.ErrOutcomeUnknown), "the call fails: ", err)
		s.has("", 0)
	}},
	{"a leader stops in an outage, and is elected again", "doubt-unnoticed", func(s *scene) {
		ctx, shutDown := context.WithCancel(s.ctx)
		defer shutDown()
		var working atomic.Bool
		ended := make(chan error, 1)
		go func() {
			ended <- Lead(ctx, s.db, "l", "ann", minTTL, func(ctx context.Context, _ *Lock) error {
				working.Store(true)
				defer working.Store(false)
				<-ctx.Done()
				return ctx.Err()
			})
		}()
		leads := func() bool { name, _ := Leader(s.ctx, s.db, "l"); return name == "ann" && working.Load() }
		s.eventually("it leads", leads)
		end := s.Outage(s.t)
		defer end()
		s.eventually("it stops", func() bool { return !working.Load() })
		end()
		s.eventually("it leads again", leads)
		shutDown()
		see(errors.Is(<-ended, context.Canceled), "it ends with its context")
		s.eventually("nobody leads", func() bool { _, err := Leader(s.ctx, s.db, "l"); return errors.Is(err, client.ErrNotFound) })
	}},
	{"no key stays after a crash", "crash-leaves-keys", func(s *scene) {
		for range 2 { // the second owner replaces a dead one
			see(s.db.Delete(s.ctx, s.acquire(time.Hour).place.key()) == nil, "the owner expires")
			s.has("", 3)
			s.lingers(s.at.last(), s.at.length(), s.at.owner())
		}
	}},
	{"no key expires while the lock is in use", "old-owner-expires old-queue-expires", func(s *scene) {
		l, tomorrow := s.acquire(time.Hour), time.Now().Add(prolongEvery)
		s.age(s.at.last(), s.at.length(), s.at.owner())
		see(l.place.renewAt(s.ctx, tomorrow) == nil, "the owner renews")
		s.lingers(s.at.last(), s.at.length(), s.at.owner())
		tx := s.guarded(l)
		see(l.place.renewAt(s.ctx, tomorrow.Add(time.Hour)) == nil && tx.Commit(s.ctx) == nil, "the next renewal disturbs nobody")
		s.age(s.at.last(), s.at.length())
		p := newPlace(s.ctx, s.db, s.at, time.Hour)
		defer func() { _ = p.leave() }()
		see(p.join(s.ctx, "") == nil, "a waiter joins")
		s.lingers(s.at.last(), s.at.length())
	}},
	{"mistakes are named", "", func(s *scene) {
		for name, ttl := range map[string]time.Duration{"": time.Hour, "a{}b": time.Hour, "\x00": time.Hour, "l": 10} {
			_, err := Acquire(s.ctx, s.db, name, ttl)
			see(errors.Is(err, client.ErrInvalid), name, " is refused: ", err)
		}
	}},
}

func TestStories(t *testing.T) {
	for _, s := range stories {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			if wrong := play(t, time.Minute, s.play); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

// Heartbeats depend on time, so the bound allows for them. BenchmarkGrant counts all requests.
func TestAGrantTakesFewRequests(t *testing.T) {
	for _, waiters := range []int{1, 256} {
		if wrong := play(t, 2*time.Minute, func(s *scene) {
			db, began := s.Open(t), time.Now()
			order := s.queue(db, waiters, func(int, func()) {})
			most := 10 * waiters
			for i := range time.Duration(waiters) {
				most += int(time.Since(began) / min(max((i+1)*heartbeatPerPlace, 250*time.Millisecond), 5*time.Second))
			}
			see(len(order) == waiters && slices.IsSorted(order), "the order is that of arrival")
			see(int(db.Stats().Operations) <= most, db.Stats().Operations, " requests are at most ", most)
		}); wrong != "" {
			t.Error(wrong)
		}
	}
}

func TestALockNeedsOnlyItsShard(t *testing.T) {
	cluster := anodetest.Start(t, anodetest.Nodes(5), anodetest.Shards(5))
	db := cluster.Open(t)
	cluster.Kill(t, 3)
	cluster.Kill(t, 4) // shard 0 is on the other three
	name := "{x}"
	for i := 0; db.ShardOf(name) != 0; i++ {
		name = fmt.Sprint("{", i, "}")
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	first := must(Acquire(ctx, db, name, time.Hour))
	time.AfterFunc(100*time.Millisecond, func() { _ = first.Release() })
	_ = must(Acquire(ctx, db, name, time.Hour)).Release()
}

// Each contender has its own client, and holds the lock for a millisecond.
func BenchmarkGrant(b *testing.B) {
	for _, waiters := range []int{0, 1, 8, 64, 256} {
		b.Run(fmt.Sprint(waiters, " waiters"), func(b *testing.B) {
			cluster := anodetest.Start(b)
			var all sync.WaitGroup
			var grants, requests atomic.Uint64
			for range waiters + 1 {
				db := cluster.Open(b)
				all.Go(func() {
					for grants.Add(1) <= uint64(b.N) {
						l := must(Acquire(b.Context(), db, "l", 10*time.Second))
						time.Sleep(time.Millisecond)
						_ = l.Release()
					}
					requests.Add(db.Stats().Operations)
				})
			}
			all.Wait()
			b.ReportMetric(float64(requests.Load())/float64(b.N), "requests/grant")
		})
	}
}
