package dump

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/anodekv/anode/client"
)

// scanKeys is how many keys a restore reads from the cluster within one time limit.
const scanKeys = 1024

// collection is a Redis collection of the dump, in a cluster that is not empty. After a RENAME its
// root can be on another shard than its owner key and its elements. They come back together.
type collection struct {
	owner, root string // their keys in the dump
	// lives is the key that holds the root in the cluster, or "".
	lives string
	// owned and taken mean that the cluster has the owner key, and a value at root.
	owned, taken bool
	// wanted means that the elements and the owner key are written.
	wanted bool
}

// prepare decides which collections come back, and takes them away from the clean-up.
func (w *restorer) prepare(ctx context.Context) error {
	if w.Shard == nil {
		if owners, err := w.page(ctx, Owners, Elements, func(client.Pair) {}); err != nil || owners == 0 {
			return err
		}
	}
	if err := w.readOwners(); err != nil || len(w.collections) == 0 {
		return err
	}
	if err := w.compare(ctx); err != nil {
		return err
	}
	for _, c := range w.collections {
		returns := c.lives == "" && !c.taken && w.selects(c.root)
		if returns && c.owned {
			if err := w.reclaim(ctx, c); err != nil {
				return err
			}
		}
		c.wanted = returns && c.lives == "" || c.lives != "" && !c.owned
	}
	return nil
}

// selects reports whether a key is in a slot that is restored.
func (w *restorer) selects(key string) bool { return w.selected.HasKey([]byte(key)) }

// readOwners finds the collections of the dump that have a part on a shard that is restored.
func (w *restorer) readOwners() error {
	in, err := NewReader(w.File.fromStart())
	w.collections = map[string]*collection{}
	for err == nil {
		var key, value []byte
		if key, value, err = in.Next(); string(key) >= Elements {
			break
		}
		owner, root := string(key), string(value)
		if generation, rest := splitPart(owner); generation != "" && rest == "" && root != "" && (w.selects(owner) || w.selects(root)) {
			w.collections[generation] = &collection{owner: owner, root: root}
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// compare looks for the collections in the cluster. A root can have any key, so it reads all.
func (w *restorer) compare(ctx context.Context) error {
	byRoot := map[string][]*collection{}
	for _, c := range w.collections {
		byRoot[c.root] = append(byRoot[c.root], c)
	}
	err := w.each(ctx, databases, "", func(p client.Pair) {
		for _, c := range byRoot[p.Key] {
			c.taken = true
		}
		if c := w.collections[generationOf(p.Value)]; c != nil && c.lives != c.root {
			c.lives = p.Key
		}
	})
	if err != nil {
		return err
	}
	// The owner keys come second, because a RENAME that the scan above has missed writes one.
	return w.each(ctx, Owners, Elements, func(p client.Pair) {
		if generation, rest := splitPart(p.Key); w.collections[generation] != nil && rest == "" {
			w.collections[generation].owned = true
		}
	})
}

// reclaim deletes what is left of a collection without a root. Its elements may be newer than the
// dump. Without the owner key, a clean-up that is still at work can delete nothing more.
func (w *restorer) reclaim(ctx context.Context, c *collection) error {
	err := w.update(ctx, func(ctx context.Context, tx *client.Txn) error {
		named, err := tx.GetAll(ctx, c.owner)
		if err != nil || len(named[0]) == 0 {
			return err
		}
		root, err := tx.GetAll(ctx, string(named[0]))
		if c.lives = ""; err == nil && w.collections[generationOf(root[0])] == c {
			c.lives = string(named[0]) // it was renamed during the scan
		}
		return err
	})
	if err != nil || c.lives != "" {
		return err
	}
	// The owner key is the last to go, so that a restore that is interrupted here comes back.
	for _, prefix := range []string{Elements + c.owner[len(Owners):], c.owner} {
		for more := true; more && err == nil; {
			err = w.update(ctx, func(ctx context.Context, tx *client.Txn) error {
				pairs, err := w.DB.Scan(ctx, client.ScanOptions{Prefix: prefix, Reverse: true, Limit: reclaimKeys})
				for more = len(pairs) == reclaimKeys; err == nil && len(pairs) > 0; pairs = pairs[1:] {
					err = tx.Delete(ctx, pairs[0].Key)
				}
				return err
			})
		}
	}
	return err
}

// reclaimKeys is how many keys one transaction deletes.
const reclaimKeys = 64

// each calls fn for the pairs that the cluster has in a range.
func (w *restorer) each(ctx context.Context, start, end string, fn func(client.Pair)) error {
	for {
		// The last pair of a page is seen again, which does no harm.
		n, err := w.page(ctx, start, end, func(p client.Pair) { start = p.Key; fn(p) })
		if err != nil || n < scanKeys {
			return err
		}
	}
}

func (w *restorer) page(ctx context.Context, start, end string, fn func(client.Pair)) (n int, err error) {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	snapshot, err := w.DB.Snapshot(ctx)
	if err != nil {
		return 0, err
	}
	for pair, err := range snapshot.Scan(ctx, client.ScanOptions{Start: start, End: end, Limit: scanKeys}) {
		if err != nil {
			return n, err
		}
		fn(pair)
		n++
	}
	return n, nil
}

// admit reports whether a pair of the dump is to be written. It lets an owner key name the key that
// has the root now.
func (w *restorer) admit(p *client.Pair) bool {
	if w.Shard == nil && w.complete(p) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.counts.Same++
		return false
	}
	if w.Shard == nil || len(w.collections) == 0 {
		return w.selects(p.Key)
	}
	generation, rest := splitPart(p.Key)
	if c := w.collections[generation]; c != nil {
		if isOwner(p.Key) && rest == "" {
			p.Value = []byte(cmp.Or(c.lives, c.root))
		}
		return c.wanted
	}
	if c := w.collections[generationOf(p.Value)]; c != nil && p.Key == c.root && c.lives != "" && c.lives != c.root && w.selects(p.Key) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.counts.Renamed++
		return false // two roots would share the elements
	}
	return w.selects(p.Key)
}

// complete reports whether a pair is the root or an element of a collection that an earlier attempt
// has restored: its owner key comes last. Since then a Redis server may have deleted hidden members
// of a sorted set, which must not come back.
func (w *restorer) complete(p *client.Pair) bool {
	generation, _ := splitPart(p.Key)
	c := w.collections[cmp.Or(generation, generationOf(p.Value))]
	return c != nil && c.owned && c.lives == c.root && !isOwner(p.Key) && (generation != "" || p.Key == c.root)
}
