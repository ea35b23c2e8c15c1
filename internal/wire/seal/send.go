package seal

import (
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// maxKeyBytes is how much one frame key encrypts. AES-GCM stays far from its bounds.
	maxKeyBytes = 64 << 30
	// digestAbove is the size of the largest frame that queues do not compare with others.
	digestAbove = 8 << 10
)

// Sender encrypts the frames for all nodes, or those under one ticket.
//
// Invariant: no nonce is used twice under a key. The salt is random and lives only in memory, each
// salt gives another key, and the counter rises for every frame, also for a retransmitted one.
// If a nonce returned after a restart or with an old disk, GCM would reveal data and allow forgery.
type Sender struct {
	keyName
	note, digest wire.Key
	key          cipher.AEAD
	counter      uint32
	bytes        uint64
}

// Sender returns what encrypts f, or nil if f travels in plaintext. The result is for one frame.
//
// A frame with a ticket is encrypted, or not sent at all. A client uses its current login for
// frames without a ticket, except for the login itself.
func (c *Cipher) Sender(f *wire.Frame) (*Sender, error) {
	t := f.Ticket
	switch {
	case f.Kind.FromReplica():
		if len(f.Body) == 0 || !c.Keys().EncryptsForNodes() {
			return nil, nil
		}
		t = wire.Ticket{}
	case t.Plaintext():
		if t = c.Keys().Ticket(); t.Plaintext() || f.Kind == wire.KindLogin {
			return nil, nil
		}
	case c == nil:
		return nil, fmt.Errorf("%w: %v under a ticket", ErrKey, f.Kind)
	}
	if len(f.Body) < clearBytes(f.Kind) {
		return nil, fmt.Errorf("%w: %v of %d bytes", wire.ErrShort, f.Kind, len(f.Body))
	}
	s, ch := c.lastSender, channel{t, f.Kind.ToClient()}
	if s == nil || s.channel != ch {
		s = c.senders[ch]
	}
	if s == nil || s.counter == math.MaxUint32 || s.bytes >= maxKeyBytes {
		var err error
		if s, err = c.newSender(ch); err != nil {
			return nil, err
		}
		keep(c.senders, ch, s)
	}
	c.lastSender = s
	return s, nil
}

func (c *Cipher) newSender(ch channel) (s *Sender, err error) {
	s, t := &Sender{keyName: keyName{channel: ch}}, ch.ticket
	var base secret
	if t.Plaintext() {
		base = c.keys.nodes[0]
	} else if l, ok := c.keys.login(t); ok {
		base, s.note = l.key, NoteKey(l.ticketKey, c.keys.bootstrap)
	} else {
		return nil, fmt.Errorf("%w: a ticket of credential %v", ErrKey, t.Credential)
	}
	if _, err := io.ReadFull(c.salts, s.salt[:]); err != nil {
		return nil, fmt.Errorf("draw a salt: %w", err)
	}
	s.digest = wire.NewKey([wire.KeySize]byte(base.expand("digests", s.salt[:], wire.KeySize)))
	s.key, err = c.keys.frameKey(&base, s.keyName)
	return s, err
}

// Size returns the length of f as s encodes it. s may be nil.
func (s *Sender) Size(f *wire.Frame) int {
	if s == nil {
		return f.Size()
	}
	return f.Size() + overhead(f.Kind)
}

// Append appends the encrypted frame to dst. replica is the key for the MAC of an Accept.
func (s *Sender) Append(dst []byte, f *wire.Frame, replica wire.Key) []byte {
	if signed(f.Kind) {
		return AppendSigned(dst, f, s.ticket, s.note)
	}
	start, head := len(dst), clearBytes(f.Kind)
	dst = append(appendHeader(slices.Grow(dst, s.Size(f)), f), f.Body[:head]...)
	if f.Kind == wire.KindCachedRead {
		MaskTag(s.note, dst[len(dst)-head:])
	}
	if !f.Kind.FromReplica() {
		dst = appendTicket(dst, s.ticket)
	}
	dst = binary.LittleEndian.AppendUint32(append(dst, s.salt[:]...), s.counter)
	s.counter++
	s.bytes += uint64(s.Size(f))

	flags := f.Flags | wire.FlagEncrypted
	setFlags(dst[start:], flags&^wire.FlagBroadcast)
	dst = s.key.Seal(dst, dst[len(dst)-nonceBytes:], f.Body[head:], dst[start:])
	raw := dst[start:]
	setFlags(raw, flags)
	switch {
	case f.Kind == wire.KindPropose, f.Kind == wire.KindCachedRead:
		s.note.Seal(raw)
	case f.Kind == wire.KindAccept && len(raw) <= wire.HashedAbove: // the kernel takes no larger ones
		replica.Seal(raw)
	case len(raw) > digestAbove:
		setMAC(raw, s.digestOf(raw, f.Body))
	}
	return dst
}

// digestOf returns what lets [wire.SameContent] recognize a frame that is encrypted again. It is
// keyed, so a listener learns only that the frame is a retransmission.
func (s *Sender) digestOf(header, body []byte) uint64 {
	var b [offChosen + 8]byte
	copy(b[:offChosen], header)
	binary.LittleEndian.PutUint64(b[offChosen:], xxhash.Sum64(body))
	return sum(s.digest, b[:])
}

// AppendSigned appends a Noted or a frame of a handshake, with a ticket and a MAC.
func AppendSigned(dst []byte, f *wire.Frame, t wire.Ticket, note wire.Key) []byte {
	start := len(dst)
	dst = appendTicket(append(appendHeader(dst, f), f.Body...), t)
	note.Seal(dst[start:])
	return dst
}
