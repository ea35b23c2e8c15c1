package client_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// watcher records what a client reports. The context of an operation has its name.
type watcher struct {
	mu    sync.Mutex
	begun []string // outer operation and operation
	ended []client.Result
}

type outerOperation struct{}

func (w *watcher) Begin(ctx context.Context, op client.Op) context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	name := op.Name
	if outer, ok := ctx.Value(outerOperation{}).(string); ok {
		name = outer + "/" + name
	}
	w.begun = append(w.begun, name)
	return context.WithValue(ctx, outerOperation{}, name)
}

func (w *watcher) End(_ context.Context, r client.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = append(w.ended, r)
}

// take returns what was recorded since the last call.
func (w *watcher) take() (begun []string, ended []client.Result) {
	w.mu.Lock()
	defer w.mu.Unlock()
	begun, ended, w.begun, w.ended = w.begun, w.ended, nil, nil
	return begun, ended
}

func openWatched(f *fake) (*client.Client, *watcher) {
	w := new(watcher)
	cfg := f.config()
	cfg.Observer = w
	db, err := client.Open(f.t.Context(), cfg)
	must(f.t, err)
	f.t.Cleanup(func() { must(f.t, db.Close()) })
	return db, w
}

// Every operation is reported, and the parts of a transaction within it.
func TestObserverSeesEveryOperation(t *testing.T) {
	f := newFake(t, 2)
	db, w := openWatched(f)
	ctx := within(t, time.Minute)
	a, b := f.keyAt(0, "a"), f.keyAt(1, "b")
	// outpace lets another client write a later than anything at the shard of b. Its first write
	// waits until that shard has applied all that concerns b.
	other := f.open()
	outpace := func() error { return errors.Join(other.Put(ctx, b, nil), other.Put(ctx, a, nil)) }
	transfer := func(ctx context.Context, tx *client.Txn) error {
		_, err := tx.GetAll(ctx, a, b)
		return errors.Join(err, tx.Put(ctx, a, nil))
	}
	for _, c := range []struct {
		name string
		do   func() error
		want []string
	}{
		{"put", func() error { return db.Put(ctx, a, nil) }, []string{"put"}},
		{"get", func() error { _, err := db.Get(ctx, a); return err }, []string{"get"}},
		{"get many", func() error { _, err := db.GetMulti(ctx, a, b); return err }, []string{"view", "view/get"}},
		{"delete", func() error { return db.Delete(ctx, a) }, []string{"delete"}},
		{"cas", func() error { _, err := db.CompareAndSwap(ctx, a, nil, []byte("1")); return err },
			[]string{"cas"}},
		{"update", func() error { return errors.Join(outpace(), db.Update(ctx, transfer)) },
			[]string{"update", "update/get", "update/validate", "update/commit"}},
		{"view", func() error {
			if err := outpace(); err != nil {
				return err
			}
			return db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
				_, err := tx.GetAll(ctx, a, b)
				return err
			})
		}, []string{"view", "view/get", "view/validate"}},
		{"scan", func() error { _, err := db.Scan(ctx, client.ScanOptions{}); return err },
			[]string{"scan", "scan/page"}}, // nothing has changed since the view
		{"count", func() error { _, err := db.Count(ctx, ""); return err },
			[]string{"count", "count/page"}},
		{"snapshot", func() error { _, err := db.Snapshot(ctx); return err }, []string{"snapshot"}},
		{"transaction", func() error {
			tx := db.Begin()
			return errors.Join(tx.Put(ctx, a, nil), tx.Commit(ctx))
		}, []string{"commit"}},
	} {
		must(t, c.do())
		begun, ended := w.take()
		if !slices.Equal(begun, c.want) {
			t.Errorf("%s: %v, want %v", c.name, begun, c.want)
		}
		if len(ended) != len(begun) {
			t.Errorf("%s: %d operations begin and %d end", c.name, len(begun), len(ended))
		}
		for _, r := range ended {
			if r.Err != nil || r.Attempts != 1 || r.Shard != -1 || r.ConflictKey != "" || r.Duration <= 0 {
				t.Errorf("%s: %+v", c.name, r)
			}
		}
	}
}

// A transaction that conflicts once and then succeeds is reported with the key of the conflict.
func TestObserverSeesConflicts(t *testing.T) {
	f := newFake(t, 2)
	db, w := openWatched(f)
	ctx, key := within(t, time.Minute), f.keyAt(1, "hot")
	runs := 0
	must(t, db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if _, err := tx.GetAll(ctx, key); err != nil {
			return err
		}
		if runs++; runs == 1 {
			must(t, db.Put(context.WithoutCancel(t.Context()), key, []byte("other")))
		}
		return tx.Put(ctx, key, []byte("mine"))
	}))
	_, ended := w.take()
	r := ended[len(ended)-1]
	if r.Name != "update" || r.Attempts != 2 || r.ConflictKey != key || r.Shard != 1 || r.Err != nil {
		t.Errorf("%+v", r)
	}
	if s := db.Stats(); s.Retries != 1 || s.Conflicts != 1 || s.UnknownOutcomes != 0 ||
		s.Operations < 5 || s.InFlight != 0 {
		t.Errorf("%+v", s)
	}
}

// An error and a panic end an operation, too.
func TestObserverSeesFailures(t *testing.T) {
	f := newFake(t, 1)
	db, w := openWatched(f)
	mine := errors.New("mine")
	err := db.Update(within(t, time.Minute), func(context.Context, *client.Txn) error { return mine })
	if !errors.Is(err, mine) {
		t.Fatal(err)
	}
	if _, ended := w.take(); len(ended) != 1 || !errors.Is(ended[0].Err, mine) {
		t.Errorf("%+v", ended)
	}
	func() {
		defer func() { _ = recover() }()
		_ = db.Update(within(t, time.Minute), func(context.Context, *client.Txn) error {
			panic("a bug")
		})
	}()
	if _, ended := w.take(); len(ended) != 1 || ended[0].Err == nil {
		t.Errorf("%+v", ended)
	}
}

// A request without an answer is in flight, and its outcome is unknown when the caller gives up.
func TestStatsOfUnansweredRequests(t *testing.T) {
	synctest.Test(t, testStatsOfUnansweredRequests)
}

func testStatsOfUnansweredRequests(t *testing.T) {
	f := newFake(t, 1)
	db := f.open()
	must(t, db.Put(within(t, time.Minute), "k", nil))
	arrived, once := make(chan struct{}), sync.Once{}
	f.on(0, func(g *fakeShard) {
		g.filter = func(k wire.Kind) bool {
			if k == wire.KindSubmit {
				once.Do(func() { close(arrived) })
			}
			return false
		}
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error)
	go func() { done <- db.Put(ctx, "k", nil) }()
	<-arrived
	if s := db.Stats(); s.InFlight != 1 || s.UnknownOutcomes != 0 {
		t.Errorf("%+v", s)
	}
	cancel()
	if err := <-done; !errors.Is(err, client.ErrOutcomeUnknown) {
		t.Error(err)
	}
	if s := db.Stats(); s.InFlight != 0 || s.UnknownOutcomes != 1 {
		t.Errorf("%+v", s)
	}
	f.on(0, func(g *fakeShard) { g.filter = nil })
}
