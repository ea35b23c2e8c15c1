package tpcc

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"github.com/anodekv/anode/client"
)

// errNoSuchItem rolls back the one new order in a hundred that has a wrong item.
var errNoSuchItem = errors.New("no such item")

// input draws the input of transactions at the warehouse w. The method for a transaction returns
// its body, which has the same input in each run.
type input struct {
	Company
	random *rand.Rand
	w, run int64
}

func (in *input) between(low, high int64) int64 { return low + in.random.Int64N(high-low+1) }
func (in *input) percent(p int) bool            { return in.random.IntN(100) < p }
func (in *input) district() int64               { return in.between(1, districtsPerWarehouse) }

// skewed is TPC-C's NURand for the numbers from 1 to n.
func (in *input) skewed(a, n int64) int64 { return (in.between(0, a)|in.between(1, n))%n + 1 }

func (in *input) lastName() int64 { return in.skewed(255, in.customers()/3) }

// warehouse returns another warehouse in some percent of the calls, if there is one.
func (in *input) warehouse(remote int) int64 {
	if in.Warehouses == 1 || !in.percent(remote) {
		return in.w
	}
	return (in.w-1+in.between(1, in.Warehouses-1))%in.Warehouses + 1
}

// customer chooses a customer by number, or the middle one of those with a last name.
func (in *input) customer(w, d int64) func(*tables) int64 {
	number, name, named := in.skewed(1023, in.customers()), in.lastName(), in.percent(60)
	return func(t *tables) int64 {
		if !named {
			return number
		}
		var found []int64
		scan(t, client.ScanOptions{Prefix: t.key(byName, w, d, name)}, func(_ string, c int64) { found = append(found, c) })
		if len(found) == 0 {
			return 0 // a customer whose row is missing
		}
		return found[(len(found)-1)/2]
	}
}

func (in *input) newOrder() func(*tables) {
	w, d, c := in.w, in.district(), in.skewed(1023, in.customers())
	districtKey := in.key(districts, w, d)
	keys := []string{in.key(warehouses, w), districtKey, in.key(customers, w, d, c)}
	lines := make([]orderLine, in.between(5, 15))
	for i := range lines {
		l := &lines[i]
		l.Item, l.Supplier, l.Quantity = in.skewed(8191, in.Items), in.warehouse(1), in.between(1, 10)
		if i == len(lines)-1 && in.percent(1) {
			l.Item = in.Items + 1
		}
		keys = append(keys, in.key(stocks, l.Supplier, l.Item), in.key(items, w, l.Item))
	}
	return func(t *tables) {
		if values := t.fetch(keys...); t.err == nil && values[len(keys)-1] == nil {
			t.err = errNoSuchItem
		}
		dist := get[district](t, districtKey)
		o := dist.NextOrder
		for i, l := range lines {
			takeFromStock(t, l, w)
			dist.Sold += l.Quantity
			l.Amount = l.Quantity * get[item](t, t.key(items, w, l.Item)).Price
			t.put(t.key(orderLines, w, d, o, int64(i)), l)
		}
		dist.NextOrder++
		t.put(districtKey, dist)
		t.put(t.key(orders, w, d, o), order{Customer: c, Lines: int64(len(lines)), Run: in.run})
		t.put(t.key(byCustomer, w, d, c, o), o)
		t.put(t.key(newOrders, w, d, o), o)
	}
}

func takeFromStock(t *tables, l orderLine, w int64) {
	key := t.key(stocks, l.Supplier, l.Item)
	s := get[stock](t, key)
	s.Quantity, s.Sold, s.Orders = s.Quantity-l.Quantity, s.Sold+l.Quantity, s.Orders+1
	if s.Quantity < 10 {
		s.Quantity += 91
	}
	if l.Supplier != w {
		s.Remote++
	}
	t.put(key, s)
}

