package perm

import "github.com/anodekv/anode/internal/wire"

// Shared has the records that a node knows. Its replicas add theirs, and its leaders log those that
// their shards lack. The table only moves forward.
type Shared interface {
	Table() Table
	Union(Table)
}

// Event is what a leader reports for the audit log: a denial, or a change of a user.
type Event struct {
	// User and ID are those of the sender. From is invalid if a follower has passed the request on.
	User    string
	ID      wire.CredentialID
	From    wire.Addr
	Request wire.Kind
	// Key is the key that was denied, or nil. It is valid only during the call.
	Key []byte
	// Changed is the record that was stored. It is nil for a denial.
	Changed *Record
}
