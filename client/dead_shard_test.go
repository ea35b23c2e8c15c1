package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/topology"
)

// deadShard is the shard that a test of payments takes down.
const deadShard = 3

// payments is a service with four shards in virtual time. Its fee account is in shard 0.
type payments struct {
	*distant
	ctx     context.Context
	db      *client.Client
	fee     string
	down    atomic.Bool
	callers sync.WaitGroup
}

func playPayments(t *testing.T, play func(*payments) error) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		p := &payments{distant: newDistant(t, 4, 3, 4*time.Millisecond), ctx: ctx}
		defer p.callers.Wait()
		defer cancel()
		loses := func(from, to wire.Addr) bool { return p.down.Load() && (p.isDead(from) || p.isDead(to)) }
		p.loses.Store(&loses)
		defer p.down.Store(false)
		p.db, p.fee = p.open(), p.keyAt(0, "fee")
		if err := play(p); err != nil {
			wrong = err.Error()
		}
	})
	return wrong
}

func (p *payments) isDead(a wire.Addr) bool {
	_, port, _ := p.topology.Endpoint(topology.ReplicaRef{Group: deadShard})
	return hostOf(a) != clientHost && a.Port() == port
}

func (p *payments) at(shard, i int) string { return p.keyAt(shard, fmt.Sprint("account", i, "/")) }

func (p *payments) in(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(p.ctx, d)
	p.t.Cleanup(cancel)
	return ctx
}

// payment is one form of a transaction that adds 1 to two keys.
type payment func(ctx context.Context, db *client.Client, from, to string) error

func byAdding(ctx context.Context, db *client.Client, from, to string) error {
	return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return errors.Join(tx.Add(ctx, from, 1), tx.Add(ctx, to, 1))
	})
}

// byReading reads the second key, and adds to the first.
func byReading(opts ...client.Option) payment {
	return func(ctx context.Context, db *client.Client, from, to string) error {
		return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return cmp.Or(raise(ctx, tx, to), tx.Add(ctx, from, 1))
		}, opts...)
	}
}

// byReadingBoth reads the second key first.
func byReadingBoth(ctx context.Context, db *client.Client, from, to string) error {
	return db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if err := raise(ctx, tx, to); err != nil {
			return err
		}
		return raise(ctx, tx, from)
	})
}

// payFees lets callers pay from a healthy shard to the fee account. The result returns the longest
// pause between two payments since its last call.
func (p *payments) payFees(pay payment) (longestPause func() time.Duration) {
	var mu sync.Mutex
	last, longest := time.Now(), time.Duration(0)
	note := func() {
		longest, last = max(longest, time.Since(last)), time.Now()
	}
	for i := range 8 {
		p.callers.Go(func() {
			for p.ctx.Err() == nil {
				if pay(p.ctx, p.db, p.at(2, i), p.fee) == nil {
					mu.Lock()
					note()
					mu.Unlock()
				}
			}
		})
	}
	return func() (pause time.Duration) {
		mu.Lock()
		defer mu.Unlock()
		note()
		pause, longest = longest, 0
		return pause
	}
}

// besideFees lets some callers of a further client pay from the dead shard to the fee account.
// The other payments must pause only briefly, and each of these must commit once in the end.
func besideFees(others, odd payment, knowsFee bool, callers int) func(*payments) error {
	return func(p *payments) error {
		pause, pod := p.payFees(others), p.open()
		if knowsFee {
			pod.Heat(p.fee)
		}
		time.Sleep(200 * time.Millisecond)
		p.down.Store(true)
		pause()
		failures := make(chan error, callers)
		for i := range callers {
			go func() { failures <- odd(p.in(time.Minute), pod, p.at(deadShard, i), p.fee) }()
		}
		time.Sleep(600 * time.Millisecond)
		first := pause()
		time.Sleep(600 * time.Millisecond)
		if later := pause(); first > 350*time.Millisecond || later > 100*time.Millisecond {
			return fmt.Errorf("the payments pause for %v, and later for %v", first, later)
		}
		p.down.Store(false)
		for range callers {
			if err := <-failures; err != nil {
				return err
			}
		}
		return p.paidOnce(deadShard, callers)
	}
}

func (p *payments) paidOnce(shard, accounts int) error {
	for i := range accounts {
		if v, err := p.db.Get(p.in(time.Second), p.at(shard, i)); string(v) != "1" {
			return fmt.Errorf("account %d of shard %d holds %q: %v", i, shard, v, err)
		}
	}
	return nil
}

// strand leaves a key of shard 1 locked: its client dies together with the other shard.
func (p *payments) strand() string {
	socket := p.listenAsClient()
	pod := p.openOn(socket)
	loses := func(from, to wire.Addr) bool {
		return p.down.Load() && (p.isDead(from) || p.isDead(to) || to == socket.Local())
	}
	p.loses.Store(&loses)
	p.down.Store(true)
	p.callers.Go(func() { _ = byAdding(p.ctx, pod, p.at(1, 0), p.at(deadShard, 0)) }) // it never ends
	time.Sleep(p.trip)
	dead := func(from, to wire.Addr) bool { return loses(from, to) || p.down.Load() && from == socket.Local() }
	p.loses.Store(&dead)
	time.Sleep(500 * time.Millisecond)
	return p.at(1, 0)
}