func (in *input) payment() func(*tables) {
	w, d, amount := in.w, in.district(), in.between(100, 500_000)
	cw, cd := in.warehouse(15), d
	if cw != w {
		cd = in.district()
	}
	find, number := in.customer(cw, cd), rand.Int64() // not from the seed, which runs may share
	return func(t *tables) {
		n := find(t)
		key := t.key(customers, cw, cd, n)
		t.fetch(key, t.key(warehouses, w))
		c := get[customer](t, key)
		c.Balance, c.Paid, c.Payments = c.Balance-amount, c.Paid+amount, c.Payments+1
		t.put(key, c)
		t.add(t.key(warehousePaid, w), amount)
		t.add(t.key(districtPaid, w, d), amount)
		t.put(t.key(payments, w, d, number), payment{Customer: id{cw, cd, n}, Amount: amount, Run: in.run})
	}
}

func (in *input) orderStatus() func(*tables) {
	w, d := in.w, in.district()
	find := in.customer(w, d)
	return func(t *tables) {
		c, last := find(t), int64(0)
		scan(t, client.ScanOptions{Prefix: t.key(byCustomer, w, d, c), Reverse: true, Limit: 1}, func(_ string, o int64) { last = o })
		key := t.key(orders, w, d, last)
		t.fetch(key, t.key(customers, w, d, c))
		o := get[order](t, key)
		scan(t, client.ScanOptions{Prefix: t.key(orderLines, w, d, last)}, func(_ string, l orderLine) {
			if l.Delivered == (o.Carrier != 0) {
				o.Lines--
			}
		})
		if t.err == nil && o.Lines != 0 {
			t.err = fmt.Errorf("%w: a reader has seen lines that contradict %s", ErrBooks, key)
		}
	}
}

// delivery delivers the oldest new order of each district, all in one transaction.
func (in *input) delivery() func(*tables) {
	w, carrier := in.w, in.between(1, 10)
	return func(t *tables) {
		var oldest []id
		var keys []string
		for d := int64(1); d <= districtsPerWarehouse; d++ {
			scan(t, client.ScanOptions{Prefix: t.key(newOrders, w, d), Limit: 1}, func(key string, n int64) {
				t.remove(key)
				oldest, keys = append(oldest, id{w, d, n}), append(keys, t.key(orders, w, d, n))
			})
		}
		t.fetch(keys...)
		for i, k := range oldest {
			o := get[order](t, keys[i])
			keys = append(keys, t.key(customers, w, k[1], o.Customer))
			for line := range o.Lines {
				keys = append(keys, t.key(orderLines, w, k[1], k[2], line))
			}
		}
		t.fetch(keys...)
		for _, k := range oldest {
			deliver(t, w, k[1], k[2], carrier)
		}
	}
}

func deliver(t *tables, w, d, n, carrier int64) {
	o := get[order](t, t.key(orders, w, d, n))
	c := get[customer](t, t.key(customers, w, d, o.Customer))
	for line := range o.Lines {
		key := t.key(orderLines, w, d, n, line)
		l := get[orderLine](t, key)
		c.Balance, l.Delivered = c.Balance+l.Amount, true
		t.put(key, l)
	}
	o.Carrier, c.Deliveries = carrier, c.Deliveries+1
	t.put(t.key(orders, w, d, n), o)
	t.put(t.key(customers, w, d, o.Customer), c)
}

// stockLevel reads the stock of the items in the last 20 orders of a district.
func (in *input) stockLevel() func(*tables) {
	w, d := in.w, in.district()
	return func(t *tables) {
		next := get[district](t, t.key(districts, w, d)).NextOrder
		recent := client.ScanOptions{Prefix: t.key(orderLines, w, d),
			Start: t.key(orderLines, w, d, max(0, next-20)), End: t.key(orderLines, w, d, next)}
		var keys []string
		scan(t, recent, func(_ string, l orderLine) { keys = append(keys, t.key(stocks, w, l.Item)) })
		t.fetch(keys...)
	}
}

// wholeStock is no part of TPC-C. It reads all stock, which must lack what the districts have sold.
func (*input) wholeStock() func(*tables) {
	return func(t *tables) {
		var taken, sold int64
		scan(t, client.ScanOptions{Prefix: Prefix + stocks + "/"}, func(_ string, s stock) { taken += s.Sold })
		scan(t, client.ScanOptions{Prefix: Prefix + districts + "/"}, func(_ string, d district) { sold += d.Sold })
		if t.err == nil && taken != sold {
			t.err = fmt.Errorf("%w: a reader has seen %d pieces taken from stock, and %d sold", ErrBooks, taken, sold)
		}
	}
}
