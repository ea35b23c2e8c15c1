package move

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/txn/slots"
)

// Digest is a hash of the state. Checkpoints contain it, so a new field may count only if it is
// set.
func (o *Ownership) Digest() uint64 {
	var b []byte
	add := func(set slots.Set, flag bool, numbers ...uint64) {
		for _, r := range set {
			numbers = append(numbers, uint64(r.From), uint64(r.To))
		}
		for _, n := range append(numbers, uint64(len(set))) {
			b = binary.LittleEndian.AppendUint64(b, n)
		}
		if flag {
			b = append(b, 1)
		}
	}
	out, in := &o.Out, &o.In
	add(o.Slots, o.Removed, uint64(o.Version), uint64(o.Changed), uint64(o.Forgotten), uint64(o.Timestamp))
	add(out.Slots, false, uint64(out.Number), uint64(out.Attempt), uint64(out.Target), uint64(out.Written), uint64(out.Released), uint64(out.Time), out.Batches)
	add(in.Slots, false, uint64(in.Source), uint64(in.Attempt), in.Batches)
	add(o.Foreign, false, uint64(o.Generation), o.Surveys, uint64(o.AddedAt), uint64(len(o.Added)))
	add(o.Purging, false, xxhash.Sum64(o.PurgeFrom))
	for _, c := range o.Changes {
		add(c.Slots, c.Gained, uint64(c.Before), uint64(c.Time), uint64(c.Timestamp))
	}
	for _, p := range o.Peers {
		add(nil, false, uint64(p.Shard), uint64(p.Taken), uint64(p.Fence))
	}
	return xxhash.Sum64(b)
}
