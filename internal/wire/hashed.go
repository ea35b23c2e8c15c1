package wire

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"sync"

	"github.com/dchest/siphash"
	"golang.org/x/sys/cpu"
)

// The MAC of a large frame can be SipHash(header, GMAC(body)), which processors compute several
// times as fast as SipHash of everything. It is a pseudorandom function of a universal hash (Boneh
// and Shoup, A Graduate Course in Applied Cryptography, section 7.3). Two different bodies have the
// same hash with a probability below 2^-108.
//
// Invariant: the result of GMAC is only ever an input of SipHash. Its nonce is constant, so two
// results would reveal the key of the hash.
//
// The header contains FlagHashed. So no input of SipHash is that of a frame without the flag.

const (
	// HashedAbove is the size of the largest frame that cannot have [FlagHashed].
	HashedAbove = 16 << 10
	// keptHashKeys is how many keys a node uses while the keys are being changed.
	keptHashKeys = 4
)

// CanHash reports whether this process takes frames with [FlagHashed]. It does not if the processor
// lacks the instructions, or if Go's FIPS mode forbids to choose a nonce.
var CanHash = sync.OnceValue(func() bool {
	_, err := Key{}.newGMAC()
	return err == nil && (cpu.X86.HasAES && cpu.X86.HasPCLMULQDQ || cpu.ARM64.HasAES && cpu.ARM64.HasPMULL)
})

// SealHashed is a faster [Key.Seal] for a frame of more than [HashedAbove] bytes. Both this process
// and the receiver must be able to, see [CanHash].
func (k Key) SealHashed(frame []byte) { k.SealHeader(frame[:HeaderSize], frame[HeaderSize:]) }

// SealHeader is like [Key.SealHashed] for a frame whose body lies apart from its header.
func (k Key) SealHeader(header, body []byte) {
	le := binary.LittleEndian
	flags := Flags(le.Uint16(header[offFlags:])) | FlagHashed
	le.PutUint16(header[offFlags:], uint16(flags&^FlagBroadcast))
	le.PutUint64(header[offMAC:], 0)
	le.PutUint64(header[offMAC:], k.sumHashed(header, body))
	le.PutUint16(header[offFlags:], uint16(flags))
}

// hasher has the expanded keys that were used last, and the memory for one MAC.
type hasher struct {
	gmacs map[Key]cipher.AEAD
	nonce [12]byte
	input [HeaderSize + 16]byte
}

var hashers = sync.Pool{New: func() any { return &hasher{gmacs: map[Key]cipher.AEAD{}} }}

func (k Key) newGMAC() (cipher.AEAD, error) {
	key := k.Derive("hash of bodies", 0).Bytes()
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

func (k Key) sumHashed(header, body []byte) uint64 {
	h := hashers.Get().(*hasher)
	defer hashers.Put(h)
	gmac := h.gmacs[k]
	if gmac == nil {
		if len(h.gmacs) == keptHashKeys {
			clear(h.gmacs)
		}
		gmac, _ = k.newGMAC() // CanHash has tried it
		h.gmacs[k] = gmac
	}
	return siphash.Hash(k.k0, k.k1, gmac.Seal(append(h.input[:0], header...), h.nonce[:], nil, body))
}
