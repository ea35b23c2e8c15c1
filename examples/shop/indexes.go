package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"

	"github.com/anodekv/anode/client"
)

const ordersPerPage = 50

// page has some orders of an index, and the number of all of them.
type page struct {
	Orders []listed
	Total  int64
	// Last is the place after which the next page begins. The page before this one begins after
	// First, in the other direction.
	First, Last string
}

type listed struct {
	Order json.RawMessage
	ETag  client.Version `json:",string"`
}

// pageOf returns the orders that follow a place in an index.
func (s *shop) pageOf(ctx context.Context, r client.Reader, index, after string, reverse bool) (p page, _ error) {
	var keys []string
	for entry, err := range r.Scan(ctx, client.ScanOptions{Prefix: index, After: after, Reverse: reverse, Limit: ordersPerPage}) {
		if err != nil {
			return p, err
		}
		keys = append(keys, s.key("order", string(entry.Value)))
		p.First, p.Last = cmp.Or(p.First, entry.Key), entry.Key
	}
	records, err := r.LookupAll(ctx, keys...)
	if err != nil {
		return p, err
	}
	for _, record := range records {
		p.Orders = append(p.Orders, listed{record.Value, record.Version})
	}
	p.Total, err = r.Count(ctx, client.ScanOptions{Prefix: index})
	return p, err
}

// indexItems adds the orders that are older than the index by item. It continues where it stopped.
func (s *shop) indexItems(ctx context.Context) error {
	done, err := s.db.Get(ctx, s.key("indexed"))
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		return err
	}
	rest := client.ScanOptions{Prefix: s.key("order"), After: string(done)}
	_, err = s.db.Walk(ctx, rest, func(ctx context.Context, tx *client.Txn, batch []client.Pair) error {
		for _, record := range batch {
			o, err := decode(record.Value, nil)
			if err = cmp.Or(err, tx.Put(ctx, s.key("by-item", o.Item, o.ID), []byte(o.ID))); err != nil {
				return err
			}
		}
		return tx.Put(ctx, s.key("indexed"), []byte(batch[len(batch)-1].Key))
	})
	return err
}
