package command

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/redis/internal/encoding"
	"github.com/anodekv/anode/client/redis/internal/resp"
)

// untidySet is a sorted set with hidden members, or without a complete index.
type untidySet struct {
	key  string
	root encoding.Root
}

// noteUntidy remembers a collection that a pass has met, if [cleaner.tidy] has work to do on it.
func (cl *cleaner) noteUntidy(key string, root encoding.Root) {
	if root.Type == encoding.SortedSet && (root.Index.Hides || root.Index.Unsplit || cl.lacksIndex(&root)) {
		cl.untidy = append(cl.untidy, untidySet{key, root})
	}
}

// tidy works on the sets that a pass has noted. One that fails does not hold up the others.
func (cl *cleaner) tidy(ctx context.Context) (first error) {
	for _, set := range cl.untidy {
		var err error
		if set.root.Index.Hides {
			err = cl.purge(ctx, set.root.Elements())
		}
		for more := true; more && err == nil; {
			more, err = cl.extendIndex(ctx, set)
		}
		// A conflict means that the set has writers, which do the same to its root and index.
		if err != nil && first == nil && !errors.Is(err, client.ErrConflict) {
			first = fmt.Errorf("sorted set %.64q: %w", nameOf(set.key), err)
		}
	}
	cl.untidy = nil
	return first
}

// step runs one transaction of the work on a sorted set.
func (cl *cleaner) step(ctx context.Context, fn func(context.Context, *client.Txn) error, opts ...client.Option) error {
	if err := cl.elect(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, passPause)
	defer cancel()
	return cl.db.Update(ctx, fn, opts...)
}

// extendIndex splits some runs off the last one. It also lets the root say that nothing is hidden.
func (cl *cleaner) extendIndex(ctx context.Context, set untidySet) (more bool, err error) {
	cmd := &Command{run: func(c *call) {
		if root, ok := encoding.DecodeRoot(c.get(set.key)); !ok || root.Type != encoding.SortedSet || root.ID != set.root.ID {
			return
		}
		z := sortedSet{c.open(set.key, encoding.SortedSet)}
		if rs := z.removals(); rs != nil && len(rs.List) == 0 {
			z.changed = true
		}
		if z.Index.Unsplit || cl.lacksIndex(&z.Root) {
			z.updateTree()
			z.changed = true
		}
		z.save()
		more = z.Index.Unsplit
	}}
	var w resp.Writer
	err = cl.step(ctx, func(ctx context.Context, tx *client.Txn) error {
		more, w.Buf = false, nil
		c := call{ctx: ctx, store: cl.Store, tx: tx, w: &w}
		return c.execute(cmd)
	}, client.Attempts(2))
	if err == nil && len(w.Buf) > 0 {
		err = fmt.Errorf("%q", w.Buf)
	}
	return more, err
}

// purge deletes the keys of hidden members, and then the removals that hid them. It does not read
// the root, so it seldom conflicts with commands.
func (cl *cleaner) purge(ctx context.Context, prefix string) error {
	key := prefix + encoding.AtRemovals
	var list []encoding.Removal
	err := cl.step(ctx, func(ctx context.Context, tx *client.Txn) error {
		values, err := tx.GetAll(ctx, key)
		if err == nil {
			list = encoding.DecodeRemovals(values[0]).List
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, r := range list {
		// The removal hides no member that is added later, so one pass is enough.
		opts := client.ScanOptions{Prefix: prefix, Start: prefix + r.Start, End: prefix + r.End}
		if err := cl.eachPage(ctx, opts, func(keys []string) error { return cl.purgeKeys(ctx, prefix, keys) }); err != nil {
			return err
		}
	}
	return cl.step(ctx, func(ctx context.Context, tx *client.Txn) error {
		values, err := tx.GetAll(ctx, key)
		if err != nil || values[0] == nil || len(list) == 0 {
			return err
		}
		rs := encoding.DecodeRemovals(values[0])
		rs.List = slices.DeleteFunc(rs.List, func(r encoding.Removal) bool { return r.Epoch <= list[len(list)-1].Epoch })
		return tx.Put(ctx, key, rs.Encode())
	})
}

// purgeKeys deletes those of some keys by score that belong to no member, and their keys by name if
// they are hidden. A member may have returned since the keys were read, so its key by name decides.
func (cl *cleaner) purgeKeys(ctx context.Context, prefix string, byScore []string) error {
	if len(byScore) == 0 {
		return nil
	}
	keys := []string{prefix + encoding.AtRemovals}
	for _, key := range byScore {
		_, name := encoding.ParseScore(key[len(prefix):])
		keys = append(keys, prefix+encoding.AtName(name))
	}
	err := cl.step(ctx, func(ctx context.Context, tx *client.Txn) error {
		values, err := tx.GetAll(ctx, keys...)
		if err != nil {
			return err
		}
		rs := encoding.DecodeRemovals(values[0])
		for i, key := range byScore {
			byName, value := keys[i+1], values[i+1]
			score, _ := encoding.ParseScore(key[len(prefix):])
			if value != nil && rs.Hides(byName[len(prefix):], value) {
				err = errors.Join(err, tx.Delete(ctx, byName))
			} else if value != nil && encoding.DecodeScore(value) == score {
				continue
			}
			err = errors.Join(err, tx.Delete(ctx, key))
		}
		return err
	})
	// The names may be long, and a full shard accepts only a few deletes at a time.
	if half := len(byScore) / 2; half > 0 && (errors.Is(err, client.ErrTooLarge) || errors.Is(err, client.ErrOverloaded)) {
		if err = cl.purgeKeys(ctx, prefix, byScore[:half]); err == nil {
			err = cl.purgeKeys(ctx, prefix, byScore[half:])
		}
	}
	return err
}
