package client_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// losses counts lost messages.
type losses struct {
	mu      sync.Mutex
	left    int
	expired chan struct{}
}

func (l *losses) add() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.left--; l.left == 0 {
		close(l.expired)
	}
}

// timeout returns a context whose deadline passes when a message has been lost three times more. So
// an operation has begun by then, however slow the machine is.
func (l *losses) timeout(ctx context.Context) context.Context {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.left, l.expired = 3, make(chan struct{})
	return expiring{ctx, l.expired}
}

// expiring is a context whose deadline passes when a channel is closed.
type expiring struct {
	context.Context
	expired <-chan struct{}
}

func (c expiring) Done() <-chan struct{} { return c.expired }

func (c expiring) Err() error {
	select {
	case <-c.expired:
		return context.DeadlineExceeded
	default:
		return nil
	}
}

// lose makes a shard lose requests or answers of one kind until it is repaired.
func (f *fake) lose(g int, kind wire.Kind) *losses {
	l := &losses{}
	lost := func(k wire.Kind) bool {
		if k == kind {
			l.add()
		}
		return k == kind
	}
	f.on(g, func(g *fakeShard) {
		g.filter = func(k wire.Kind) bool { return !lost(k) }
		g.mute = lost
	})
	return l
}

func (f *fake) found(g int) { f.on(g, func(g *fakeShard) { g.filter, g.mute = nil, nil }) }

func asError(t *testing.T, err error) *client.Error {
	t.Helper()
	var e *client.Error
	if !errors.As(err, &e) {
		t.Fatalf("%v is not an *Error", err)
	}
	return e
}

func putBoth(ctx context.Context, tx *client.Txn, keys ...string) error {
	for _, key := range keys {
		if err := tx.Put(ctx, key, []byte("new")); err != nil {
			return err
		}
	}
	return nil
}

func TestALostPrepareIsUnknownUntilItIsRefused(t *testing.T) {
	synctest.Test(t, testALostPrepareIsUnknownUntilItIsRefused)
}

func testALostPrepareIsUnknownUntilItIsRefused(t *testing.T) {
	f := newFake(t, 2)
	db := f.open()
	a, b := f.keyAt(0, "a"), f.keyAt(1, "b")
	must(t, db.Put(t.Context(), a, []byte("old"))) // opens the sessions, so that the prepare itself is lost
	must(t, db.Put(t.Context(), b, []byte("old")))
	lost := f.lose(1, wire.KindPrepare)
	runs := 0
	err := db.Update(lost.timeout(t.Context()), func(ctx context.Context, tx *client.Txn) error {
		runs++
		return putBoth(ctx, tx, a, b)
	})
	e := asError(t, err)
	if !errors.Is(err, client.ErrOutcomeUnknown) || !errors.Is(err, context.DeadlineExceeded) || e.Txn == (txn.ID{}) || runs != 1 {
		t.Fatalf("%v (%#v) after %d runs", err, e, runs)
	}
	if !strings.Contains(err.Error(), "shard 1: no answer") {
		t.Errorf("the cause is missing: %v", err)
	}
	if got, err := db.Outcome(within(t, patience), e.Txn); err != nil || got != client.Aborted {
		t.Errorf("%v, %v: the shard that never prepared it has refused it", got, err)
	}
	for _, key := range []string{a, b} {
		if v, err := db.Get(within(t, patience), key); err != nil || string(v) != "old" {
			t.Errorf("%s: %q, %v", key, v, err)
		}
	}
}

