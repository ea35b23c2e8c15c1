package txn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
)

// Limits of scans.
const (
	// MaxBoundBytes bounds the ends of a range. The bound after the longest key is one byte longer
	// than the key.
	MaxBoundBytes = MaxKeyBytes + 1
	// MaxScanVisits bounds the keys that one page of a scan visits, including deleted ones, and so
	// the time for a page.
	MaxScanVisits = 4096
	// MaxPageBytes bounds a page of a scan, unless it has a single larger pair. Small pages do not
	// delay other requests for long.
	MaxPageBytes = wire.MaxBody - 1024
	// MaxEqualBytes bounds the value that a scan looks for, and so the time to compare a page.
	MaxEqualBytes = 4096
)

// ScanRequest asks a leader for the keys Start <= k < End of its shard, in order, with their newest
// committed values. An empty End means no upper bound. The reply is a page, which may cover only a
// part of the range.
type ScanRequest struct {
	// Nonce identifies the request. The reply echoes it.
	Nonce      uint64
	Start, End []byte
	// Limit bounds the pairs of the page. With 0 the shard decides.
	Limit uint32
	// Reverse returns the keys in descending order, from the end of the range.
	Reverse bool
	// Time, if not zero, requests the values at that time, see [ReadOptions].
	Time      Timestamp
	TimeOfDay bool // see [ReadOptions]
	// Copy asks a replica for its own copy, whether it leads or not: everything that it has
	// applied, without writes whose outcome is pending. It is for shards that no longer have a
	// leader.
	Copy bool
	// CountOnly asks for the number of keys in place of the pairs. Limit has no effect then.
	CountOnly bool
	// Linearizable asks the leader to confirm that it still leads, see [ReadOptions]. It has no
	// effect with Time or Copy.
	Linearizable bool
	// Ownership is the same as in [Envelope].
	Ownership wire.Op
	// KeysOnly leaves out the values.
	KeysOnly bool
	// Asks, Small and Restore are the same as in [Envelope].
	Asks    bool
	Small   bool
	Restore uint64
	// Equal, if not empty, leaves out the pairs with other values. It has at most [MaxEqualBytes].
	Equal []byte
}

// Pair is a key with its value.
type Pair struct {
	Key, Value []byte
	Expires    Timestamp // 0 is never
	Version    Timestamp // see [Require]
}

// ScanReply answers a [ScanRequest] with one page.
//
// The page covers Start <= k < Next of the requested range, or Next <= k < End if the request was
// Reverse, at position At. Without More it covers the whole range. With More, the next page is the
// same request with Start, or End, set to Next. A page ends when it is full, and before a key whose
// value depends on a pending transaction.
type ScanReply struct {
	Nonce uint64
	At    Position
	Pairs []Pair
	More  bool
	Next  []byte
	// Time is the timestamp of the last command in the copy. At is zero if the replica has no copy.
	Time Timestamp
	// Count is the number of keys in the page if the request was CountOnly.
	Count uint64
	// Linearizable means that the page was current at some instant after the request had arrived.
	Linearizable bool
	// Changed is an op after which no key in the part that the page covers was written or deleted.
	// It is set if Linearizable or Clock is.
	Changed wire.Op
	// Bytes is the size of the counted keys and their values.
	Bytes uint64
	// Terms are the same as in [ReadReply].
	Terms []byte
	// Written and Clock are the same as in [ReadReply], for the part that the page covers.
	Written, Clock Timestamp
}

// Covered returns the part of the requested range that the page covers, for validation.
func (r *ScanReply) Covered(q *ScanRequest) Range {
	covered := Range{Start: q.Start, End: q.End, At: r.At}
	switch {
	case !r.More:
	case q.Reverse:
		covered.Start = r.Next
	default:
		covered.End = r.Next
	}
	return covered
}

// Rest returns the request for the next page. It is valid only with More. Two pages can show two
// different states and must be validated, so the request is not linearizable.
func (r *ScanReply) Rest(q ScanRequest) ScanRequest {
	q.Linearizable = false
	if q.Reverse {
		q.End = r.Next
	} else {
		q.Start = r.Next
	}
	return q
}

// NextKey returns the first key after key.
func NextKey(key []byte) []byte { return append(append(make([]byte, 0, len(key)+1), key...), 0) }

func (r *ScanRequest) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(10, r.Ownership != 0, r.KeysOnly, r.Asks, r.Small, r.Restore != 0, len(r.Equal) > 0)
	codec.Uint(&c, &r.Nonce)
	c.Bytes(&r.Start)
	c.Bytes(&r.End)
	codec.Uint(&c, &r.Limit)
	c.Bool(&r.Reverse)
	codec.Int(&c, &r.Time)
	c.Bool(&r.TimeOfDay)
	c.Bool(&r.Copy)
	c.Bool(&r.CountOnly)
	c.Bool(&r.Linearizable)
	if optional > 0 {
		codec.Uint(&c, &r.Ownership)
	}
	if optional > 1 {
		c.Bool(&r.KeysOnly)
	}
	if optional > 2 {
		c.Bool(&r.Asks)
	}
	if optional > 3 {
		c.Bool(&r.Small)
	}
	if optional > 4 {
		codec.Uint(&c, &r.Restore)
	}
	if optional > 5 {
		c.Bytes(&r.Equal)
	}
	return c.End()
}

func (p *Pair) fields(c codec.Coder) []byte {
	c.Struct(4)
	c.Bytes(&p.Key)
	c.Bytes(&p.Value)
	codec.Int(&c, &p.Expires)
	codec.Int(&c, &p.Version)
	return c.End()
}

func (r *ScanReply) fields(c codec.Coder) []byte {
	optional := c.StructWithOptional(9, r.Bytes != 0, len(r.Terms) > 0, r.Written != 0, r.Clock != 0)
	codec.Uint(&c, &r.Nonce)
	c.Nested(r.At.fields)
	codec.List(&c, &r.Pairs, (*Pair).fields)
	c.Bool(&r.More)
	c.Bytes(&r.Next)
	codec.Int(&c, &r.Time)
	codec.Uint(&c, &r.Count)
	c.Bool(&r.Linearizable)
	codec.Uint(&c, &r.Changed)
	if optional > 0 {
		codec.Uint(&c, &r.Bytes)
	}
	if optional > 1 {
		c.Bytes(&r.Terms)
	}
	if optional > 2 {
		codec.Int(&c, &r.Written)
	}
	if optional > 3 {
		codec.Int(&c, &r.Clock)
	}
	return c.End()
}

// Message bodies.
var (
	ScanRequestBody = codec.Define(wire.KindScan, (*ScanRequest).fields)
	ScanReplyBody   = codec.Define(wire.KindScanReply, (*ScanReply).fields)
)
