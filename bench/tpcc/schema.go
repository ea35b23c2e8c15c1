// Package tpcc is the wholesale business of TPC-C as an ordinary program on the Go client: its
// tables, its five transactions in their mix, and a check of its books. Terminals do not pause, and
// text columns are zeros of about the specified size. So its figures are no audited results.
package tpcc

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/client"
)

// Prefix begins all keys.
const Prefix = runner.Prefix + "tpcc/"

// A key has the name of a table, a warehouse, and the numbers in the comment. The sums that
// payments add to have their own keys, so that they do not conflict with new orders.
const (
	warehouses    = "warehouse"
	warehousePaid = "warehouse-paid"
	districts     = "district"       // district
	districtPaid  = "district-paid"  // district
	customers     = "customer"       // district, customer
	byName        = "customer-name"  // district, last name, customer
	payments      = "history"        // district, a random number
	orders        = "order"          // district, order
	byCustomer    = "order-customer" // district, customer, order
	newOrders     = "new-order"      // district, order
	orderLines    = "order-line"     // district, order, line
	items         = "item"           // item
	stocks        = "stock"          // item
)

const districtsPerWarehouse = 10

// Rows. Amounts are in cents. Run names the run that has inserted a row.
type (
	warehouse struct{ _ [89]byte }
	district  struct {
		NextOrder int64
		Sold      int64 // pieces; not in TPC-C, it lets a reader of the stock check what it sees
		_         [79]byte
	}
	customer struct {
		Balance, Paid, Payments, Deliveries int64
		_                                   [623]byte
	}
	payment struct {
		Customer    id
		Amount, Run int64
	}
	order     struct{ Customer, Lines, Carrier, Run int64 }
	orderLine struct {
		Item, Supplier, Quantity, Amount int64
		Delivered                        bool
		_                                [21]byte
	}
	item struct {
		Price int64
		_     [74]byte
	}
	stock struct {
		Quantity, Sold, Orders, Remote int64
		_                              [274]byte
	}
)

// id has the first numbers of a key.
type id [3]int64

// Company is the size and the placement of the data.
type Company struct {
	Warehouses int64
	// Items is 100,000 in TPC-C. The number of customers is in proportion.
	Items int64
	// Tagged keeps each warehouse on one shard, with its own copy of the items.
	Tagged bool
}

// customers returns the number of customers of a district.
func (c Company) customers() int64 { return max(3, c.Items*3/100) }

// key ends with a slash, so it is also the prefix of the keys with further numbers.
func (c Company) key(table string, w int64, numbers ...int64) string {
	format := "%s%s/%d/"
	if c.Tagged {
		format = "%s%s/{%d}/"
	} else if table == items {
		w = 1
	}
	key := fmt.Appendf(nil, format, Prefix, table, w)
	for _, n := range numbers {
		key = fmt.Appendf(key, "%08d/", n)
	}
	return string(key)
}

func decode[T any](key string, value []byte) (row T, err error) {
	if n, err := binary.Decode(value, binary.BigEndian, &row); err != nil || n != len(value) {
		return row, fmt.Errorf("%w: %s is missing or damaged", ErrBooks, key)
	}
	return row, nil
}

// tables reads and writes rows in one run of a transaction. After the first error it does nothing,
// and rows are zero.
type tables struct {
	Company
	ctx context.Context
	tx  *client.Txn
	err error
}

// fetch reads keys in one round trip, so that get needs none for them.
func (t *tables) fetch(keys ...string) (values [][]byte) {
	if t.err == nil {
		values, t.err = t.tx.GetAll(t.ctx, keys...)
	}
	return values
}

func get[T any](t *tables, key string) (row T) {
	if values := t.fetch(key); t.err == nil {
		row, t.err = decode[T](key, values[0])
	}
	return row
}

func scan[T any](t *tables, opts client.ScanOptions, visit func(key string, row T)) {
	if t.err != nil {
		return
	}
	for pair, err := range t.tx.Scan(t.ctx, opts) {
		var row T
		if err == nil {
			row, err = decode[T](pair.Key, pair.Value)
		}
		if err != nil {
			t.err = err
			return
		}
		visit(pair.Key, row)
	}
}

func (t *tables) put(key string, row any) {
	var value []byte
	if t.err == nil {
		value, t.err = binary.Append(nil, binary.BigEndian, row)
	}
	if t.err == nil {
		t.err = t.tx.Put(t.ctx, key, value)
	}
}

func (t *tables) add(key string, amount int64) {
	if t.err == nil {
		t.err = t.tx.Add(t.ctx, key, amount)
	}
}

func (t *tables) remove(key string) {
	if t.err == nil {
		t.err = t.tx.Delete(t.ctx, key)
	}
}

// function returns body as a function for Update or View.
func (c Company) function(body func(*tables)) func(context.Context, *client.Txn) error {
	return func(ctx context.Context, tx *client.Txn) error {
		t := tables{Company: c, ctx: ctx, tx: tx}
		body(&t)
		return t.err
	}
}
