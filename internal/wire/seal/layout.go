package seal

import (
	"encoding/binary"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
)

const (
	ticketBytes, saltBytes, counterBytes, tagBytes = 16, 12, 4, 16
	nonceBytes                                     = 12

	// NodeOverhead is what encryption adds to a frame between nodes.
	NodeOverhead = saltBytes + counterBytes + tagBytes
	// ClientOverhead is what it adds to a frame from or to a client.
	ClientOverhead = ticketBytes + NodeOverhead
	// SignedOverhead is what a frame grows by that has only a MAC under the note key.
	SignedOverhead = ticketBytes

	// proposalHead is the part of a proposal that the kernel reads.
	proposalHead = 24 + 2*wire.ProposalCells

	// Offsets in the header.
	offFlags, offLength, offChosen, offMAC = 6, 20, 40, 56
)

// signed reports whether frames of a kind have a MAC under the note key in place of encryption.
// They contain no keys and no values, except for a CachedReply, whose value is encrypted already.
func signed(kind wire.Kind) bool {
	return kind == wire.KindNoted || kind == wire.KindConfirm || kind == wire.KindConfirmed || kind == wire.KindCachedReply ||
		kind.OfTransport() && !kind.FromReplica()
}

// clearBytes returns how much of a body stays readable.
func clearBytes(kind wire.Kind) int {
	switch kind {
	case wire.KindPropose:
		return proposalHead
	case wire.KindCachedRead:
		return readcache.HeadBytes
	default:
		return 0
	}
}

func overhead(kind wire.Kind) int {
	switch {
	case kind.FromReplica():
		return NodeOverhead
	case signed(kind):
		return SignedOverhead
	}
	return ClientOverhead
}

func appendTicket(dst []byte, t wire.Ticket) []byte {
	le := binary.LittleEndian
	return le.AppendUint64(le.AppendUint64(dst, uint64(t.Credential)), t.Random)
}

func parseTicket(b []byte) wire.Ticket {
	le := binary.LittleEndian
	return wire.Ticket{Credential: wire.CredentialID(le.Uint64(b)), Random: le.Uint64(b[8:])}
}

// appendHeader appends the header of f in its encrypted form.
func appendHeader(dst []byte, f *wire.Frame) []byte {
	start := len(dst)
	dst = f.AppendHeader(dst)
	setFlags(dst[start:], f.Flags|wire.FlagEncrypted)
	binary.LittleEndian.PutUint32(dst[start+offLength:], uint32(len(f.Body)+overhead(f.Kind)))
	return dst
}

func setFlags(raw []byte, flags wire.Flags) {
	binary.LittleEndian.PutUint16(raw[offFlags:], uint16(flags))
}

func setMAC(raw []byte, mac uint64) { binary.LittleEndian.PutUint64(raw[offMAC:], mac) }

// Envelope is what an encrypted frame shows besides its header. Nothing of it is authenticated.
// Ticket and Salt determine the frame key, and Counter the nonce. A Noted has only the ticket.
type Envelope struct {
	Ticket  wire.Ticket
	Salt    [saltBytes]byte
	Counter uint32
}

// EnvelopeOf returns the envelope of a result of [wire.Parse]. It fails if the frame is not
// encrypted, or too short.
func EnvelopeOf(f *wire.Frame) (e Envelope, ok bool) {
	if f.Flags&wire.FlagEncrypted == 0 || len(f.Body) < clearBytes(f.Kind)+overhead(f.Kind) {
		return e, false
	}
	rest := f.Body[clearBytes(f.Kind):]
	switch {
	case f.Kind.FromReplica():
	case signed(f.Kind):
		e.Ticket = parseTicket(rest[len(rest)-ticketBytes:])
		return e, !e.Ticket.Plaintext()
	default:
		if e.Ticket, rest = parseTicket(rest), rest[ticketBytes:]; e.Ticket.Plaintext() {
			return e, false // it would select the keys of nodes
		}
	}
	e.Salt, e.Counter = [saltBytes]byte(rest), binary.LittleEndian.Uint32(rest[saltBytes:])
	return e, true
}

// Unreadable returns the answer to a datagram of which a node has accepted no frame, if that begins
// with an encrypted request. Header.Op repeats Ticket.Random. The answer is smaller than the
// request, and is sent with the zero key.
func Unreadable(datagram []byte) (answer wire.Frame, ok bool) {
	f, _, _, err := wire.Parse(datagram)
	if err != nil || !f.Kind.FromClient() {
		return answer, false
	}
	e, ok := EnvelopeOf(&f)
	return wire.Frame{Header: wire.Header{Kind: wire.KindUnreadable, Cluster: f.Cluster, Shard: f.Shard, Op: wire.Op(e.Ticket.Random)}}, ok
}
