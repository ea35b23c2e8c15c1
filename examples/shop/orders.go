package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/tuple"
)

// ordersPerWindow is the rate limit of each customer.
const ordersPerWindow = 10

var (
	errTooMany = errors.New("too many orders: try again later")
	errTaken   = errors.New("another order has this ID or this voucher")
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
	Voucher            string // only one order can use it
	Shipped            bool
}

// key returns a key that sorts by its parts. A key with fewer parts is its prefix.
func (s *shop) key(parts ...any) string { return s.prefix + tuple.Pack(parts...) }

// admit counts an order. The first one of a customer begins the window.
func (s *shop) admit(ctx context.Context, customer string) error {
	n, err := s.db.AddExpiring(ctx, s.key("rate", customer), 1, client.WithTTL(s.window))
	if n > ordersPerWindow {
		return errTooMany
	}
	return err
}

// place stores an order, its index entries and the job that ships it.
func (s *shop) place(ctx context.Context, o order) error {
	now, err := s.db.NowFor(ctx, s.prefix)
	if err != nil {
		return err
	}
	record, _ := json.Marshal(o) // it cannot fail
	err = s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		if o.Voucher != "" {
			err = tx.PutIfAbsent(ctx, s.key("by-voucher", o.Voucher), []byte(o.ID))
		}
		return errors.Join(err,
			tx.PutIfAbsent(ctx, s.key("order", o.ID), record),
			tx.Put(ctx, s.key("by-customer", o.Customer, now, o.ID), []byte(o.ID)),
			tx.Put(ctx, s.key("by-item", o.Item, o.ID), []byte(o.ID)),
			tx.Put(ctx, s.key("job", now, o.ID), []byte(o.ID)),
		)
	})
	if errors.Is(err, client.ErrConditionFailed) {
		return s.checkRepeated(ctx, o)
	}
	return err
}

// checkRepeated returns nil if the stored order with an ID is this one.
func (s *shop) checkRepeated(ctx context.Context, o order) error {
	stored, err := decode(s.db.Get(ctx, s.key("order", o.ID)))
	o.Shipped = stored.Shipped
	if errors.Is(err, client.ErrNotFound) || err == nil && stored != o {
		return errTaken
	}
	return err
}

// decode returns the order that a read has found.
func decode(record []byte, err error) (o order, _ error) {
	if err == nil {
		err = json.Unmarshal(record, &o)
	}
	return o, err
}

// markShipped is the result of a job.
func (s *shop) markShipped(ctx context.Context, tx *client.Txn, id string) error {
	o, err := decode(tx.Get(ctx, s.key("order", id)))
	if err != nil {
		return err
	}
	o.Shipped = true
	record, err := json.Marshal(o)
	return cmp.Or(err, tx.Put(ctx, s.key("order", id), record), tx.Add(ctx, s.key("shipped"), 1))
}
