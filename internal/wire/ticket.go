package wire

import "fmt"

// CredentialID identifies a credential. It is no secret. 0 is the client key of the key file, the
// credential of the user "default".
type CredentialID uint64

func (id CredentialID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// Ticket names the keys of one login. It is no secret, and every node derives the keys from it.
// Random is never 0 in a login's ticket, so the zero Ticket means that a frame travels in
// plaintext.
type Ticket struct {
	Credential CredentialID
	Random     uint64
}

// Plaintext reports whether the ticket belongs to a frame without a login.
func (t Ticket) Plaintext() bool { return t == Ticket{} }

// Caller is the sender of a request. Its reply goes to the address, under the keys of the ticket.
type Caller struct {
	Addr   Addr
	Ticket Ticket
}

// Encryption says what a node encrypts, and whom it serves. In every mode it accepts both forms of
// frames from nodes, and answers a client in the form of the request.
type Encryption uint8

const (
	// EncryptionOff sends to nodes in plaintext, and serves the user "default" in plaintext.
	EncryptionOff Encryption = iota
	// EncryptionOn encrypts for nodes, and serves logins, and "default" in plaintext.
	EncryptionOn
	// EncryptionRequired encrypts for nodes, and serves only logins.
	EncryptionRequired
)

func (e Encryption) String() string {
	if names := [...]string{"off", "on", "required"}; int(e) < len(names) {
		return names[e]
	}
	return fmt.Sprintf("Encryption(%d)", uint8(e))
}
