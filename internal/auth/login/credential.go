// Package login turns a credential into a ticket and its keys. The exchange is
// Noise_KNpsk0_25519_AESGCM_SHA256 in two frames at the base port of any node: the pre-shared key
// proves the cluster, and the X25519 key the client.
//
// An attacker can drop, forge and replay frames. These rules answer that:
//
//   - A node that joins checks its mode against an answer to its nonce, under the replica key.
//     Otherwise a recorded Challenge could make it serve in plaintext.
//   - The user "default" gets its ticket under the master of the client key that it has shown.
//     Otherwise the old key would buy a ticket that outlives a change of keys.
//   - Unreadable, a bare header by which a node says that it has no key for a request, only starts
//     a login, at most once a second. Sessions go on. So a change of keys stops no program, and
//     forged headers start no storm of logins.
//   - A request is bound to the proof of its address, so nobody can replay it from elsewhere.
//   - Only an authentic reply says that a credential is revoked, or a forgery could end a program.
//
// The node cannot tell whether the client could read its reply. So a login in the audit log shows
// only the pre-shared key: it can also be a replay from the same address, or a thief of user
// records.
package login

import (
	"crypto/ecdh"
	"crypto/subtle"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// Credential is what the 16 secret bytes of a user, or the client key, expand to.
type Credential struct {
	// ID is never 0. Tickets of the client key have 0 in its place.
	ID wire.CredentialID
	// PublicKey and PSK are those of the credential's [perm.Record].
	PublicKey, PSK [32]byte
	private        [32]byte
}

// NewCredential expands a secret. It takes one multiplication on the curve.
func NewCredential(secret [wire.KeySize]byte) Credential {
	c := Credential{private: [32]byte(seal.Expand(secret, "x25519 key", 32))}
	c.ID, c.PSK = seal.Identity(secret)
	key, err := ecdh.X25519().NewPrivateKey(c.private[:])
	if err != nil {
		panic(err) // all 32 bytes are a key
	}
	c.PublicKey = [32]byte(key.PublicKey().Bytes())
	return c
}

// IDOf returns the ID of a secret's credential, much faster than [NewCredential].
func IDOf(secret [wire.KeySize]byte) wire.CredentialID {
	id, _ := seal.Identity(secret)
	return id
}

// Record returns the first record of the credential.
func (c *Credential) Record(name string, r perm.Permissions) perm.Record {
	return perm.Record{ID: c.ID, Name: name, Permissions: r, Version: 1, PublicKey: c.PublicKey, PSK: c.PSK}
}

// Matches reports whether a record is that of the credential, revoked or not. Its time does not
// depend on the keys.
func (c *Credential) Matches(r *perm.Record) bool {
	keys := subtle.ConstantTimeCompare(c.PublicKey[:], r.PublicKey[:]) & subtle.ConstantTimeCompare(c.PSK[:], r.PSK[:])
	return keys == 1 && c.ID == r.ID
}
