package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

// testShop is a shop in a cluster of its own. Its goroutines end with the test.
type testShop struct {
	*shop
	sync.WaitGroup
	t       testing.TB
	cluster *anodetest.Cluster
	ctx     context.Context
}

func newTestShop(t testing.TB) *testShop {
	s := &testShop{t: t, cluster: anodetest.Start(t), ctx: within(t, time.Minute)}
	s.shop = &shop{db: s.cluster.Open(t), prefix: "{acme}", window: time.Hour, redelivery: time.Hour}
	t.Cleanup(s.Wait)
	return s
}

func within(t testing.TB, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

func (s *testShop) request(ctx context.Context, method, path string, want int) string {
	s.t.Helper()
	w := httptest.NewRecorder()
	if s.routes().ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, path, nil)); w.Code != want {
		s.t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.String()
}

func (s *testShop) page(path string) (p page) {
	s.t.Helper()
	if err := json.Unmarshal([]byte(s.request(s.ctx, "GET", path, http.StatusOK)), &p); err != nil {
		s.t.Fatal(err)
	}
	return p
}

func (s *testShop) orders(p page) (all []order) {
	s.t.Helper()
	for _, l := range p.Orders {
		o, err := decode(l.Order, nil)
		if err != nil {
			s.t.Fatal(err)
		}
		all = append(all, o)
	}
	return all
}

func (s *testShop) eventually(what string, holds func() bool) {
	s.t.Helper()
	for !holds() {
		if !pause(s.ctx, 5*time.Millisecond) {
			s.t.Fatal("timed out until ", what)
		}
	}
}

func (s *testShop) awaitCount(table string, n int) {
	s.t.Helper()
	s.eventually(fmt.Sprint(n, " are ", table), func() bool { v, _ := s.db.Get(s.ctx, s.key(table)); return string(v) == fmt.Sprint(n) })
}

func (s *testShop) placeOrders(n int) {
	for i := range n {
		if err := s.place(s.ctx, order{ID: fmt.Sprint(i), Customer: "ann"}); err != nil {
			s.t.Fatal(err)
		}
	}
}

// hire starts workers with a client each, as in processes of their own.
func (s *testShop) hire(n int, ship func(context.Context, string) error) {
	for range n {
		own := *s.shop
		own.db = s.cluster.Open(s.t)
		s.Go(func() { (&worker{shop: &own, ship: ship}).run(s.ctx) })
	}
}

func TestOrdersAreFoundByTheirCustomer(t *testing.T) {
	s := newTestShop(t)
	for _, path := range []string{"ann/orders/1?item=tea", "ann/orders/1?item=tea", "anna/orders/2?item=x", "ann%2F%7Bx%7D/orders/3?item=x"} {
		s.request(s.ctx, "PUT", "/customers/"+path, http.StatusOK)
	}
	s.request(s.ctx, "PUT", "/customers/bob/orders/1?item=tea", http.StatusConflict)
	s.request(s.ctx, "PUT", "/customers/bob/orders/4", http.StatusBadRequest)
	if p := s.page("/by-customer/ann"); p.Total != 1 || !slices.Equal(s.orders(p), []order{{ID: "1", Customer: "ann", Item: "tea"}}) {
		t.Error(p)
	}
}

func TestOnlyOneOrderGetsAVoucher(t *testing.T) {
	s := newTestShop(t)
	results := make([]error, 8)
	for i := range results {
		s.Go(func() { results[i] = s.place(s.ctx, order{ID: fmt.Sprint(i), Customer: "ann", Voucher: "welcome"}) })
	}
	s.Wait()
	placed := s.orders(s.page("/by-customer/ann"))
	if refused := slices.DeleteFunc(results, func(err error) bool { return !errors.Is(err, errTaken) }); len(placed) != 1 || len(refused) != 7 {
		t.Fatalf("placed %v, refused %v", placed, refused)
	}
	if err := s.place(s.ctx, placed[0]); err != nil {
		t.Errorf("the retry of that order: %v", err)
	}
}

