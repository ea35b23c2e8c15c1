package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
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
			err = (&purge{cleaner: cl, root: set.root, prefix: set.root.Elements()}).run(ctx)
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

// purge deletes the keys of the hidden members of a set, and then the removals that hid them. It
// does not read the root, so it seldom conflicts with commands.
type purge struct {
	*cleaner
	root   encoding.Root // of some time
	prefix string
	// last is the suffix of the last key by score that it has deleted. Each step checks that the
	// key has not returned with a loss of data. Without its removal, it would be a member again.
	last string
}

var errDeletesLost = errors.New("hidden members have returned, so their clean-up begins again")

// read returns the removals, and the values of further keys.
func (p *purge) read(ctx context.Context, tx *client.Txn, keys ...string) (*encoding.Removals, [][]byte, error) {
	values, err := tx.GetAll(ctx, append([]string{p.prefix + encoding.AtRemovals, p.prefix + cmp.Or(p.last, encoding.AtRemovals)}, keys...)...)
	if err != nil {
		return nil, nil, err
	}
	rs := encoding.DecodeRemovals(values[0])
	if p.last != "" && values[1] != nil && rs.Hides(p.last, values[1]) {
		return nil, nil, errDeletesLost
	}
	return rs, values[2:], nil
}

func (p *purge) run(ctx context.Context) error {
	var rs *encoding.Removals
	err := p.step(ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		rs, _, err = p.read(ctx, tx)
		return err
	})
	if err != nil {
		return err
	}
	for _, r := range rs.List {
		// The removal hides no member that is added later, so one pass is enough.
		opts := client.ScanOptions{Prefix: p.prefix, Start: p.prefix + r.Start, End: p.prefix + r.End}
		if err := p.eachPage(ctx, opts, func(keys []string) error { return p.deleteKeys(ctx, keys) }); err != nil {
			return err
		}
	}
	return p.drop(ctx, rs.List)
}

// drop takes removals from the list.
func (p *purge) drop(ctx context.Context, done []encoding.Removal) error {
	isDone := func(r encoding.Removal) bool {
		return slices.ContainsFunc(done, func(d encoding.Removal) bool { return d.Epoch == r.Epoch && d.Start == r.Start && d.End == r.End })
	}
	return p.step(ctx, func(ctx context.Context, tx *client.Txn) error {
		rs, _, err := p.read(ctx, tx)
		if err != nil || !slices.ContainsFunc(rs.List, isDone) {
			return err
		}
		rs.List = slices.DeleteFunc(rs.List, isDone)
		return tx.Put(ctx, p.prefix+encoding.AtRemovals, rs.Encode())
	})
}

// deleteKeys deletes those of some keys by score that belong to no member, and their keys by name
// if they are hidden. A member may have returned since the scan, so its key by name decides.
func (p *purge) deleteKeys(ctx context.Context, byScore []string) error {
	byName := make([]string, len(byScore))
	for i, key := range byScore {
		_, name := encoding.ParseScore(key[len(p.prefix):])
		byName[i] = p.prefix + encoding.AtName(name)
	}
	var last string
	err := p.step(ctx, func(ctx context.Context, tx *client.Txn) error {
		last = p.last
		rs, values, err := p.read(ctx, tx, byName...)
		for i, value := range values {
			suffix := byScore[i][len(p.prefix):]
			if value != nil && rs.Hides(byName[i][len(p.prefix):], value) {
				err = errors.Join(err, tx.Delete(ctx, byName[i]))
				if _, name := encoding.ParseScore(suffix); p.root.IsStub(name) {
					err = errors.Join(err, tx.Delete(ctx, p.prefix+encoding.AtWhole(name)))
				}
			} else if score, _ := encoding.ParseScore(suffix); value != nil && encoding.DecodeScore(value) == score {
				continue
			}
			last, err = suffix, errors.Join(err, tx.Delete(ctx, byScore[i]))
		}
		return err
	})
	switch half := len(byScore) / 2; {
	case err == nil:
		p.last = last
	case half > 0 && (errors.Is(err, client.ErrTooLarge) || errors.Is(err, client.ErrOverloaded)):
		// The names may be long, and a full shard accepts only a few deletes at a time.
		if err = p.deleteKeys(ctx, byScore[:half]); err == nil {
			err = p.deleteKeys(ctx, byScore[half:])
		}
	}
	return err
}
