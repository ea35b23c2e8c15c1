package readcache

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/dchest/siphash"

	"github.com/anodekv/anode/internal/wire"
)

const (
	tagKeyBytes, sealKeyBytes = 16, 32
	// OfferBytes is the size of an encoded [Offer].
	OfferBytes = tagKeyBytes + sealKeyBytes

	counterBytes, nonceBytes, gcmTagBytes = 8, 12, 16
	// MaxAnswer is the size of the largest answer before it is sealed.
	MaxAnswer = MaxSealed - counterBytes - gcmTagBytes
)

// tagKey is the key of the tags of one generation. All users have the same one, so that a write
// finds the entries of its key by one tag. If two tags collide, an answer still opens only with
// its own key.
type tagKey [tagKeyBytes]byte

func (k *tagKey) tag(ownership wire.Op, key []byte) Tag {
	return Tag(siphash.Hash(le.Uint64(k[:]), le.Uint64(k[8:])^uint64(ownership), key))
}

// Offer has the keys with which one credential uses one generation.
type Offer struct {
	encoded [OfferBytes]byte
	aead    cipher.AEAD
	nonce   [nonceBytes]byte // memory for one call
}

// ParseOffer decodes the result of [Offer.Bytes]. It fails if this process cannot use AES-GCM.
func ParseOffer(b [OfferBytes]byte) (*Offer, error) {
	block, err := aes.NewCipher(b[tagKeyBytes:])
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	return &Offer{encoded: b, aead: aead}, nil
}

// Bytes returns the encoding of the offer. It is as secret as the values that its user may read.
func (o *Offer) Bytes() *[OfferBytes]byte { return &o.encoded }

// Tag returns the tag of a key at a shard whose slots have an ownership version.
func (o *Offer) Tag(ownership wire.Op, key []byte) Tag {
	return (*tagKey)(o.encoded[:tagKeyBytes]).tag(ownership, key)
}

// seal appends a sealed answer to dst. The counter must be new for this offer.
func (o *Offer) seal(dst []byte, counter uint64, key, answer []byte) []byte {
	le.PutUint64(o.nonce[:], counter)
	return o.aead.Seal(le.AppendUint64(dst, counter), o.nonce[:], answer, key)
}

// Open appends the answer in a sealed one to dst. It fails if the answer is for another key, or of
// another offer.
func (o *Offer) Open(dst, key, sealed []byte) (answer []byte, ok bool) {
	if len(sealed) < counterBytes {
		return dst, false
	}
	copy(o.nonce[:], sealed[:counterBytes])
	answer, err := o.aead.Open(dst, o.nonce[:], sealed[counterBytes:], key)
	return answer, err == nil
}

// secret is the source of the keys of one generation.
//
// Invariant: no nonce is used twice under a key. The secret is random and lives only in the memory
// of one replica, and the counter rises for each answer. So other nodes and later processes have
// other keys, and nobody can derive them from a credential or from the key file.
type secret struct {
	tags    tagKey
	root    [32]byte
	counter uint64
	offers  map[wire.CredentialID]*Offer
}

func drawSecret(random io.Reader) (*secret, error) {
	s := &secret{offers: map[wire.CredentialID]*Offer{}}
	for _, part := range [][]byte{s.tags[:], s.root[:]} {
		if _, err := io.ReadFull(random, part); err != nil {
			return nil, fmt.Errorf("draw the keys of the read cache: %w", err)
		}
	}
	return s, nil
}

// offer returns the keys of a credential.
func (s *secret) offer(id wire.CredentialID) (*Offer, error) {
	if o := s.offers[id]; o != nil {
		return o, nil
	}
	key, err := hkdf.Expand(sha256.New, s.root[:], id.String(), sealKeyBytes)
	if err != nil {
		return nil, err
	}
	o, err := ParseOffer([OfferBytes]byte(append(s.tags[:], key...)))
	if err == nil {
		s.offers[id] = o
	}
	return o, err
}