// The outcome of a transaction is known while its client may ask for it. After the shards have
// forgotten a commit, nobody hears that it was aborted.
func TestAForgottenCommitIsNotToldAsAFailure(t *testing.T) {
	f := newFake(t, 2)
	db, other := f.open(), f.open()
	a, b := f.keyAt(1, "a"), f.keyAt(1, "b") // in one shard, so that the commit outlasts its caller
	must(t, db.Put(t.Context(), a, nil))
	must(t, db.Put(t.Context(), b, nil))
	lost := f.lose(1, wire.KindTxnReply)
	err := db.Update(lost.timeout(t.Context()), func(ctx context.Context, tx *client.Txn) error {
		return putBoth(ctx, tx, a, b)
	})
	if !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Fatal(err)
	}
	id := asError(t, err).Txn
	f.found(1)
	for who, asks := range map[string]*client.Client{"its client": db, "another": other} {
		if got, err := asks.Outcome(within(t, patience), id); err != nil || got != client.Committed {
			t.Errorf("%s gets %v, %v", who, got, err)
		}
	}
	got := client.Committed
	for got == client.Committed && t.Context().Err() == nil {
		for _, key := range []string{a, b} { // the shards learn by the next requests that the client knows the outcome
			must(t, db.Put(within(t, patience), key, nil))
		}
		got, err = other.Outcome(within(t, patience), id)
	}
	if got != client.Forgotten || !errors.Is(err, client.ErrOutcomeUnknown) || !strings.Contains(err.Error(), "it ended, one way or the other") {
		t.Errorf("of a commit that is forgotten another client gets %v, %v", got, err)
	}
	if got, err := db.Outcome(within(t, patience), id); err != nil || got != client.Committed {
		t.Errorf("its own client remembers %v, %v", got, err)
	}
}

