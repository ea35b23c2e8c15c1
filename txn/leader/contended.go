package leader

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/occ"
)

// maxContended is the number of keys that are counted at a time.
const maxContended = 16

// Contended is a key for which requests have conflicted or waited.
type Contended struct {
	Key   []byte
	Count uint64
}

// conflictCounts finds the keys with the most conflicts and waits. If more than maxContended keys
// have some, a new key takes the place and the count of the lowest one (the algorithm
// Space-Saving). So the count of a rare key can be too high, and no frequent key is missing.
type conflictCounts struct {
	began     wire.Time
	now, last []Contended // in the present period, and in the one before
}

func (c *conflictCounts) add(now wire.Time, key []byte) {
	c.begin(now)
	lowest := 0
	for i := range c.now {
		if bytes.Equal(c.now[i].Key, key) {
			c.now[i].Count++
			return
		}
		if c.now[i].Count < c.now[lowest].Count {
			lowest = i
		}
	}
	if len(c.now) < maxContended {
		c.now = append(c.now, Contended{Key: bytes.Clone(key), Count: 1})
		return
	}
	k := &c.now[lowest]
	k.Key = append(k.Key[:0], key...)
	k.Count++
}

// usedBy reports whether work reads or writes one of the keys.
func (c *conflictCounts) usedBy(now wire.Time, work *txn.Work) bool {
	c.begin(now)
	var all txn.Work
	for _, k := range slices.Concat(c.last, c.now) {
		all.Writes = append(all.Writes, txn.Write{Key: k.Key})
	}
	return occ.Conflict(&all, work)
}

// begin begins a new period if the present one has ended.
func (c *conflictCounts) begin(now wire.Time) {
	switch age := now.Sub(c.began); {
	case age >= 2*times.ContendedPeriod:
		c.began, c.now, c.last = now, c.now[:0], c.last[:0]
	case age >= times.ContendedPeriod:
		c.began, c.now, c.last = c.began.Add(times.ContendedPeriod), c.last[:0], c.now
	}
}

// Contended returns the keys with the most conflicts and waits of the last 5 to 10 seconds, the
// highest number first, and the time in which they were counted.
func (l *Leader) Contended() ([]Contended, wire.Duration) {
	c := &l.contended
	c.begin(l.now)
	var out []Contended
	for _, k := range slices.Concat(c.last, c.now) {
		if i := slices.IndexFunc(out, func(o Contended) bool { return bytes.Equal(o.Key, k.Key) }); i >= 0 {
			out[i].Count += k.Count
		} else {
			out = append(out, Contended{bytes.Clone(k.Key), k.Count})
		}
	}
	slices.SortFunc(out, func(a, b Contended) int { return cmp.Or(cmp.Compare(b.Count, a.Count), bytes.Compare(a.Key, b.Key)) })
	return out, l.now.Sub(c.began) + times.ContendedPeriod
}
