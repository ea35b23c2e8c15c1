package backup

import (
	"bytes"
	"cmp"
	"container/heap"
	"slices"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/txn"
)

// merge adds the parts to a dump. The late writes replace what the parts have.
func (c *cut) merge(files partFiles, w *dump.Writer) error {
	var late []txn.Write
	for i, p := range c.parts {
		late = append(late, slices.DeleteFunc(p.late, func(w txn.Write) bool { return !c.shares[i].HasKey(w.Key) })...)
	}
	slices.Reverse(late) // of the parts that add to one key, the last has the sum
	slices.SortStableFunc(late, func(x, y txn.Write) int { return bytes.Compare(x.Key, y.Key) })
	all := sources{{next: func() (w txn.Write, err error) {
		if len(late) > 0 {
			w, late = late[0], late[1:]
		}
		return w, nil
	}}}
	for i, share := range c.shares {
		if len(share) == 0 {
			continue
		}
		all = append(all, &source{rank: len(all), next: files.read(files.byShard[i], share)})
	}
	return all.merge(w)
}

// source is a list of writes in the order of keys. Their expiries are absolute times.
type source struct {
	// first is valid until next is called. Its key is empty at the beginning and at the end.
	first txn.Write
	next  func() (txn.Write, error)
	// Of several writes with the same key, the first one of the lowest rank counts.
	rank int
}

// sources is a heap.
type sources []*source

func (s *sources) merge(w *dump.Writer) (err error) {
	for last := []byte(nil); len(*s) > 0; {
		top := (*s)[0]
		if first := &top.first; !bytes.Equal(first.Key, last) {
			last = append(last[:0], first.Key...)
			if !first.Delete {
				err = w.Add(first.Key, first.Value, txn.Timestamp(first.Expiry))
			}
		}
		if err == nil {
			top.first, err = top.next()
		}
		switch {
		case err != nil:
			return err
		case len(top.first.Key) == 0:
			heap.Pop(s)
		default:
			heap.Fix(s, 0)
		}
	}
	return nil
}

func (s *sources) Len() int      { return len(*s) }
func (s *sources) Swap(i, j int) { (*s)[i], (*s)[j] = (*s)[j], (*s)[i] }
func (s *sources) Push(x any)    { *s = append(*s, x.(*source)) }

func (s *sources) Less(i, j int) bool {
	x, y := (*s)[i], (*s)[j]
	return cmp.Or(bytes.Compare(x.first.Key, y.first.Key), x.rank-y.rank) < 0
}

func (s *sources) Pop() any {
	last := (*s)[len(*s)-1]
	*s = (*s)[:len(*s)-1]
	return last
}