var paymentScenarios = []struct {
	name, mutants string
	play          func(*payments) error
}{
	{"payments with deadlines lock no account", "outage-reaches-caller", func(p *payments) error {
		const calls = 60
		p.down.Store(true)
		failures := make(chan error, calls)
		for i := range calls {
			ctx := p.in(500 * time.Millisecond)
			go func() {
				// No Update retries this, and its read rules out a resend after a conflict.
				tx := p.db.Begin()
				err := cmp.Or(second(tx.GetAll(ctx, p.at(1, i))), tx.Add(ctx, p.at(1, i), -1), tx.Add(ctx, p.at(deadShard, i), 1), tx.Commit(ctx))
				if !failedAt(err, client.ErrUnavailable, deadShard) || ctx.Err() == nil {
					failures <- fmt.Errorf("payment %d: %v", i, err)
					return
				}
				failures <- p.db.Put(p.in(50*time.Millisecond), p.at(1, i), nil)
			}()
			time.Sleep(20 * time.Millisecond)
		}
		var first error
		for range calls {
			first = cmp.Or(first, <-failures)
		}
		if n := p.db.Stats().Withdrawn; n == 0 || n > 10 {
			return fmt.Errorf("%d transactions were withdrawn", n)
		}
		return first
	}},
	{"one payment of a new client stops no others", "", besideFees(byAdding, byAdding, false, 1)},
	{"nor does one that reads the fee account", "", besideFees(byAdding, byReading(), false, 1)},
	{"nor do those that wait for its turn", "turn-outlasts-withdrawal", besideFees(byReading(), byReading(), true, 8)},
	{"nor do pipelined ones", "", besideFees(byReading(client.Pipelined()), byReading(client.Pipelined()), true, 8)},
	{"nor do those that read the dead shard in their turns", "turn-outlasts-read", besideFees(byReading(), byReadingBoth, true, 8)},
	{"a call at a key that stays locked waits, and names the dead shard", "stranded-commit-fails stranded-commit-waits-at-leader requirement-is-outdated", func(p *payments) error {
		key := p.strand()
		for name, call := range map[string]func(context.Context) error{
			"Get": func(ctx context.Context) error { return second(p.db.Get(ctx, key)) },
			"Put": func(ctx context.Context) error { return p.db.Put(ctx, key, nil) },
			"Require": func(ctx context.Context) error {
				return p.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error { return tx.Require(ctx, key, 0) })
			},
			"Commit": func(ctx context.Context) error {
				tx := p.db.Begin()
				return cmp.Or(tx.Put(ctx, key, nil), tx.Put(ctx, p.fee, nil), tx.Commit(ctx))
			},
		} {
			ctx := p.in(2 * time.Second)
			if err := call(ctx); !failedAt(err, client.ErrUnavailable, deadShard) || ctx.Err() == nil || !strings.Contains(err.Error(), "locked a key at shard 1") {
				return fmt.Errorf("%s: %v", name, err)
			}
		}
		time.AfterFunc(time.Second, func() { p.down.Store(false) })
		return p.db.Put(p.in(5*time.Second), key, nil)
	}},
}

func TestPaymentsBesideADeadShard(t *testing.T) {
	t.Parallel()
	for _, s := range paymentScenarios {
		t.Run(s.name, func(t *testing.T) {
			if wrong := playPayments(t, s.play); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

// starvesFarClient lets a client with a round trip of 300 ms pay to a hot fee account.
func starvesFarClient(t *testing.T) (wrong string) {
	const farTrip = 300 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		p := &payments{distant: newDistant(t, 3, 3, 10*time.Millisecond), ctx: ctx}
		defer p.callers.Wait()
		defer cancel()
		socket := p.listenAsClient()
		p.far.Store(&farClient{socket.Local(), farTrip})
		far := p.openOn(socket)
		p.db, p.fee = p.open(), p.keyAt(0, "fee")
		p.payFees(byAdding)
		// The first payment learns that the key is hot, and locks it meanwhile. The near client
		// then takes turns for a time, and a payment could lose to one.
		p.must(byAdding(p.in(8*time.Second), far, p.at(1, 0), p.fee))
		time.Sleep(2 * time.Second)
		for i := range 4 {
			began := time.Now()
			err := byAdding(p.in(8*time.Second), far, p.at(1, 1+i), p.fee)
			if took := time.Since(began); err != nil || took > 4*farTrip {
				wrong = fmt.Sprintf("payment %d takes %v: %v", i, took, err)
				return
			}
		}
		if s := far.Stats(); s.HotCommits != 4 || s.Withdrawn > 0 {
			wrong = fmt.Sprintf("%+v", s)
		}
	})
	return wrong
}

func TestAFarClientCommitsAtAHotKey(t *testing.T) {
	if wrong := starvesFarClient(t); wrong != "" {
		t.Error(wrong)
	}
}