func TestPagesGoInBothDirections(t *testing.T) {
	const orders = 2*ordersPerPage + 5
	s := newTestShop(t)
	s.placeOrders(orders)
	var pages []page
	seen := map[string]bool{}
	for p := s.page("/by-customer/ann"); p.Orders != nil; p = s.page("/by-customer/ann?after=" + url.QueryEscape(p.Last)) {
		for _, o := range s.orders(p) {
			seen[o.ID] = true
		}
		pages = append(pages, p)
	}
	if len(pages) != 3 || len(seen) != orders || pages[2].Total != orders {
		t.Fatalf("%d pages have %d orders", len(pages), len(seen))
	}
	before := s.page("/by-customer/ann?reverse&after=" + url.QueryEscape(pages[2].First))
	slices.Reverse(before.Orders)
	if !reflect.DeepEqual(before.Orders, pages[1].Orders) {
		t.Errorf("the page before the last one is %v", s.orders(before))
	}
	stored, err := s.db.Lookup(s.ctx, s.key("order", s.orders(before)[0].ID))
	if err != nil || before.Orders[0].ETag != stored.Version {
		t.Errorf("the ETag is %d, and the version %d: %v", before.Orders[0].ETag, stored.Version, err)
	}
}

// A damaged record stops the backfill in its last batch. Its second run shares the orders with
// workers, and with new ones.
func TestABackfillIsResumedBesideWriters(t *testing.T) {
	const old, recent = 600, 20
	s := newTestShop(t)
	store := func(ctx context.Context, tx *client.Txn) (err error) {
		for i := range old {
			record, _ := json.Marshal(order{ID: fmt.Sprint("old", i), Item: "tea"})
			err = errors.Join(err, tx.Put(ctx, s.key("order", fmt.Sprint("old", i)), record))
		}
		return err
	}
	if err := errors.Join(s.db.Update(s.ctx, store), s.db.Put(s.ctx, s.key("order", "z"), nil)); err != nil {
		t.Fatal(err)
	}
	err := s.indexItems(s.ctx)
	if n := s.page("/by-item/tea").Total; err == nil || n == 0 || n >= old {
		t.Fatalf("the first run has added %d orders: %v", n, err)
	}
	// The second run would fail at the first record, if it began there.
	if err := errors.Join(s.db.Delete(s.ctx, s.key("order", "z")), s.db.Put(s.ctx, s.key("order", ""), nil)); err != nil {
		t.Fatal(err)
	}
	s.hire(2, func(context.Context, string) error { return nil })
	s.Go(func() {
		for i := range recent {
			_ = s.place(s.ctx, order{ID: fmt.Sprint("old99+", i), Item: "tea"}) // the count below shows a failure
		}
	})
	if err := s.indexItems(s.ctx); err != nil {
		t.Fatal(err)
	}
	s.request(s.ctx, "POST", "/backfill", http.StatusOK)
	s.awaitCount("shipped", recent)
	if n := s.page("/by-item/tea").Total; n != old+recent {
		t.Errorf("the index has %d orders", n)
	}
}

func TestTheRateLimitHoldsAndEnds(t *testing.T) {
	s := newTestShop(t)
	for i := range ordersPerWindow {
		s.request(s.ctx, "PUT", fmt.Sprint("/customers/ann/orders/", i, "?item=x"), http.StatusOK)
	}
	s.request(s.ctx, "PUT", "/customers/ann/orders/more?item=x", http.StatusTooManyRequests)
	s.request(s.ctx, "PUT", "/customers/ann/orders/0?item=x", http.StatusOK)
	s.window = 100 * time.Millisecond
	for range 2 * ordersPerWindow {
		s.eventually("bob may order again", func() bool { return s.admit(s.ctx, "bob") == nil })
	}
}

