package txn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
)

// ReadMessage is a message of the kind [wire.KindRead]. Besides a [KeysRequest], that kind carries
// a [TurnRequest], a [Probe], and five notices, which get no answer. docs/design/concurrency.md
// describes turns.
type ReadMessage interface{ body() ReadRequest }

// The values of [ReadRequest].Purpose. A [KeysRequest] has 0, and a [TurnRequest] one from 1 to 3.
const (
	PurposeAlive uint8 = iota + 4
	PurposeEnd
	PurposeKeepVersions
	PurposeAwaited
	PurposeAnnounce
	PurposeProbe
)

// TurnRequest asks a leader for a turn. The answer is a [ReadReply].
type TurnRequest struct {
	Nonce uint64
	// Ownership and Restore are the same as in [Envelope].
	Ownership wire.Op
	Restore   uint64
	// Rank identifies the turn. Package turn has the purposes, and explains Stable and Written.
	Rank            uint64
	Purpose         uint8
	Stable, Written []Range
	// Eager lets the turn begin while one of its keys is locked.
	Eager bool
	// Reads are keys that are read when the turn begins. They make it a pipelined turn.
	Reads [][]byte
}

// Probe asks whether a shard could commit a last Prepare now. The leader answers with an empty
// [ReadReply] when followers have confirmed it, and its log is on disk.
type Probe struct {
	Nonce uint64
	// Ownership is the same as in [Envelope].
	Ownership wire.Op
}

// The notices.
type (
	// TurnAlive says that the client still uses a turn.
	TurnAlive struct{ Rank uint64 }
	// TurnEnd ends a turn.
	TurnEnd struct{ Rank uint64 }
	// KeepVersions says that a reader needs the versions since a time, or those of the last Age.
	KeepVersions struct {
		Since Timestamp
		Age   wire.Duration
	}
	// Awaited says that a request at another shard waits for the sender's transaction with a
	// sequence number.
	Awaited struct{ Seq uint64 }
	// Announcement says what the transaction of a pipelined turn is about to write.
	Announcement struct {
		Rank   uint64
		Writes []Write
	}
)

func (m *TurnRequest) body() ReadRequest {
	return ReadRequest{
		Nonce: m.Nonce, Ownership: m.Ownership, Restore: m.Restore, Turn: m.Rank, Purpose: m.Purpose,
		Stable: m.Stable, Written: m.Written, ForUpdate: m.Eager, Keys: m.Reads,
	}
}

func (m Probe) body() ReadRequest {
	return ReadRequest{Purpose: PurposeProbe, Nonce: m.Nonce, Ownership: m.Ownership}
}

func (m TurnAlive) body() ReadRequest { return ReadRequest{Purpose: PurposeAlive, Turn: m.Rank} }
func (m TurnEnd) body() ReadRequest   { return ReadRequest{Purpose: PurposeEnd, Turn: m.Rank} }
func (m Awaited) body() ReadRequest   { return ReadRequest{Purpose: PurposeAwaited, Turn: m.Seq} }

func (m KeepVersions) body() ReadRequest {
	return ReadRequest{Purpose: PurposeKeepVersions, Time: m.Since, Age: m.Age}
}

func (m Announcement) body() ReadRequest {
	return ReadRequest{Purpose: PurposeAnnounce, Turn: m.Rank, Announced: m.Writes}
}

// AppendRead appends the body of a message.
func AppendRead(dst []byte, m ReadMessage) []byte {
	body := m.body()
	return body.fields(codec.To(dst))
}

// ReadDecoder decodes messages. It reuses its memory, so that a read of keys allocates nothing.
type ReadDecoder struct {
	body ReadRequest
	keys KeysRequest
}

// Decode returns the message in a body, or nil if its purpose is unknown. The message refers to the
// body, and is valid until the next call. The nonce lets a leader refuse a malformed request.
func (d *ReadDecoder) Decode(body []byte) (m ReadMessage, nonce uint64, err error) {
	r := &d.body
	clear(r.Keys)
	*r = ReadRequest{Keys: r.Keys[:0]}
	if err := ReadRequestBody.DecodeShared(body, r); err != nil {
		return nil, r.Nonce, err
	}
	switch purpose := r.Purpose; {
	case purpose == 0:
		d.keys = r.keysRequest()
		m = &d.keys
	case purpose < PurposeAlive:
		m = &TurnRequest{
			Nonce: r.Nonce, Ownership: r.Ownership, Restore: r.Restore, Rank: r.Turn, Purpose: purpose,
			Stable: r.Stable, Written: r.Written, Eager: r.ForUpdate, Reads: r.Keys,
		}
	case purpose == PurposeAlive:
		m = TurnAlive{Rank: r.Turn}
	case purpose == PurposeEnd:
		m = TurnEnd{Rank: r.Turn}
	case purpose == PurposeKeepVersions:
		m = KeepVersions{Since: r.Time, Age: r.Age}
	case purpose == PurposeAwaited:
		m = Awaited{Seq: r.Turn}
	case purpose == PurposeAnnounce:
		m = Announcement{Rank: r.Turn, Writes: r.Announced}
	case purpose == PurposeProbe:
		m = Probe{Nonce: r.Nonce, Ownership: r.Ownership}
	}
	return m, r.Nonce, nil
}
