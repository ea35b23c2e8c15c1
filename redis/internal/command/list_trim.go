package command

import (
	"context"
	"errors"
	"slices"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// maxDropped is the number of elements at one end of a list that a command deletes itself.
const maxDropped = 1024

// cut removes n elements at one end. If they are many, it only moves the end, and asks the clean-up
// to delete them. No command reads an index outside the list, and each writes one before it becomes
// a part of the list again.
func (l list) cut(end side, n int64) {
	if n <= maxDropped || !l.canCut() {
		l.drop(end, n)
		return
	}
	first := l.Count - n
	if end == front {
		first = 0
	}
	l.c.put(l.Dead(l.at(first), l.at(first+n)), []byte(l.key), expiry{})
	if l.Count, l.changed = l.Count-n, true; end == front {
		l.First += n
	}
}

func (l list) canCut() bool {
	return len(l.Dead(l.at(0), l.at(0))) <= encoding.MaxKeyBytes
}

// freeCut deletes the elements in a range that was cut off a list, and then the key of the range.
// Unlike an abandoned range, it can be in use again.
func (cl *cleaner) freeCut(ctx context.Context, key string, id encoding.ID, start, end string) error {
	last := cl.begin() // fails if the same range is cut off again
	defer last.Rollback()
	values, err := last.GetAll(ctx, key)
	if err != nil || len(values[0]) == 0 {
		return err
	}
	prefix := id.Elements()
	n := max(1, min(deleteKeys, deleteKeyBytes/(len(prefix)+len(start)))/2) // each is read and deleted
	err = cl.eachPage(ctx, client.ScanOptions{Prefix: prefix, Start: prefix + start, End: prefix + end}, func(keys []string) error {
		for part := range slices.Chunk(keys, n) {
			if err := cl.deleteOutside(ctx, id, string(values[0]), part); err != nil {
				return err
			}
		}
		return cl.elect(ctx)
	})
	if err == nil {
		err = errors.Join(last.Delete(ctx, key), last.Commit(ctx))
	}
	if errors.Is(err, client.ErrConflict) || errors.Is(err, errNoRoot) {
		return nil // the next pass goes on
	}
	return err
}

var errNoRoot = errors.New("the list has an owner key and no root")

// deleteOutside deletes those of some elements that are outside their list. It reads them before
// the root and validates only them, so it does not conflict with the writers of a busy list. An
// element that becomes a part of the list after that is written, and makes the commit fail.
func (cl *cleaner) deleteOutside(ctx context.Context, id encoding.ID, name string, keys []string) error {
	ctx, cancel := context.WithTimeout(ctx, passPause)
	defer cancel()
	tx, memory := cl.begin(), cl.Budget.Account()
	defer memory.Release()
	defer tx.Rollback()
	extra.Of(tx).SetMeter(&memory)
	if _, err := extra.Of(tx).Exist(ctx, keys); err != nil {
		return err
	}
	first, end, err := cl.boundsOf(ctx, id, name)
	if err != nil {
		return err
	}
	for _, key := range keys {
		if key < first || key >= end {
			if err := tx.Delete(ctx, key); err != nil {
				return err
			}
		}
	}
	return tx.Commit(ctx)
}

// boundsOf returns the range of the keys that a list uses. A list that has become empty has no
// owner key. Neither has one that is being restored, so name is the key that it had last. A list
// with an owner key and no root is left to the usual clean-up.
func (cl *cleaner) boundsOf(ctx context.Context, id encoding.ID, name string) (first, end string, err error) {
	before, err := cl.db.GetMulti(ctx, id.Owner())
	if err != nil {
		return "", "", err
	}
	if len(before[0]) > 0 {
		name = string(before[0])
	}
	values, err := cl.db.GetMulti(ctx, name)
	if err != nil {
		return "", "", err
	}
	switch root, ok := encoding.DecodeRoot(values[0]); {
	case ok && root.Elements() == id.Elements():
		return id.Elements() + encoding.AtIndex(root.First), id.Elements() + encoding.AtIndex(root.First+root.Count), nil
	case before[0] != nil:
		return "", "", errNoRoot
	}
	return "", "", nil
}
