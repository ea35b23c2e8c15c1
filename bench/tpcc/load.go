package tpcc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
)

const (
	// companyKey holds the Company when it is loaded. It sorts first, and so is deleted first.
	companyKey   = Prefix + "about"
	loaders      = 4
	firstPayment = 1000
)

// Load deletes all keys with [Prefix], and inserts the initial rows. The timeout is that of each
// transaction.
func (c Company) Load(ctx context.Context, db *client.Client, seed uint64, timeout time.Duration) error {
	update := func(ctx context.Context, body func(*tables)) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return db.Update(ctx, c.function(body))
	}
	if err := extra.Of(db).DeleteInSteps(ctx, Prefix, timeout, func(int) {}); err != nil {
		return fmt.Errorf("delete the keys of an earlier run: %w", err)
	}
	group, loading := errgroup.WithContext(ctx)
	group.SetLimit(loaders)
	batches := uint64(0)
	insert := func(w, count, batch int64, row func(in *input, t *tables, n int64)) {
		for first := int64(1); first <= count && loading.Err() == nil; first += batch {
			batches++
			in := &input{Company: c, w: w, random: rand.New(rand.NewPCG(^seed, batches))}
			group.Go(func() error {
				return update(loading, func(t *tables) {
					for n := first; n < min(first+batch, count+1); n++ {
						row(in, t, n)
					}
				})
			})
		}
	}
	for w := int64(1); w <= c.Warehouses; w++ {
		insert(w, districtsPerWarehouse, districtsPerWarehouse, (*input).insertDistrict)
		insert(w, c.Items, 500, (*input).insertItem)
		insert(w, districtsPerWarehouse*c.customers(), 100, (*input).insertCustomer)
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("load the warehouses: %w", err)
	}
	return update(ctx, func(t *tables) { t.put(companyKey, c) })
}

// loaded returns an error unless Load has finished for the same company.
func (c Company) loaded(ctx context.Context, db *client.Client, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var found Company
	err := db.View(ctx, c.function(func(t *tables) { found = get[Company](t, companyKey) }))
	if errors.Is(err, ErrBooks) {
		return errors.New("no earlier run has loaded the warehouses")
	} else if err == nil && found != c {
		return fmt.Errorf("an earlier run has loaded %+v, and this one needs %+v", found, c)
	}
	return err
}

func (in *input) insertDistrict(t *tables, d int64) {
	t.put(t.key(warehouses, in.w), warehouse{})
	t.put(t.key(districts, in.w, d), district{NextOrder: in.customers() + 1})
	t.add(t.key(warehousePaid, in.w), firstPayment*in.customers())
	t.add(t.key(districtPaid, in.w, d), firstPayment*in.customers())
}

func (in *input) insertItem(t *tables, i int64) {
	if in.Tagged || in.w == 1 {
		t.put(t.key(items, in.w, i), item{Price: 100 + i*7919%9901}) // the same in all copies
	}
	t.put(t.key(stocks, in.w, i), stock{Quantity: in.between(10, 100)})
}

// insertCustomer inserts the nth customer of the warehouse, with a payment and an order. The last
// 30 % of a district's orders are not delivered.
func (in *input) insertCustomer(t *tables, n int64) {
	w, d, c := in.w, (n-1)/in.customers()+1, (n-1)%in.customers()+1
	name := c
	if c > in.customers()/3 {
		name = in.lastName()
	}
	row, o := customer{Balance: -firstPayment, Paid: firstPayment, Payments: 1}, order{Customer: c, Lines: in.between(5, 15)}
	if c <= in.customers()*7/10 {
		o.Carrier, row.Deliveries = in.between(1, 10), 1
	} else {
		t.put(t.key(newOrders, w, d, c), c)
	}
	for i := range o.Lines {
		l := orderLine{Item: in.between(1, in.Items), Supplier: w, Quantity: 5, Delivered: o.Carrier != 0}
		if !l.Delivered {
			l.Amount = in.between(1, 999_999)
		}
		t.put(t.key(orderLines, w, d, c, i), l)
	}
	t.put(t.key(customers, w, d, c), row)
	t.put(t.key(byName, w, d, name, c), c)
	t.put(t.key(payments, w, d, c), payment{Customer: id{w, d, c}, Amount: firstPayment})
	t.put(t.key(orders, w, d, c), o)
	t.put(t.key(byCustomer, w, d, c, c), c)
}
