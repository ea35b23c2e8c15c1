package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

const (
	// HeaderSize is the length of a frame's header in bytes.
	HeaderSize = 64
	// Magic is the first field of every frame: "anod" in ASCII.
	Magic uint32 = 0x646f6e61
	// Version is the version of this layout. Frames of other versions are rejected.
	Version uint8 = 2
	// MaxBody bounds the body of a frame in a datagram. The largest UDP datagram over IPv4 holds
	// 65,507 bytes.
	MaxBody = 65507 - HeaderSize
	// MaxStreamBody bounds the body of a frame in a stream. The largest transaction fits.
	MaxStreamBody = 54 << 20
	// BasicStreamBody is the largest body that all versions can receive. Only frames with a large
	// transaction exceed it.
	BasicStreamBody = 10 << 20
	// MaxEncryptionBytes bounds what encryption adds to a body. It comes on top of MaxStreamBody.
	MaxEncryptionBytes = 48
)

// Offsets of the header's fields. The C header has the same ones (a test compares them).
const (
	offMagic       = 0
	offVersion     = 4
	offKind        = 5
	offFlags       = 6
	offCluster     = 8
	offShard       = 16
	offLength      = 20
	offView        = 24
	offOp          = 32
	offChosen      = 40
	offSender      = 48
	offReserved    = 50
	offIncarnation = 52
	offMAC         = 56
)

// These constants do not compile unless the fields are adjacent, naturally aligned, and fill the
// header. Each index must be the constant 0.
var (
	exact = [1]struct{}{}
	_     = exact[offCluster-(offFlags+2)]
	_     = exact[offShard-(offCluster+8)]
	_     = exact[offLength-(offShard+4)]
	_     = exact[offView-(offLength+4)]
	_     = exact[offOp-(offView+8)]
	_     = exact[offChosen-(offOp+8)]
	_     = exact[offSender-(offChosen+8)]
	_     = exact[offReserved-(offSender+2)]
	_     = exact[offIncarnation-(offReserved+2)]
	_     = exact[offMAC-(offIncarnation+4)]
	_     = exact[HeaderSize-(offMAC+8)]
	_     = exact[offCluster%8+offView%8+offOp%8+offChosen%8+offMAC%8]
	_     = exact[offShard%4+offLength%4+offIncarnation%4+offFlags%2+offSender%2]
)

// Flags are the flags of a frame.
type Flags uint16

// FlagBroadcast asks the sender's kernel to clone the frame for every follower. The MAC is computed
// as if the flag were clear, because it is clear in the clones.
const FlagBroadcast Flags = 1 << 0

// FlagHashed says that the MAC covers a keyed hash of the body in place of the body, see
// [Key.SealHashed]. Only frames in plaintext of more than HashedAbove bytes may have it.
const FlagHashed Flags = 1 << 1

// FlagSilent says that another entry follows this Accept at once. A follower stores it without an
// answer, because the acknowledgement of the later entry covers it. No other kind may have the
// flag.
const FlagSilent Flags = 1 << 2

// FlagEncrypted says that the body is encrypted, or that the frame names a [Ticket] under whose
// keys it is authenticated. Package transport sets the flag, and clears it when it has decrypted.
const FlagEncrypted Flags = 1 << 3

// AsksToShare is Header.Op of a request whose client has requests for several shards of the node.
// The replica answers with [KindSharing], too.
const AsksToShare Op = 1

// Header is the fixed part of a frame. Fields that a kind does not use are zero.
//
// Between the replicas of a shard, Op is the number of a log entry, and Chosen is the last chosen
// op. Requests and replies of clients concern no single log entry, and use the two fields for
// something else:
//
//   - In a request, Op is 0 or [AsksToShare], and Chosen is a proof of the client's address, see
//     [AddressProofs].
//   - In a reply, Op is the time by the wall clocks of the shard in nanoseconds, or 0 if the
//     replica does not lead, and Chosen is a new proof.
//
// The comments of some kinds name further exceptions, for example [KindTopology].
type Header struct {
	Kind        Kind
	Flags       Flags
	Cluster     ClusterID
	Shard       ShardID
	View        View
	Op          Op
	Chosen      Op
	Sender      ReplicaID
	Incarnation Incarnation
	MAC         uint64
}

// Frame is a header and its body. The body of a parsed frame points into the datagram.
type Frame struct {
	Header
	Body []byte
	// Ticket is the login under which a request has arrived, or under which a frame from or to a
	// client is to be sent. It is zero for a frame in plaintext, and between nodes.
	Ticket Ticket
}

// Errors of [Parse]. They are caused by the sender or the network, so callers count them and
// continue.
var (
	ErrShort    = errors.New("wire: truncated frame")
	ErrMagic    = errors.New("wire: not an anode frame")
	ErrVersion  = errors.New("wire: unknown version")
	ErrKind     = errors.New("wire: unknown kind")
	ErrReserved = errors.New("wire: reserved bits are set")
	ErrTooLarge = errors.New("wire: body too large")
)

var zeroHeader [HeaderSize]byte

// Append appends the frame to dst with a MAC of zero. It returns [ErrTooLarge], and dst unchanged,
// if the body exceeds [MaxStreamBody]. A frame with a body above [MaxBody] does not fit into a
// datagram.
func (f *Frame) Append(dst []byte) ([]byte, error) {
	if len(f.Body) > MaxStreamBody {
		return dst, fmt.Errorf("%w: %v of %d bytes, limit %d", ErrTooLarge, f.Kind, len(f.Body), MaxStreamBody)
	}
	return append(f.AppendHeader(slices.Grow(dst, f.Size())), f.Body...), nil
}