func TestAnOrderWithoutAnAnswerCanBeRepeated(t *testing.T) {
	s, o := newTestShop(t), order{ID: "1", Customer: "ann"}
	end := s.cluster.LoseAnswers(t)
	s.eventually("an outcome is unknown", func() bool {
		return errors.Is(s.place(within(t, 200*time.Millisecond), o), client.ErrOutcomeUnknown)
	})
	end()
	err := s.place(s.ctx, o)
	if jobs, _ := s.db.Count(s.ctx, s.key("job")); jobs != 1 || err != nil {
		t.Errorf("there are %d jobs: %v", jobs, err)
	}
}

// The outage begins within a job, and outlasts both that and the term of the reporter.
func TestAllOrdersAreShippedAndReportedAfterAnOutage(t *testing.T) {
	const orders = 20
	s := newTestShop(t)
	s.redelivery = 500 * time.Millisecond
	s.placeOrders(orders)
	for _, name := range []string{"a", "b"} {
		r := reporter{s.shop, name, 10 * time.Millisecond, 500 * time.Millisecond, func(client.Stamp, string) {}}
		s.Go(func() { _ = r.run(s.ctx) })
	}
	var runs atomic.Int32
	outage := make(chan func(), 1)
	s.hire(3, func(context.Context, string) error {
		if runs.Add(1) == orders/2 {
			outage <- s.cluster.Outage(t)
		}
		return nil
	})
	end := <-outage
	s.request(within(t, 2*s.redelivery), "GET", "/by-customer/ann", http.StatusServiceUnavailable)
	end()
	s.awaitCount("reported", orders)
	all := s.orders(s.page("/by-customer/ann"))
	for _, o := range all {
		if !o.Shipped {
			t.Errorf("%v is not shipped", o)
		}
	}
	if len(all) != orders {
		t.Errorf("%d orders", len(all))
	}
}

// A client also closes itself when its credential is revoked.
func TestTheShopEndsWithItsClient(t *testing.T) {
	s := newTestShop(t)
	db := s.cluster.Open(t)
	ended := make(chan error, 1)
	go func() { ended <- run(s.ctx, db, "127.0.0.1:0") }()
	s.placeOrders(1)
	s.awaitCount("shipped", 1)
	_ = db.Close()
	if err := <-ended; !errors.Is(err, client.ErrClosed) {
		t.Errorf("it ends with %v", err)
	}
}

// A job that commits late sorts before the key at which the worker's scans begin.
func TestAJobThatCommitsLateIsFound(t *testing.T) {
	s := newTestShop(t)
	w := &worker{shop: s.shop}
	first := func() string {
		_, jobs, err := w.due(s.ctx)
		if err != nil || len(jobs) == 0 {
			t.Fatal(jobs, err)
		}
		return string(jobs[0].Value)
	}
	if err := s.db.Put(s.ctx, s.key("job", time.Unix(2, 0), "prompt"), []byte("prompt")); err != nil {
		t.Fatal(err)
	}
	if got := first(); got != "prompt" {
		t.Fatalf("the first job is %q", got)
	}
	if err := s.db.Put(s.ctx, s.key("job", time.Unix(1, 0), "late"), []byte("late")); err != nil {
		t.Fatal(err)
	}
	s.eventually("the worker finds the late job", func() bool { return first() == "late" })
}

func TestWorkersRunSideBySideAndEachJobOnce(t *testing.T) {
	const orders = 100
	s := newTestShop(t)
	s.placeOrders(orders)
	var runs atomic.Int32
	s.hire(workers, func(ctx context.Context, _ string) error {
		for runs.Add(1); runs.Load() < workers && ctx.Err() == nil; {
			pause(ctx, time.Millisecond)
		}
		return nil
	})
	if s.awaitCount("shipped", orders); runs.Load() != orders {
		t.Errorf("%d jobs have run %d times", orders, runs.Load())
	}
}

// Each job takes 5 ms of work.
func BenchmarkWorkers(b *testing.B) {
	for _, n := range []int{1, workers} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			s := newTestShop(b)
			s.placeOrders(b.N)
			b.ResetTimer()
			s.hire(n, func(context.Context, string) error { time.Sleep(5 * time.Millisecond); return nil })
			s.awaitCount("shipped", b.N)
		})
	}
}