func TestAShardThatIsSilentIsNamed(t *testing.T) {
	f := newFake(t, 2)
	db := f.open()
	lost := f.lose(1, wire.KindRead)
	_, err := db.Get(lost.timeout(t.Context()), f.keyAt(1, "k"))
	e := asError(t, err)
	if !errors.Is(err, client.ErrUnavailable) || e.Shard != 1 || !strings.Contains(err.Error(), "shard 1: no answer") {
		t.Errorf("%v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(20*time.Millisecond, cancel)
	if _, err := db.Get(ctx, f.keyAt(1, "k")); !errors.Is(err, context.Canceled) || errors.Is(err, client.ErrUnavailable) {
		t.Errorf("the caller's own wish: %v", err)
	}
}

func TestANewLeaderIsFound(t *testing.T) {
	f := newFake(t, 1)
	db := f.open()
	for range 7 {
		must(t, db.Put(within(t, patience), "k", []byte("v")))
		f.elect(0)
	}
	dead := make(chan struct{})
	f.on(0, func(g *fakeShard) { g.conns[g.leader()].Close(); close(dead) })
	<-dead
	f.elect(0)
	must(t, db.Put(within(t, patience), "k", []byte("v")))
}

func TestCloseLetsDecidedTransactionsReachTheirShards(t *testing.T) {
	f := newFake(t, 2)
	cfg := f.config()
	cfg.CloseWait = patience
	db, err := client.Open(t.Context(), cfg)
	must(t, err)
	f.lose(1, wire.KindCommit)
	must(t, db.Update(within(t, patience), func(ctx context.Context, tx *client.Txn) error {
		return putBoth(ctx, tx, f.keyAt(0, "a"), f.keyAt(1, "b"))
	}))
	if f.prepared() == 0 {
		t.Error("the commit was to be lost")
	}
	time.AfterFunc(50*time.Millisecond, func() { f.found(1) })
	must(t, db.Close())
	if n := f.prepared(); n > 0 {
		t.Errorf("%d prepared after Close", n)
	}
	if err := db.Put(t.Context(), "k", nil); !errors.Is(err, client.ErrClosed) {
		t.Errorf("after Close: %v", err)
	}
	must(t, db.Close())
}

func TestCloseEndsThoseWhoWait(t *testing.T) { synctest.Test(t, testCloseEndsThoseWhoWait) }

func testCloseEndsThoseWhoWait(t *testing.T) {
	f := newFake(t, 2)
	cfg := f.config()
	cfg.CloseWait = 50 * time.Millisecond
	db, err := client.Open(t.Context(), cfg)
	must(t, err)
	must(t, db.Put(t.Context(), f.keyAt(1, "k"), nil))
	sent := map[wire.Kind]bool{}
	f.on(1, func(g *fakeShard) { g.filter = func(k wire.Kind) bool { sent[k] = true; return false } })
	errs := make(chan error, 2)
	var wg sync.WaitGroup
	wg.Go(func() { errs <- second(db.Get(t.Context(), f.keyAt(1, "k"))) })
	wg.Go(func() { errs <- db.Put(t.Context(), f.keyAt(1, "k"), nil) })
	eventually(t, "both requests are sent", func() (both bool) {
		f.on(1, func(*fakeShard) { both = sent[wire.KindRead] && sent[wire.KindSubmit] })
		return both
	})
	must(t, db.Close())
	wg.Wait()
	close(errs)
	unknown := 0
	for err := range errs {
		if errors.Is(err, client.ErrOutcomeUnknown) {
			unknown++
		} else if !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("%v", err)
		}
	}
	if unknown != 1 {
		t.Errorf("%d unknown: the put was sent, the get is nothing to be unsure of", unknown)
	}
}

func TestOpenSaysWhatIsWrong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 2)
		for want, change := range map[string]func(*client.Config){
			"no servers":                    func(c *client.Config) { c.Servers = nil },
			"write host:port":               func(c *client.Config) { c.Servers = []string{"10.0.0.1"} },
			"the port is not a numb":        func(c *client.Config) { c.Servers = []string{"10.0.0.1:http"} },
			"no server answered":            func(c *client.Config) { c.Servers = []string{"10.9.9.9:1"} },
			"belongs to cluster 77":         func(c *client.Config) { c.Cluster = 78 },
			"the key has 3 bytes":           func(c *client.Config) { c.Key = []byte("abc") },
			"the key has 2 bytes":           func(c *client.Config) { c.Key, c.AlsoKey = make([]byte, 16), []byte("ab") },
			"AlsoKey is set and Key is not": func(c *client.Config) { c.Key, c.AlsoKey = nil, make([]byte, 16) },
			"no server answered: ch":        func(c *client.Config) { c.Key = make([]byte, 16); c.Key[0] = 9 },
			"a number from 1 to 655":        func(c *client.Config) { c.Servers = []string{"10.0.0.1:0"} },
			`server ":7000"`:                func(c *client.Config) { c.Servers = []string{":7000"} },
			"CloseWait is -1ns":             func(c *client.Config) { c.CloseWait = -1 },
			"DatagramBytes is 100":          func(c *client.Config) { c.DatagramBytes = 100 },
			"DatagramBytes is 70000":        func(c *client.Config) { c.DatagramBytes = 70000 },
		} {
			db, err := openWithin(t, 250*time.Millisecond, f, change)
			if err == nil {
				db.Close()
				t.Errorf("%s: opened", want)
			} else if !strings.Contains(err.Error(), want) {
				t.Errorf("%v, want %q", err, want)
			} else if reached := strings.HasPrefix(want, "no server answered") || strings.HasPrefix(want, "belongs"); errors.Is(err, client.ErrInvalid) == reached {
				t.Errorf("%v: is it the caller's mistake?", err)
			}
		}
	})
}

func openWithin(t *testing.T, d time.Duration, f *fake, change func(*client.Config)) (*client.Client, error) {
	cfg := f.config()
	change(&cfg)
	db, err := client.Open(within(t, d), cfg)
	if err != nil {
		cfg.Conn.Close()
	}
	return db, err
}

func TestAContextThatHasEndedSendsNothing(t *testing.T) {
	f := newFake(t, 1)
	db := f.open()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := db.Put(ctx, "k", nil); !errors.Is(err, context.Canceled) || errors.Is(err, client.ErrOutcomeUnknown) {
		t.Errorf("%v", err)
	}
	if _, err := db.Get(within(t, patience), "k"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("%v", err)
	}
}

func BenchmarkPut64(b *testing.B) {
	f := newFake(b, 4)
	db, err := client.Open(b.Context(), f.config())
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	value := make([]byte, 100)
	b.ReportAllocs()
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		key := "key-000000000016"
		for pb.Next() {
			if err := db.Put(context.Background(), key, value); err != nil {
				b.Error(err)
			}
		}
	})
}
