package client

import (
	"maps"
	"slices"
)

// Fork returns a new transaction that has read and written the same as t. From then on the two are
// independent. The commit of the fork validates what t had read, so forks can try several times to
// commit something on the condition that these reads still hold.
func (t *Txn) Fork() *Txn {
	t.bulk.editable = nil // the two share these values
	f := *t
	f.buffer = t.fork()
	f.contention = t.contention.fork(&f.buffer)
	f.bulk.ahead, f.bulk.smallReads = nil, 0
	f.bulk.firstPages = maps.Clone(t.bulk.firstPages)
	f.versions = t.versions.Fork(t.c.conn)
	return f.linked()
}

// clone returns a copy that stays as it is when c moves on.
func (c *cursor) clone() *cursor {
	d := *c
	d.shards = slices.Clone(c.shards)
	for i := range d.shards {
		d.shards[i].ranges = slices.Clone(d.shards[i].ranges)
	}
	return &d
}
