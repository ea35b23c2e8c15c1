package replica

import (
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// Rejection is the reason why frames from the address of another member are rejected.
type Rejection uint8

const (
	// WrongKey: their MAC is wrong, because the two nodes have different keys.
	WrongKey Rejection = iota + 1
	// OtherVersion: they have the layout of another version of the protocol.
	OtherVersion
	// OtherCluster: they carry the number of another cluster.
	OtherCluster
	// Garbled: they are not frames.
	Garbled
)

// rejectionBreak is the pause after which rejected frames begin a new series.
const rejectionBreak = 60 * wire.Second

// Rejected is the latest series of frames from one member's address that were rejected for one
// reason.
type Rejected struct {
	Why         Rejection // 0 if there never were any
	Count       uint64
	Since, Last wire.Time
}

// reject records a rejected frame if it came from a member's address. Frames of strangers are only
// counted elsewhere.
func (r *Replica) reject(now wire.Time, from wire.Addr, why Rejection) {
	for i, a := range r.cfg.Peers {
		if a != from || wire.ReplicaID(i) == r.cfg.Self {
			continue
		}
		s := &r.rejected[i]
		if s.Why != why || now.Sub(s.Last) > rejectionBreak {
			*s = Rejected{Why: why, Since: now}
		}
		s.Count++
		s.Last = now
	}
}

// Rejected returns the rejected frames of the other members, by replica.
func (r *Replica) Rejected() [wire.MaxReplicas]Rejected { return r.rejected }

// RejectionOf returns the reason for a datagram that transport has rejected.
func RejectionOf(bad transport.Reject) Rejection {
	switch bad {
	case transport.RejectMAC:
		return WrongKey
	case transport.RejectVersion, transport.RejectKind, transport.RejectReserved:
		return OtherVersion
	}
	return Garbled
}
