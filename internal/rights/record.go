package rights

import "github.com/anodekv/anode/paxos/wire"

// DefaultUser is the name of the holder of the key file's client key. It has no record.
const DefaultUser = "default"

// Record is what a cluster stores about one credential. A user has several while one is rotated.
type Record struct {
	ID   wire.CredentialID
	Name string
	Rights
	// Version grows with each change of the rights.
	Version uint64
	// Revoked is final.
	Revoked bool
	// PublicKey proves the client in a login, and PSK the cluster. PSK is a secret.
	PublicKey, PSK [32]byte
}
