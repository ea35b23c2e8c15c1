package readcache

import "encoding/binary"

const (
	// HeadBytes is the size of an encoded [Head].
	HeadBytes = 24
	// TagAt is the offset of the tag in it.
	TagAt = 8
	// AnswerHeadBytes is the size of the nonce and the salt with which an answer begins.
	AnswerHeadBytes = 16
	// MaxSealed is the size of the largest sealed answer. With its headers and a ticket it fills a
	// datagram of 1,400 bytes.
	MaxSealed = 1304

	// SampleOf is for how many hits one goes to the process, see [Sampled].
	SampleOf   = 1 << sampleBits
	sampleBits = 5

	flagAsks = 1
)

var le = binary.LittleEndian

// Tag is a keyed hash of a key and of an ownership version.
type Tag uint64

// Head is the part of a request that the kernel reads.
type Head struct {
	Nonce uint64
	Tag   Tag
	// Limit is the size of the largest datagram that reaches the client whole.
	Limit uint32
	// Asks means that the client asks the followers whether the leader still leads. Otherwise the
	// kernel answers only within a lease.
	Asks bool
}

// Append appends the encoding of h to dst.
func (h *Head) Append(dst []byte) []byte {
	var flags uint32
	if h.Asks {
		flags = flagAsks
	}
	dst = le.AppendUint64(dst, h.Nonce)
	dst = le.AppendUint64(dst, uint64(h.Tag))
	dst = le.AppendUint32(dst, h.Limit)
	return le.AppendUint32(dst, flags)
}

// ParseHead splits the body of a request into its head and the body of the read.
func ParseHead(b []byte) (h Head, read []byte, ok bool) {
	if len(b) < HeadBytes {
		return h, nil, false
	}
	h = Head{Nonce: le.Uint64(b), Tag: Tag(le.Uint64(b[TagAt:])), Limit: le.Uint32(b[16:]), Asks: le.Uint32(b[20:])&flagAsks != 0}
	return h, b[HeadBytes:], true
}

// AppendAnswer appends the body of an answer to dst.
func AppendAnswer(dst []byte, nonce, salt uint64, sealed []byte) []byte {
	dst = le.AppendUint64(dst, nonce)
	dst = le.AppendUint64(dst, salt)
	return append(dst, sealed...)
}

// ParseAnswer splits the body of an answer.
func ParseAnswer(b []byte) (nonce uint64, sealed []byte, ok bool) {
	if len(b) < AnswerHeadBytes {
		return 0, nil, false
	}
	return le.Uint64(b), b[AnswerHeadBytes:], true
}

// Sampled reports whether the kernel passes a read to the process although it has the answer. The
// process counts such a read [SampleOf] times. Multiplying by the golden ratio spreads the samples
// evenly over a client's consecutive nonces, without a period that its keys could share.
func Sampled(nonce uint64) bool { return nonce*0x9e3779b97f4a7c15>>(64-sampleBits) == 0 }
