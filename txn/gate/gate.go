// Package gate has the replicated state with which a restore closes a shard to other clients, and
// its messages.
//
// A restore reads the gates of all shards, and closes them with the next number. It sets the gate
// at the owners of all slots, and then confirms that no slot has moved meanwhile. Slots that move
// later take the gate of their source along. The restore opens the shards in the same way.
package gate

import (
	"errors"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/codec"
	"github.com/anodekv/anode/txn"
)

var (
	// ErrRestoring matches the errors of calls that have failed because a restore has closed a
	// shard.
	ErrRestoring = errors.New("closed by a restore")
	// ErrOtherRestore means that another restore has closed a shard, or that an operator has given
	// this one up.
	ErrOtherRestore = errors.New("another restore has begun, or this one was given up")
)

// Gate says whether a restore has closed a shard. The zero value is open. Of two gates a shard
// keeps the one that supersedes the other, so late and retransmitted messages do no harm.
type Gate struct {
	// Restore numbers the restores of a cluster. One that is resumed gets a new number.
	Restore uint64
	// Client is the only one that may use the keys, or 0 if the gate is open.
	Client txn.ClientID
}

// Closed reports whether a restore has begun and not ended.
func (g Gate) Closed() bool { return g.Client != 0 }

// Supersedes reports whether g replaces old. Of two restores with the same number the first stays.
func (g Gate) Supersedes(old Gate) bool {
	return g.Restore > old.Restore || g.Restore == old.Restore && old.Closed() && !g.Closed()
}

// Pass returns the number that reads must name: that of the restore, or 0 if the gate is open.
func (g Gate) Pass() uint64 {
	if g.Closed() {
		return g.Restore
	}
	return 0
}

// Digest is a hash of the gate. It is 0 for a shard that has never been closed.
func (g Gate) Digest() uint64 {
	if g == (Gate{}) {
		return 0
	}
	return xxhash.Sum64(wire.AppendValue(nil, &g))
}

// Fields encodes or decodes the gate.
func (g *Gate) Fields(c codec.Coder) []byte {
	c.Struct(2)
	codec.Uint(&c, &g.Restore)
	codec.Uint(&c, &g.Client)
	return c.End()
}

// Set is the command that closes or opens a shard. With the zero Gate it only asks for the state.
type Set struct {
	Nonce      uint64
	Credential wire.CredentialID
	Gate       Gate
}

// Reply answers a [Set] with the gate that the disks of the shard hold after it.
type Reply struct {
	Nonce uint64
	Gate  Gate
}

// The encodings of the messages.
var (
	SetBody   = wire.Define[Set](wire.KindSetGate)
	ReplyBody = wire.Define[Reply](wire.KindGateReply)
)
