package client

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/client/internal/lockkeys"
	"github.com/anodekv/anode/txn"
)

// maxPassedLocks bounds the ranges that locks add to a scan.
const maxPassedLocks = 1024

// passedLocks has the renewed keys of the locks that the scans of a transaction have passed, as
// sorted ranges. It neither validates them, nor keeps their writers away. See package lockkeys.
type passedLocks []txn.Range

// note takes a key that a scan has passed.
func (p *passedLocks) note(key string) {
	if start, end, ok := lockkeys.Renewed(key); ok {
		p.add(txn.Range{Start: []byte(start), End: []byte(end)})
	}
}

func (p *passedLocks) add(locks ...txn.Range) {
	for _, r := range locks {
		i, known := slices.BinarySearchFunc(*p, r, func(a, b txn.Range) int { return bytes.Compare(a.Start, b.Start) })
		if !known && len(*p) < maxPassedLocks {
			*p = slices.Insert(*p, i, r)
		}
	}
}

// cutFrom returns the rest of some ranges.
func (p passedLocks) cutFrom(ranges ...txn.Range) (rest []txn.Range) {
	if len(p) == 0 {
		return ranges
	}
	for _, r := range ranges {
		beforeEnd := func(key []byte) bool { return len(r.End) == 0 || bytes.Compare(key, r.End) < 0 }
		for _, lock := range p {
			if !beforeEnd(lock.Start) || bytes.Compare(lock.End, r.Start) <= 0 {
				continue
			}
			if bytes.Compare(r.Start, lock.Start) < 0 {
				rest = append(rest, txn.Range{Start: r.Start, End: lock.Start, At: r.At})
			}
			r.Start = lock.End
		}
		if beforeEnd(r.Start) {
			rest = append(rest, r)
		}
	}
	return rest
}
