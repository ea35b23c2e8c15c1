package tpcc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// trade loads a company, and runs each kind of transaction some times.
func trade(t *testing.T, db *client.Client, c Company, times int) (*Report, *terminal) {
	t.Helper()
	must(t, c.Load(t.Context(), db, 1, time.Minute))
	r := &Report{Report: &runner.Report{}, company: c, run: 7}
	term := &terminal{input: input{Company: c, random: rand.New(rand.NewPCG(1, 1)), w: 1, run: r.run}, db: db, tallies: &r.tallies}
	for kind := range kinds {
		r.tallies[kind].begin(time.Time{})
		for range times {
			must(t, term.transact(t.Context(), kind, time.Now()).Err)
		}
	}
	must(t, r.Check(t.Context(), db, time.Minute))
	return r, term
}

func TestTheBooksAreComparedWithTheAnswers(t *testing.T) {
	db := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(2)).Open(t)
	for _, tagged := range []bool{true, false} { // the second load replaces the first
		r, _ := trade(t, db, Company{Warehouses: 2, Items: 100, Tagged: tagged}, 10)
		if r.Books != "right" || r.Missing != 0 {
			t.Fatalf("books %s, %d missing", r.Books, r.Missing)
		}
		r.tallies[paymentKind].committed++
		if must(t, r.Check(t.Context(), db, time.Minute)); r.Missing != 1 {
			t.Errorf("a lost payment: %d missing", r.Missing)
		}
		r.tallies[newOrderKind].committed--
		if err := r.Check(t.Context(), db, time.Minute); !errors.Is(err, ErrBooks) || r.Books != "wrong" {
			t.Errorf("an order that was not acknowledged: %v", err)
		}
	}
}

func change[T any](edit func(*T)) func(*tables, string) {
	return func(t *tables, key string) {
		row := get[T](t, key)
		edit(&row)
		t.put(key, row)
	}
}

func TestWrongBooksAreFound(t *testing.T) {
	ctx, c := t.Context(), Company{Warehouses: 1, Items: 300, Tagged: true}
	db := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1)).Open(t)
	r, term := trade(t, db, c, 1)
	addOne, remove := func(t *tables, key string) { t.add(key, 1) }, (*tables).remove
	for _, fault := range []struct {
		key  string
		edit func(*tables, string)
		want string
	}{
		{c.key(warehousePaid, 1), addOne, "income of warehouse or district [1]: off by 1"},
		{c.key(districtPaid, 1, 2), addOne, "income of warehouse or district [1 2]"},
		{c.key(districts, 1, 2), change(func(d *district) { d.NextOrder-- }), "orders of district"},
		{c.key(districts, 1, 2), change(func(d *district) { d.Sold++ }), "sales of district"},
		{c.key(customers, 1, 2, 3), change(func(c *customer) { c.Balance++ }), "balance of customer [1 2 3]"},
		{c.key(customers, 1, 2, 3), change(func(c *customer) { c.Paid++ }), "sum paid by customer"},
		{c.key(customers, 1, 2, 3), change(func(c *customer) { c.Deliveries++ }), "deliveries to customer"},
		{c.key(payments, 1, 2, 3), remove, "payments of customer"},
		{c.key(orders, 1, 2, 9), change(func(o *order) { o.Carrier = 1 }), "sequence of order"},
		{c.key(newOrders, 1, 2, 9), remove, "queue entry of order"},
		{c.key(byCustomer, 1, 2, 3, 3), remove, "index entry of order"},
		{c.key(orderLines, 1, 2, 9, 0), remove, "lines of order"},
		{c.key(orderLines, 1, 2, 1, 0), change(func(l *orderLine) { l.Delivered = false }), "delivered lines"},
		{c.key(stocks, 1, 5), change(func(s *stock) { s.Sold++ }), "sales from stock"},
		{c.key(stocks, 1, 5), change(func(s *stock) { s.Orders++ }), "orders from stock"},
		{c.key(stocks, 1, 5), remove, "stock has 299 rows"},
		{c.key(stocks, 1, 5), func(t *tables, key string) { t.put(key, true) }, "damaged"},
	} {
		before, err := db.Get(ctx, fault.key)
		must(t, err)
		must(t, db.Update(ctx, c.function(func(t *tables) { fault.edit(t, fault.key) })))
		if err := r.Check(ctx, db, time.Minute); !errors.Is(err, ErrBooks) || !strings.Contains(err.Error(), fault.want) {
			t.Errorf("%s: %v, want %q", fault.key, err, fault.want)
		}
		must(t, db.Put(ctx, fault.key, before))
	}
	must(t, r.Check(ctx, db, time.Minute))

	// What a reader has seen counts, although the books are right again at the end.
	for _, delta := range []int64{1, -1} {
		must(t, db.Update(ctx, c.function(func(t *tables) { change(func(s *stock) { s.Sold += delta })(t, c.key(stocks, 1, 5)) })))
		term.transact(ctx, wholeStockKind, time.Now())
	}
	if err := r.Check(ctx, db, time.Minute); !errors.Is(err, ErrBooks) || !strings.Contains(err.Error(), "a reader has seen") {
		t.Error(err)
	}
}

func hiddenTransaction(t *testing.T) (wrong string) {
	db := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1)).Open(t)
	r, term := trade(t, db, Company{Warehouses: 1, Items: 100, Tagged: true}, 0)
	must(t, term.Do(t.Context(), &workload.Op{Due: time.Now().Add(-time.Minute)}).Err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	term.transact(ended, wholeStockKind, time.Now())
	longest := int64(0)
	for i, k := range kinds {
		must(t, r.Err())
		r.Kinds = append(r.Kinds, r.tallies[i].figures(k.name, time.Second))
		longest = max(longest, r.Kinds[i].P50Micros)
	}
	if longest < time.Minute.Microseconds() {
		wrong = fmt.Sprintf("a transaction that was due a minute ago took %d us", longest)
	}
	if err := r.Err(); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "whole-stock") {
		wrong = fmt.Sprint(err)
	}
	return wrong
}

func TestLateAndFailedTransactionsShow(t *testing.T) {
	if wrong := hiddenTransaction(t); wrong != "" {
		t.Error(wrong)
	}
}
