package wire

import (
	"encoding/binary"

	"github.com/dchest/siphash"
)

// KeySize is the length of a cluster key in bytes.
const KeySize = 16

// Key authenticates frames with SipHash-2-4 (Aumasson and Bernstein, INDOCRYPT 2012), which is
// short enough for an XDP program. With the zero Key, frames have a MAC of zero and are not
// verified.
//
// A cluster without keys has a label in place of each key, see [Keys.Bootstrapped].
type Key struct{ k0, k1 uint64 }

// labelMark in k1 makes a Key a label. The kernel programs have the same number. A label is no
// secret: k0 is a bootstrap number, which stands in the frames in place of their MAC. A label
// accepts frames with this number, and those with 0, because the transport knows no bootstrap
// number when it probes a path.
const labelMark = 0x6c6562616c0df09d

// NewKey returns the key with these bytes.
func NewKey(b [KeySize]byte) Key {
	return Key{binary.LittleEndian.Uint64(b[:8]), binary.LittleEndian.Uint64(b[8:])}
}

// Bytes returns the argument of [NewKey], for the kernel programs. It is as secret as the key.
func (k Key) Bytes() (b [KeySize]byte) {
	binary.LittleEndian.PutUint64(b[:8], k.k0)
	binary.LittleEndian.PutUint64(b[8:], k.k1)
	return b
}

// Derive returns a key for another purpose. The derived key reveals neither this one nor those for
// other purposes or numbers. The zero Key derives the zero Key.
func (k Key) Derive(purpose string, number uint64) Key {
	if k.Zero() {
		return k
	}
	b := binary.LittleEndian.AppendUint64([]byte(purpose), number)
	return Key{siphash.Hash(k.k0, k.k1, append(b, 0)), siphash.Hash(k.k0, k.k1, append(b, 1))}
}

// Zero reports whether this is the zero Key or a label. Neither authenticates anything.
func (k Key) Zero() bool { return k == Key{} || k.k1 == labelMark }

// sum returns the MAC of an encoded frame, computed with a MAC field of zero and the broadcast flag
// clear.
func (k Key) sum(frame []byte) uint64 {
	flags := binary.LittleEndian.Uint16(frame[offFlags:])
	binary.LittleEndian.PutUint16(frame[offFlags:], flags&^uint16(FlagBroadcast))
	binary.LittleEndian.PutUint64(frame[offMAC:], 0)
	var s uint64
	if Flags(flags)&FlagHashed != 0 && len(frame) > HashedAbove && CanHash() {
		s = k.sumHashed(frame[:HeaderSize], frame[HeaderSize:])
	} else {
		s = siphash.Hash(k.k0, k.k1, frame)
	}
	binary.LittleEndian.PutUint16(frame[offFlags:], flags)
	return s
}

// Seal writes the MAC into an encoded frame. The zero Key does nothing. A zero Key or a label needs
// only the header.
func (k Key) Seal(frame []byte) {
	if k.k1 == labelMark {
		binary.LittleEndian.PutUint64(frame[offMAC:], k.k0)
	} else if k != (Key{}) {
		s := k.sum(frame)
		binary.LittleEndian.PutUint64(frame[offMAC:], s)
	}
}

// Verify reports whether the MAC of an encoded frame is valid. The zero Key accepts every frame.
// Verify changes the frame and restores it, so no other goroutine may read it at the same time.
func (k Key) Verify(frame []byte) bool {
	if k == (Key{}) {
		return true
	}
	got := binary.LittleEndian.Uint64(frame[offMAC:])
	if k.k1 == labelMark {
		return got == k.k0 || got == 0
	}
	want := k.sum(frame)
	binary.LittleEndian.PutUint64(frame[offMAC:], got)
	return got == want
}

// Keys are the two keys of a cluster. Replicas have both. Clients have only the second one, so they
// cannot send messages as a replica.
type Keys struct {
	Replica Key // for messages between replicas
	Client  Key // for messages from and to clients
	// AcceptOnly are accepted, but not used for sending. They are set while the keys are being
	// changed, and zero otherwise.
	AcceptOnly AcceptOnlyKeys
}

// AcceptOnlyKeys are a second replica key and a second client key.
type AcceptOnlyKeys struct{ Replica, Client Key }

// Bootstrapped returns the keys for frames in a cluster with that bootstrap number. Frames of
// another cluster are invalid under them, even if both clusters have the same key file. Only the
// base ports of nodes use the keys of the file itself, because the bootstrap number is exchanged
// there.
//
// Without keys the result has labels. They keep clusters apart, too, but anybody can forge them.
func (k Keys) Bootstrapped(number uint64) Keys {
	if k.Open() && number != 0 {
		label := Key{number, labelMark}
		return Keys{Replica: label, Client: label}
	}
	derive := func(k Key) Key { return k.Derive("frames", number) }
	return Keys{Replica: derive(k.Replica), Client: derive(k.Client), AcceptOnly: AcceptOnlyKeys{derive(k.AcceptOnly.Replica), derive(k.AcceptOnly.Client)}}
}

// Open reports whether there are no keys, so that no frame is authenticated.
func (k Keys) Open() bool { return k.Replica.Zero() && k.Client.Zero() }

// For returns the key for frames of that kind.
func (k Keys) For(kind Kind) Key {
	if kind.FromReplica() {
		return k.Replica
	}
	return k.Client
}

// Verify reports whether the MAC of an encoded frame of that kind is valid. If only the other key
// is set, it is not: a process with one of the two keys must not accept frames without a MAC. Like
// [Key.Verify], it changes the frame and restores it.
func (k Keys) Verify(kind Kind, frame []byte) bool {
	key, also := k.Client, k.AcceptOnly.Client
	if kind.FromReplica() {
		key, also = k.Replica, k.AcceptOnly.Replica
	}
	switch {
	case key.Zero():
		return k.Open() && key.Verify(frame)
	case key.Verify(frame):
		return true
	}
	return !also.Zero() && also.Verify(frame)
}
