package fastpath

import (
	"bytes"
	"encoding/binary"

	"github.com/anodekv/anode/internal/wire"
)

// Terms are what a leader says about the fast path in its answer to a read. The zero Terms offer
// none, and have an empty encoding.
type Terms struct {
	// Unconfirmed means that the leader has left it to the client to ask the followers.
	Unconfirmed bool
	// Saves is how long the leader takes to ask them if nothing waits in a queue.
	Saves wire.Duration
	Members
}

// Members are the replicas that vote in a view, as its leader knows them.
type Members struct {
	View         wire.View
	Size         int
	Incarnations [wire.MaxReplicas]wire.Incarnation
}

func (m *Members) leader() int { return int(m.View % wire.View(m.Size)) }

// Append appends the encoding of t to dst.
func (t *Terms) Append(dst []byte) []byte {
	if t.Size == 0 {
		return dst
	}
	head := byte(t.Size) << 1
	if t.Unconfirmed {
		head |= 1
	}
	dst = binary.AppendUvarint(binary.AppendUvarint(append(dst, head), uint64(t.Saves)), uint64(t.View))
	for _, i := range t.Incarnations[:t.Size] {
		dst = binary.AppendUvarint(dst, uint64(i))
	}
	return dst
}

// LastTerms remembers the terms that were decoded last. Those of a leader rarely change.
type LastTerms struct {
	encoded []byte
	terms   Terms
}

// Parse is [ParseTerms].
func (l *LastTerms) Parse(b []byte) (t Terms, ok bool) {
	if bytes.Equal(b, l.encoded) {
		return l.terms, true
	}
	if t, ok = ParseTerms(b); ok {
		l.encoded, l.terms = append(l.encoded[:0], b...), t
	}
	return t, ok
}

// ParseTerms decodes the result of [Terms.Append].
func ParseTerms(b []byte) (t Terms, ok bool) {
	if len(b) == 0 {
		return t, true
	}
	t.Size, t.Unconfirmed, b = int(b[0]>>1), b[0]&1 != 0, b[1:]
	ok = t.Size > 0 && t.Size <= wire.MaxReplicas
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		b, ok = b[max(n, 0):], ok && n > 0
		return v
	}
	t.Saves, t.View = wire.Duration(next()), wire.View(next())
	for r := 0; ok && r < t.Size; r++ {
		t.Incarnations[r] = wire.Incarnation(next())
	}
	return t, ok
}
