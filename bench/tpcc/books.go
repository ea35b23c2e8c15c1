package tpcc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/client"
)

// ErrBooks says that rows contradict each other, or the answers that the terminals got.
var ErrBooks = errors.New("the books are wrong")

// books checks the tables by double entry. Each fact is in two places. One adds it to an account
// and the other subtracts it, so all accounts must end at zero.
type books struct {
	Company
	accounts map[account]int64
	orders   map[id]order
	run      int64
	inserted [len(kinds)]int64 // rows of that run
}

type account struct {
	name string
	of   id
}

func (b *books) post(name string, of id, amount int64) {
	a := account{name, of}
	if b.accounts[a] += amount; b.accounts[a] == 0 {
		delete(b.accounts, a)
	}
}

// check reads all tables at one moment. It returns how many new orders and payments of a run they
// have. It gives up if no row arrives within the timeout.
func (c Company) check(ctx context.Context, db *client.Client, run int64, timeout time.Duration) (inserted [len(kinds)]int64, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(timeout, cancel)
	defer silence.Stop()
	snapshot, err := db.Snapshot(ctx)
	if err != nil {
		return inserted, err
	}
	b := books{Company: c, accounts: map[account]int64{}, orders: map[id]order{}, run: run}
	perDistrict := c.Warehouses * districtsPerWarehouse
	for _, table := range []struct {
		name  string
		rows  int64 // if they are fixed
		enter func(id, client.Pair) error
	}{
		{warehousePaid, c.Warehouses, b.paid}, {districtPaid, perDistrict, b.paid}, {districts, perDistrict, decoded(b.district)},
		{customers, perDistrict * c.customers(), decoded(b.customer)}, {payments, 0, decoded(b.payment)},
		{orders, 0, decoded(b.order)}, {newOrders, 0, decoded(b.newOrder)}, {byCustomer, 0, decoded(b.indexed)},
		{orderLines, 0, decoded(b.orderLine)}, {stocks, c.Warehouses * c.Items, decoded(b.stock)},
	} {
		rows := int64(0)
		for pair, err := range snapshot.Scan(ctx, client.ScanOptions{Prefix: Prefix + table.name + "/"}) {
			if err == nil {
				err = table.enter(idOf(pair.Key), pair)
			}
			if err != nil {
				return inserted, err
			}
			rows++
			silence.Reset(timeout)
		}
		if table.rows != 0 && rows != table.rows {
			return inserted, fmt.Errorf("%w: %s has %d rows, and should have %d", ErrBooks, table.name, rows, table.rows)
		}
	}
	var wrong []string
	for a, amount := range b.accounts {
		wrong = append(wrong, fmt.Sprintf("%s %s: off by %d", a.name, strings.ReplaceAll(fmt.Sprint(a.of), " 0", ""), amount))
	}
	if slices.Sort(wrong); len(wrong) > 0 {
		err = fmt.Errorf("%w: %s (%d in all)", ErrBooks, strings.Join(wrong[:min(5, len(wrong))], "; "), len(wrong))
	}
	return b.inserted, err
}

func idOf(key string) (k id) {
	parts := strings.Split(strings.TrimPrefix(key, Prefix), "/")[1:]
	for i := range min(len(k), len(parts)-1) {
		k[i], _ = strconv.ParseInt(strings.Trim(parts[i], "{}"), 10, 64) // a foreign key balances no account
	}
	return k
}

func decoded[T any](enter func(id, T)) func(id, client.Pair) error {
	return func(k id, pair client.Pair) error {
		row, err := decode[T](pair.Key, pair.Value)
		enter(k, row)
		return err
	}
}

func (b *books) paid(k id, pair client.Pair) error {
	amount, err := strconv.ParseInt(string(pair.Value), 10, 64)
	if err != nil {
		return fmt.Errorf("%w: %s is no number", ErrBooks, pair.Key)
	}
	b.post("income of warehouse or district", k, amount)
	return nil
}

func (b *books) district(k id, d district) {
	b.post("orders of district", k, d.NextOrder-1)
	b.post("sales of district", k, d.Sold)
}

func (b *books) customer(k id, c customer) {
	b.post("balance of customer", k, c.Balance)
	b.post("sum paid by customer", k, c.Paid)
	b.post("payments of customer", k, c.Payments)
	b.post("deliveries to customer", k, c.Deliveries)
}

func (b *books) payment(k id, p payment) {
	b.post("income of warehouse or district", id{k[0]}, -p.Amount)
	b.post("income of warehouse or district", id{k[0], k[1]}, -p.Amount)
	b.post("balance of customer", p.Customer, p.Amount)
	b.post("sum paid by customer", p.Customer, -p.Amount)
	b.post("payments of customer", p.Customer, -1)
	if p.Run == b.run {
		b.inserted[paymentKind]++
	}
}

func (b *books) order(k id, o order) {
	b.orders[k] = o
	b.post("orders of district", id{k[0], k[1]}, -1)
	b.post("lines of order", k, o.Lines)
	b.post("index entry of order", k, o.Customer)
	if o.Carrier == 0 {
		b.post("queue entry of order", k, 1)
	} else {
		b.post("deliveries to customer", id{k[0], k[1], o.Customer}, -1)
	}
	// Orders are numbered without gaps, and delivered in that order.
	if before, ok := b.orders[id{k[0], k[1], k[2] - 1}]; k[2] != 1 && (!ok || before.Carrier == 0 && o.Carrier != 0) {
		b.post("sequence of order", k, 1)
	}
	if o.Run == b.run {
		b.inserted[newOrderKind]++
	}
}

func (b *books) newOrder(k id, _ int64) { b.post("queue entry of order", k, -1) }
func (b *books) indexed(k id, o int64)  { b.post("index entry of order", id{k[0], k[1], o}, -k[2]) }

func (b *books) orderLine(k id, l orderLine) {
	o := b.orders[k]
	b.post("lines of order", k, -1)
	if l.Delivered != (o.Carrier != 0) {
		b.post("delivered lines of order", k, 1)
	}
	if l.Delivered {
		b.post("balance of customer", id{k[0], k[1], o.Customer}, -l.Amount)
	}
	if k[2] > b.customers() { // the initial orders took nothing from stock
		b.post("sales of district", id{k[0], k[1]}, -l.Quantity)
		b.post("sales from stock", id{l.Supplier, l.Item}, -l.Quantity)
		b.post("orders from stock", id{l.Supplier, l.Item}, -1)
	}
}

func (b *books) stock(k id, s stock) {
	b.post("sales from stock", k, s.Sold)
	b.post("orders from stock", k, s.Orders)
}
