package seal

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"

	"github.com/anodekv/anode/internal/wire"
)

// Expand returns bytes for one purpose from the secret of a credential.
func Expand(credential [wire.KeySize]byte, purpose string, size int) []byte {
	return must(hkdf.Key(sha256.New, credential[:], nil, "anode credential: "+purpose, size))
}

// Identity returns the ID of a credential, which is never 0, and its pre-shared key.
func Identity(credential [wire.KeySize]byte) (id wire.CredentialID, psk [32]byte) {
	return wire.CredentialID(max(1, binary.BigEndian.Uint64(Expand(credential, "id", 8)))), [32]byte(Expand(credential, "pre-shared key", 32))
}

// TunnelKey returns the key for the handshake of a tunnel, which comes before the login.
func TunnelKey(psk [32]byte) wire.Key { return (*secret)(&psk).key("tunnels") }