// AppendHeader appends the encoded frame without its body, which must not be too large.
func (f *Frame) AppendHeader(dst []byte) []byte {
	start := len(dst)
	dst = append(dst, zeroHeader[:]...)
	h := dst[start:]
	le := binary.LittleEndian
	le.PutUint32(h[offMagic:], Magic)
	h[offVersion] = Version
	h[offKind] = uint8(f.Kind)
	le.PutUint16(h[offFlags:], uint16(f.Flags))
	le.PutUint64(h[offCluster:], uint64(f.Cluster))
	le.PutUint32(h[offShard:], uint32(f.Shard))
	le.PutUint32(h[offLength:], uint32(len(f.Body)))
	le.PutUint64(h[offView:], uint64(f.View))
	le.PutUint64(h[offOp:], uint64(f.Op))
	le.PutUint64(h[offChosen:], uint64(f.Chosen))
	le.PutUint16(h[offSender:], uint16(f.Sender))
	le.PutUint32(h[offIncarnation:], uint32(f.Incarnation))
	return dst
}

// Size returns the length of the encoded frame in bytes.
func (f *Frame) Size() int { return HeaderSize + len(f.Body) }

// Parse parses the first frame of b. It returns the frame, its encoding (for [Key.Verify]) and the
// rest of b. The body of the frame points into b. If b could be a datagram, no frame may be larger
// than one.
func Parse(b []byte) (f Frame, raw, rest []byte, err error) {
	if len(b) < HeaderSize {
		return f, nil, nil, ErrShort
	}
	le := binary.LittleEndian
	if le.Uint32(b[offMagic:]) != Magic {
		return f, nil, nil, ErrMagic
	}
	if b[offVersion] != Version {
		return f, nil, nil, ErrVersion
	}
	length := le.Uint32(b[offLength:])
	f.Flags = Flags(le.Uint16(b[offFlags:]))
	limit := uint32(MaxStreamBody)
	if f.Flags&FlagEncrypted != 0 {
		limit += MaxEncryptionBytes
	}
	if length > limit || length > MaxBody && len(b) <= HeaderSize+MaxBody {
		return f, nil, nil, ErrTooLarge
	}
	size := HeaderSize + int(length)
	if len(b) < size {
		return f, nil, nil, ErrShort
	}
	f.Kind = Kind(b[offKind])
	if !f.Kind.Known() {
		return f, nil, nil, ErrKind
	}
	allowed := FlagBroadcast | FlagEncrypted
	if size > HashedAbove && f.Flags&FlagEncrypted == 0 {
		allowed |= FlagHashed
	}
	if f.Kind == KindAccept {
		allowed |= FlagSilent
	}
	if f.Flags&^allowed != 0 || le.Uint16(b[offReserved:]) != 0 {
		return f, nil, nil, ErrReserved
	}
	f.Cluster = ClusterID(le.Uint64(b[offCluster:]))
	f.Shard = ShardID(le.Uint32(b[offShard:]))
	f.View = View(le.Uint64(b[offView:]))
	f.Op = Op(le.Uint64(b[offOp:]))
	f.Chosen = Op(le.Uint64(b[offChosen:]))
	f.Sender = ReplicaID(le.Uint16(b[offSender:]))
	f.Incarnation = Incarnation(le.Uint32(b[offIncarnation:]))
	f.MAC = le.Uint64(b[offMAC:])
	f.Body = b[HeaderSize:size:size]
	return f, b[:size:size], b[size:], nil
}

// KindOf returns the kind of the first frame of a datagram, or 0 if the datagram is too short for a
// frame.
func KindOf(datagram []byte) Kind {
	if len(datagram) < HeaderSize {
		return 0
	}
	return Kind(datagram[offKind])
}

// Peek returns the kind, the shard and the size of the first frame of a datagram, and checks
// nothing else. The size is 0 if the datagram does not begin with a whole frame.
func Peek(datagram []byte) (kind Kind, shard ShardID, size int) {
	le := binary.LittleEndian
	if len(datagram) < HeaderSize || le.Uint32(datagram[offMagic:]) != Magic || datagram[offVersion] != Version {
		return 0, 0, 0
	}
	length := le.Uint32(datagram[offLength:])
	if uint64(length) > uint64(len(datagram)-HeaderSize) {
		return 0, 0, 0
	}
	return Kind(datagram[offKind]), ShardID(le.Uint32(datagram[offShard:])), HeaderSize + int(length)
}

// SameContent reports whether two encoded frames have the same content. Header.Chosen and the MAC
// may differ, as they do when a frame is sent again. The ciphertext differs, too, so a large
// encrypted frame has a digest of its content in place of the MAC.
func SameContent(a, b []byte) bool {
	if len(a) != len(b) || len(a) < HeaderSize || !bytes.Equal(a[:offChosen], b[:offChosen]) ||
		!bytes.Equal(a[offSender:offMAC], b[offSender:offMAC]) {
		return false
	}
	le := binary.LittleEndian
	alone := uint64(le.Uint32(a[offLength:])) == uint64(len(a)-HeaderSize)
	if digest := le.Uint64(a[offMAC:]); Flags(le.Uint16(a[offFlags:]))&FlagEncrypted != 0 && alone && digest != 0 {
		return digest == le.Uint64(b[offMAC:])
	}
	return bytes.Equal(a[HeaderSize:], b[HeaderSize:])
}
