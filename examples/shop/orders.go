package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/google/orderedcode"

	"github.com/anodekv/anode/client"
)

// ordersPerWindow is the rate limit of each customer.
const ordersPerWindow = 10

var (
	errTooMany = errors.New("too many orders: try again later")
	errOtherID = errors.New("another order has this ID")
)

// shop has its keys under a prefix with a hash tag, so that its transactions stay in one shard.
type shop struct {
	db     *client.Client
	prefix string
	// window is that of the rate limit. After redelivery, a job that is not done runs again.
	window, redelivery time.Duration
}

// order has an ID that its customer has chosen. So it can be sent again if the answer is lost.
type order struct {
	ID, Customer, Item string
	Shipped            bool
}

// key returns a key that sorts by its parts. A key with fewer parts is its prefix.
func (s *shop) key(table string, parts ...any) string {
	key, err := orderedcode.Append([]byte(s.prefix+table+"/"), parts...)
	if err != nil {
		panic(err) // a part has the wrong type
	}
	return string(key)
}

// admit counts an order. The first one of a customer begins the window.
func (s *shop) admit(ctx context.Context, customer string) error {
	n, err := s.db.AddExpiring(ctx, s.key("rate", customer), 1, client.WithTTL(s.window))
	if n > ordersPerWindow {
		return errTooMany
	}
	return err
}

// place stores an order, its index entry and the job that ships it.
func (s *shop) place(ctx context.Context, o order) error {
	now, err := s.db.NowFor(ctx, s.prefix)
	if err != nil {
		return err
	}
	record, _ := json.Marshal(o) // it cannot fail
	err = s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		return errors.Join(
			tx.PutIfAbsent(ctx, s.key("order", o.ID), record),
			tx.Put(ctx, s.key("by-customer", o.Customer, now.UnixNano(), o.ID), []byte(o.ID)),
			tx.Put(ctx, s.key("job", now.UnixNano(), o.ID), []byte(o.ID)),
		)
	})
	if errors.Is(err, client.ErrConditionFailed) {
		return s.checkRepeated(ctx, o)
	}
	return err
}

// checkRepeated returns nil if the stored order with an ID is this one.
func (s *shop) checkRepeated(ctx context.Context, o order) error {
	return s.db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
		stored, err := readOrders(ctx, tx, s.key("order", o.ID))
		if err == nil && (stored[0].Customer != o.Customer || stored[0].Item != o.Item) {
			return errOtherID
		}
		return err
	})
}

// ordersOf returns the last orders of a customer, as they were at one moment.
func (s *shop) ordersOf(ctx context.Context, customer string) ([]order, error) {
	last := client.ScanOptions{Prefix: s.key("by-customer", customer), Reverse: true, Limit: 100}
	return client.ViewValue(ctx, s.db, func(ctx context.Context, tx *client.Txn) ([]order, error) {
		var keys []string
		for entry, err := range tx.Scan(ctx, last) {
			if err != nil {
				return nil, err
			}
			keys = append(keys, s.key("order", string(entry.Value)))
		}
		return readOrders(ctx, tx, keys...)
	})
}

func readOrders(ctx context.Context, tx *client.Txn, keys ...string) ([]order, error) {
	records, err := tx.GetAll(ctx, keys...)
	orders := make([]order, len(records))
	for i, record := range records {
		if err := json.Unmarshal(record, &orders[i]); err != nil {
			return nil, fmt.Errorf("read %q: %w", keys[i], err)
		}
	}
	return orders, err
}

// markShipped is the result of a job.
func (s *shop) markShipped(ctx context.Context, tx *client.Txn, id string) error {
	stored, err := readOrders(ctx, tx, s.key("order", id))
	if err != nil {
		return err
	}
	stored[0].Shipped = true
	record, err := json.Marshal(stored[0])
	return cmp.Or(err, tx.Put(ctx, s.key("order", id), record), tx.Add(ctx, s.key("shipped"), 1))
}
