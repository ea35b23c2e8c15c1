package transport

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// Reject tells why [Each] stopped before the end of a datagram. The sender or the network has
// caused it, so callers count it and continue.
type Reject uint8

const (
	// RejectNone: all frames were valid.
	RejectNone Reject = iota
	// RejectShort: the datagram is empty, or ends inside a frame.
	RejectShort
	// RejectMagic: not a frame of this protocol.
	RejectMagic
	// RejectVersion: a frame of another version of the layout.
	RejectVersion
	// RejectKind: an unknown kind.
	RejectKind
	// RejectReserved: reserved bits are set.
	RejectReserved
	// RejectTooLarge: a body above the limit.
	RejectTooLarge
	// RejectMAC: the MAC is wrong, the frame does not decrypt, or the process has no key for it.
	RejectMAC

	// Rejects is the number of reasons, for arrays of counters.
	Rejects
)

var rejectNames = [Rejects]string{
	"none", "short", "magic", "version", "kind", "reserved", "too large", "mac",
}

func (r Reject) String() string {
	if r < Rejects {
		return rejectNames[r]
	}
	return fmt.Sprintf("Reject(%d)", uint8(r))
}

// Each calls fn with the frames of a datagram, in order, and returns how many were valid. It stops
// at the first invalid one and returns the reason, because the next frame cannot be located. The
// bodies point into the datagram. It rejects encrypted frames.
func Each(datagram []byte, keys wire.Keys, fn func(wire.Frame)) (good int, bad Reject) {
	return EachWith(datagram, keys, nil, fn)
}

// EachWith is like [Each], and decrypts frames in place. The cipher may be nil. A client's cipher
// rejects all plaintext frames, because anybody could have made them.
func EachWith(datagram []byte, keys wire.Keys, cipher *seal.Cipher, fn func(wire.Frame)) (good int, bad Reject) {
	if len(datagram) == 0 {
		return 0, RejectShort
	}
	for len(datagram) > 0 {
		f, raw, rest, err := wire.Parse(datagram)
		if err != nil {
			return good, rejectOf(err)
		}
		if f.Flags&wire.FlagEncrypted != 0 {
			if !cipher.Open(&f, raw) {
				return good, RejectMAC
			}
		} else if cipher != nil && !cipher.Keys().Ticket().Plaintext() || !keys.Verify(f.Kind, raw) {
			return good, RejectMAC
		}
		fn(f)
		good++
		datagram = rest
	}
	return good, RejectNone
}

// rejectOf returns the reason for an error of [wire.Parse].
func rejectOf(err error) Reject {
	for r, target := range parseErrors {
		if target != nil && errors.Is(err, target) {
			return Reject(r)
		}
	}
	panic(err) // a new error of Parse, which is missing here
}

var parseErrors = [Rejects]error{
	RejectShort:    wire.ErrShort,
	RejectMagic:    wire.ErrMagic,
	RejectVersion:  wire.ErrVersion,
	RejectKind:     wire.ErrKind,
	RejectReserved: wire.ErrReserved,
	RejectTooLarge: wire.ErrTooLarge,
}
