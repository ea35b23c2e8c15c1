package txn

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/anodekv/anode/internal/wire"
)

// ClientOf returns the ID of a client that has a credential and has drawn salt at random. A shard
// opens a session only for such an ID. So no user can take the ID of another user's client, even at
// a shard where that client has no session. Clients of the user "default" choose their IDs freely.
func ClientOf(credential wire.CredentialID, salt uint64) ClientID {
	if credential == 0 {
		return ClientID(salt)
	}
	b := binary.LittleEndian.AppendUint64([]byte("anode client"), uint64(credential))
	sum := sha256.Sum256(binary.LittleEndian.AppendUint64(b, salt))
	return ClientID(max(1, binary.LittleEndian.Uint64(sum[:])))
}
