package seal

import (
	"encoding/binary"
	"math"

	"github.com/dchest/siphash"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
)

// All reads of a key have the same tag, and get the same sealed answer. Masks hide that from a
// listener. Each word of a mask is the SipHash of the request's nonce, a salt and a counter, under
// the note key. That input is shorter than any frame, so no mask equals a MAC. bpf/src/read.h
// computes the same masks.

// tagCounter is the counter for the mask of a tag. No word of an answer has it.
const tagCounter = math.MaxUint32

// masker computes the words of one mask.
type masker struct {
	k0, k1 uint64
	input  [8 + 8 + 4]byte
}

// newMasker takes a nonce, and a salt behind it. Without a salt, that is zero.
func newMasker(note wire.Key, nonceAndSalt []byte) masker {
	key, le := note.Bytes(), binary.LittleEndian
	m := masker{k0: le.Uint64(key[:]), k1: le.Uint64(key[8:])}
	copy(m.input[:], nonceAndSalt)
	return m
}

// apply masks or unmasks the first 8 bytes of word.
func (m *masker) apply(word []byte, counter uint32) {
	le := binary.LittleEndian
	le.PutUint32(m.input[16:], counter)
	le.PutUint64(word, le.Uint64(word)^siphash.Hash(m.k0, m.k1, m.input[:]))
}

// MaskTag masks or unmasks the tag in the head of a [wire.KindCachedRead].
func MaskTag(note wire.Key, head []byte) {
	m := newMasker(note, head[:readcache.TagAt])
	m.apply(head[readcache.TagAt:], tagCounter)
}

// MaskAnswer masks or unmasks the sealed answer in the body of a [wire.KindCachedReply]. The kernel
// draws the salt. Without it, a listener could replay a request and compare the answers.
func MaskAnswer(note wire.Key, body []byte) {
	_, sealed, ok := readcache.ParseAnswer(body)
	if !ok {
		return
	}
	m := newMasker(note, body[:readcache.AnswerHeadBytes])
	for i := range len(sealed) / 8 {
		m.apply(sealed[8*i:], uint32(i))
	}
}
