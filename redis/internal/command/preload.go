package command

import (
	"context"
	"iter"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// A script that declares at least leastPreloaded small collections reads all of them at its start,
// until its transaction has read maxPreloadedBytes.
const (
	leastPreloaded    = 5
	maxPreloadedBytes = 1 << 20
)

func isSmall(root *encoding.Root) bool {
	return root.Count <= smallCollection && root.Type != encoding.List && root.Type != encoding.Stream && !root.Index.Exists && !root.Stubs
}

// Preload reads the small collections among the keys of a script in one round trip. Guesses do not
// help with their scans, or with what another server keeps changing. g may be nil.
func (g *Guesses) Preload(ctx context.Context, db *client.Client, keys []string) error {
	if g == nil || len(keys) < leastPreloaded {
		return nil
	}
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !extra.Of(g.tx).Known(key) })
	values, err := g.tx.GetAll(ctx, keys...)
	var scans []extra.Query
	for i, value := range values {
		if root, ok := encoding.DecodeRoot(value); ok && isSmall(&root) {
			scan := extra.Query{Scan: client.ScanOptions{Prefix: root.Elements(), Limit: 4 * smallCollection}}
			if fetched, _ := extra.Of(g.tx).HasPage(scan); !fetched && len(scan.Scan.Prefix) < encoding.MaxKeyBytes && db.ShardOf(scan.Scan.Prefix) == db.ShardOf(keys[i]) {
				scans = append(scans, scan)
			}
		}
	}
	if len(scans) < leastPreloaded {
		return err
	}
	return extra.Of(g.tx).PrefetchPages(ctx, scans, maxPreloadedBytes)
}

// preloaded reports whether a scan of all elements needs no round trip.
func (o *collection) preloaded() (enough bool) {
	if o.c.guesses != nil && isSmall(&o.Root) {
		_, enough = extra.Of(o.c.tx).HasPage(extra.Query{Scan: client.ScanOptions{Prefix: o.prefix}})
	}
	return enough
}

func (o *collection) allPairs() (pairs []client.Pair) {
	for pair, err := range o.c.tx.Scan(o.c.ctx, client.ScanOptions{Prefix: o.prefix}) {
		check(err)
		pairs = append(pairs, pair)
	}
	return pairs
}

// pairs scans the keys of some elements.
func (o *collection) pairs(opts client.ScanOptions) iter.Seq2[client.Pair, error] {
	if !o.preloaded() {
		return o.c.tx.Scan(o.c.ctx, opts)
	}
	return func(yield func(client.Pair, error) bool) {
		pairs := slices.DeleteFunc(o.allPairs(), func(p client.Pair) bool { return p.Key < opts.Start || p.Key >= opts.End })
		if opts.Reverse {
			slices.Reverse(pairs)
		}
		for i, pair := range pairs {
			if !yield(pair, nil) || i+1 == opts.Limit {
				return
			}
		}
	}
}

// getAll reads the keys of some elements. For a preloaded collection it scans once. Whatever the
// transaction writes after that, it knows itself.
func (o *collection) getAll(keys []string) [][]byte {
	if !o.preloaded() {
		return o.c.getAll(keys...)
	}
	scanned := o.c.guesses.scanned
	if _, done := scanned[o.prefix]; !done {
		for _, pair := range append(o.allPairs(), client.Pair{Key: o.prefix}) {
			scanned[pair.Key] = append([]byte{}, pair.Value...)
		}
	}
	values := make([][]byte, len(keys))
	for i, key := range keys {
		if extra.Of(o.c.tx).Known(key) {
			values[i] = o.c.get(key)
		} else {
			values[i] = scanned[key]
			o.c.load(len(values[i]))
		}
	}
	return values
}
