package fastpath

import (
	"encoding/binary"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/txn"
)

// The values of [txn.Envelope].Cache.
const (
	// Wanted means that the client wants an [Offer].
	Wanted = 1 + iota
	// Tried means the same, and that the request has passed the kernel with a head.
	Tried
)

// Offer is the content of [txn.ReadReply].Cache. Its keys are valid for the view and the members in
// the terms of that reply.
type Offer struct {
	// Had means that the kernel had the answer to this read.
	Had bool
	// Leased means that the kernel also answers clients that do not ask the followers.
	Leased bool
	// Sole means that the leader's last offer went to the same client. So the slow path would share
	// its messages with no other client.
	Sole bool
	Keys *[readcache.OfferBytes]byte
}

const flagHad, flagLeased, flagSole = 1, 2, 4

// Append appends the encoding of o to dst.
func (o *Offer) Append(dst []byte) []byte {
	var flags byte
	if o.Had {
		flags |= flagHad
	}
	if o.Leased {
		flags |= flagLeased
	}
	if o.Sole {
		flags |= flagSole
	}
	return append(append(dst, flags), o.Keys[:]...)
}

// ParseOffer decodes the result of [Offer.Append]. The keys point into b.
func ParseOffer(b []byte) (o Offer, ok bool) {
	if len(b) < 1+readcache.OfferBytes {
		return o, false
	}
	o = Offer{Had: b[0]&flagHad != 0, Leased: b[0]&flagLeased != 0, Sole: b[0]&flagSole != 0}
	o.Keys = (*[readcache.OfferBytes]byte)(b[1:])
	return o, true
}

// An answer is the value of a key that exists, before it is sealed:
//
//	op 8 | expiry 8 | applied 8 | index 4 | length of the value 2 | value | zeros up to 8 bytes
//
// applied is the leader's last op when it made the answer. The value's own op cannot stand for it:
// that may be of an earlier generation, and would hide a loss of data from the client.
const answerHead = 8 + 8 + 8 + 4 + 2

// MaxValue is the size of the largest value that the kernel hands out.
const MaxValue = readcache.MaxAnswer - answerHead

// AppendAnswer appends the answer for a value of at most [MaxValue] bytes to dst.
func AppendAnswer(dst []byte, v *txn.Value, applied wire.Op) []byte {
	le := binary.LittleEndian
	dst = le.AppendUint64(dst, uint64(v.At.Op))
	dst = le.AppendUint64(dst, uint64(v.Expires))
	dst = le.AppendUint64(dst, uint64(applied))
	dst = le.AppendUint32(dst, v.At.Index)
	dst = le.AppendUint16(dst, uint16(len(v.Value)))
	dst = append(dst, v.Value...)
	return append(dst, make([]byte, -(answerHead+len(v.Value))&7)...)
}

// ParseAnswer decodes the result of [AppendAnswer]. The value points into b.
func ParseAnswer(b []byte) (v txn.Value, applied wire.Op, ok bool) {
	if len(b) < answerHead {
		return v, 0, false
	}
	le := binary.LittleEndian
	end := answerHead + int(le.Uint16(b[28:]))
	if end > len(b) {
		return v, 0, false
	}
	v = txn.Value{Found: true, At: txn.Position{Op: wire.Op(le.Uint64(b)), Index: le.Uint32(b[24:])}, Expires: txn.Timestamp(le.Uint64(b[8:]))}
	v.Value = b[answerHead:end]
	return v, wire.Op(le.Uint64(b[16:])), true
}
