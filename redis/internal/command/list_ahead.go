package command

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// fewPops is the number of elements up to which a transaction guesses their keys. Leaders let only
// reads of a few keys take turns, and for many pops one more round trip matters little. It also
// bounds the lists of one command.
const fewPops = 8

// ListEnd is an end of the list at a stored key.
type ListEnd struct {
	key string
	end side
}

// Pops counts the commands of a transaction that take an element from each end.
type Pops map[ListEnd]int64

// Add counts a command with its stored keys, and returns the result. p may be nil.
func (p Pops) Add(cmd *Command, args [][]byte, keys []string) Pops {
	end := front
	switch cmd.Name {
	case "lpop", "blpop":
	case "rpop", "brpop":
		end = back
	case "rpoplpush", "brpoplpush":
		end, keys = back, keys[:min(len(keys), 1)]
	case "lmove", "blmove":
		end, keys = side(len(args) > 3 && bytes.EqualFold(args[3], []byte("right"))), keys[:min(len(keys), 1)]
	default:
		return p
	}
	if p == nil {
		p = Pops{}
	}
	for _, key := range keys[:min(len(keys), fewPops)] {
		p[ListEnd{key, end}]++
	}
	return p
}

// recentLists has the roots that this server has last written to some lists. They are only hints.
type recentLists [256]atomic.Pointer[recentList]

type recentList struct {
	key  string
	root encoding.Root
}

func (r *recentLists) at(key string) *atomic.Pointer[recentList] {
	return &r[encoding.NameHash(key)%uint32(len(r))]
}

// save is that of a collection, and remembers the root.
func (l list) save() {
	l.collection.save()
	l.c.store.recent.at(l.key).Store(&recentList{l.key, l.Root})
}

// appendEnd appends the keys of up to n elements at one end of a list.
func appendEnd(keys []string, root *encoding.Root, end side, n int64) []string {
	n = min(n, root.Count)
	first, prefix := root.First, root.Elements()
	if end == back {
		first += root.Count - n
	}
	for i := range n {
		if key := prefix + encoding.AtIndex(first+i); len(key) <= encoding.MaxKeyBytes {
			keys = append(keys, key)
		}
	}
	return keys
}

// Prefetch makes the first reads of a transaction, up to a limit of bytes: some keys, and the
// elements that its pops will take. Otherwise each pop would need a round trip of its own.
func (s *Store) Prefetch(ctx context.Context, tx *client.Txn, keys []string, pops Pops, limit int) error {
	if len(pops) == 0 {
		return extra.Of(tx).Prefetch(ctx, keys, limit)
	}
	var roots, guessed, elements []string
	for at, n := range pops {
		roots = append(roots, at.key)
		// A list that was renamed may be gone, and its shard down.
		if r := s.recent.at(at.key).Load(); r != nil && r.key == at.key && n <= fewPops && s.db.ShardOf(r.root.Owner()) == s.db.ShardOf(r.key) {
			guessed = appendEnd(guessed, &r.root, at.end, n)
		}
	}
	if len(guessed) > fewPops {
		guessed = nil
	}
	first := slices.Concat(keys, roots, guessed)
	slices.Sort(first)
	if err := extra.Of(tx).Prefetch(ctx, slices.Compact(first), limit); err != nil {
		return err
	}
	values, err := tx.GetAll(ctx, roots...)
	if err != nil {
		return err
	}
	for i, key := range roots {
		if root, ok := encoding.DecodeRoot(values[i]); ok && root.Type == encoding.List && len(root.Tag) < encoding.MaxKeyBytes {
			elements = appendEnd(elements, &root, front, pops[ListEnd{key, front}])
			elements = appendEnd(elements, &root, back, pops[ListEnd{key, back}])
		}
	}
	slices.Sort(elements)
	return extra.Of(tx).Prefetch(ctx, slices.Compact(elements), limit)
}
