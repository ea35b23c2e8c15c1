package client_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// together makes n calls that the client's loop takes in one iteration, and returns when they are
// over.
func together(db *client.Client, n int, call func(i int)) {
	var all sync.WaitGroup
	db.Controls().WhileIterating(n, func() {
		for i := range n {
			all.Go(func() { call(i) })
		}
	})
	all.Wait()
}

// count counts the requests of a kind at all leaders.
func (f *fake) count(kind wire.Kind) *atomic.Int32 {
	var n atomic.Int32
	for g := range f.shards {
		f.on(g, func(g *fakeShard) {
			g.watch = func(fr wire.Frame) {
				if fr.Kind == kind {
					n.Add(1)
				}
			}
		})
	}
	return &n
}

// Callers share requests, and a watch shows each transaction as a commit of its own.
func TestCallersShareRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const callers = 10
		f := newFake(t, 2)
		db, ctx := f.open(), within(t, patience)
		keys := func(i int) []string { return []string{f.keyAt(0, fmt.Sprint(i, "a")), f.keyAt(1, fmt.Sprint(i, "b"))} }
		before := stampNow(t, db)
		prepares := f.count(wire.KindPrepare)
		together(db, callers, func(i int) {
			if err := db.Update(ctx, setting([]byte(strconv.Itoa(i)), keys(i)...)); err != nil {
				t.Error(err)
			}
		})
		if n := prepares.Load(); n != 2 {
			t.Errorf("%d transactions took %d Prepares", callers, n)
		}
		seen, last := 0, before
		for commit, err := range db.Watch(ctx, client.WatchOptions{After: before}) {
			must(t, err)
			if c := commit.Changes; len(c) != 2 || string(c[0].Value) != string(c[1].Value) || commit.Stamp.Compare(last) <= 0 {
				t.Errorf("after %v: %+v", last, commit)
			}
			if seen, last = seen+1, commit.Stamp; seen == callers {
				break
			}
		}
		reads := f.count(wire.KindRead)
		together(db, callers, func(i int) {
			if v, err := db.Get(ctx, keys(i)[i%2]); err != nil || string(v) != strconv.Itoa(i) {
				t.Errorf("caller %d: %q, %v", i, v, err)
			}
		})
		if n := reads.Load(); n != 2 {
			t.Errorf("%d gets took %d requests", callers, n)
		}
	})
}

// cuttingConn claims to send large datagrams in pieces.
type cuttingConn struct{ transport.Conn }

func (cuttingConn) GSOBatches(wire.Addr) bool { return false }

// A Conn that knows no pieces, such as that of ListenUDP, would send IP fragments.
func TestLargeValuesShareOnlyWithPieces(t *testing.T) {
	for cuts, want := range map[bool]int32{true: 1, false: 10} {
		synctest.Test(t, func(t *testing.T) {
			f, ctx := newFake(t, 1), within(t, patience)
			cfg := f.config()
			if cuts {
				cfg.Conn = cuttingConn{cfg.Conn}
			}
			db, err := client.Open(ctx, cfg)
			must(t, err)
			defer db.Close()
			put(t, db, "first")
			submits := f.count(wire.KindSubmit)
			together(db, 10, func(i int) {
				if err := db.Put(ctx, fmt.Sprint("k", i), make([]byte, 1000)); err != nil {
					t.Error(err)
				}
			})
			if n := submits.Load(); n != want {
				t.Errorf("pieces %v: 10 kB took %d requests, want %d", cuts, n, want)
			}
		})
	}
}

// The context of one caller ends only its own call, whose outcome it can ask for.
func TestACallerLeavesAMergedTransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 1)
		db, ctx := f.open(), within(t, patience)
		must(t, db.Put(ctx, "first", nil))
		impatient, cancel := context.WithCancel(ctx)
		f.on(0, func(g *fakeShard) {
			g.filter = func(wire.Kind) bool { cancel(); return false }
		})
		var id txn.ID
		together(db, 2, func(i int) {
			err := db.Put([]context.Context{ctx, impatient}[i], fmt.Sprint("k", i), []byte("v"))
			var e *client.Error
			if i == 1 && errors.Is(err, client.ErrOutcomeUnknown) && errors.As(err, &e) {
				id = e.Txn
			} else if i == 1 || err != nil {
				t.Errorf("caller %d: %v", i, err)
			}
			if i == 1 {
				f.found(0)
			}
		})
		if outcome, err := db.Outcome(ctx, id); outcome != client.Committed {
			t.Errorf("the outcome is %v: %v", outcome, err)
		}
	})
}

// Many callers add to counters, of which some are contended. No addition is lost or made twice.
func TestManyCallersKeepTheirSums(t *testing.T) {
	const callers, each, counters = 32, 30, 2000
	f := newFake(t, 3)
	db, ctx := f.open(), within(t, patience)
	var want [counters]atomic.Int32
	var all sync.WaitGroup
	for c := range callers {
		all.Go(func() {
			for i := range each {
				n := (c*each + i) * 7919 % (counters - 1)
				if i%10 == 0 {
					n = i
				}
				keys := []string{fmt.Sprint("n", n), fmt.Sprint("n", n+1)}
				err := db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
					values, err := tx.GetAll(ctx, keys...)
					for j := range values {
						err = errors.Join(err, tx.Put(ctx, keys[j], fmt.Append(nil, string(values[j]), "+")))
					}
					return err
				})
				if err != nil {
					t.Error(err)
				}
				want[n].Add(1)
				want[n+1].Add(1)
			}
		})
	}
	all.Wait()
	for n := range counters {
		if v, _ := db.Get(ctx, fmt.Sprint("n", n)); len(v) != int(want[n].Load()) {
			t.Errorf("counter %d is %d, want %d", n, len(v), want[n].Load())
		}
	}
}
