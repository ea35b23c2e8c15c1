package participant

import (
	"fmt"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Permissions. Each command names the credential of its client. Whoever takes a command from a
// client compares that with the ticket of the request. The log believes it.
//
// The permissions of a transaction are checked once, when it is executed or voted on. A denial is a
// vote of no. A revocation changes no vote of yes, so a revoked credential may still end its
// transactions and ask for their outcomes.

// Users returns the user records of the shard.
func (r *Reader) Users() perm.Table { return r.users }

// CredentialOf returns the credential that a command names. It is 0 for the user "default", and for
// the commands that only leaders propose.
func CredentialOf(c Command) wire.CredentialID {
	switch c := c.(type) {
	case *Submit:
		return c.Message.Credential
	case *Prepare:
		return c.Message.Credential
	case *Commit:
		return c.Message.Credential
	case *Abort:
		return c.Message.Credential
	case *Resolve:
		return c.Message.Credential
	case *OpenSession:
		return c.Message.Credential
	case *EndSession:
		return c.Message.Credential
	case *setUser:
		return c.message.Credential
	case *setGate:
		return c.message.Credential
	}
	return 0
}

// foreign reports whether the session of a client belongs to another credential. For a command of
// this credential the session is then not open, and has no records.
func (r *Reader) foreign(client txn.ClientID, credential wire.CredentialID) bool {
	if r.users.Len() == 0 && credential == 0 {
		return false // all sessions are those of "default"
	}
	s := r.sessions[client]
	return s != nil && s.credential != credential
}

// Denies reports whether the present permissions forbid a transaction. It then need not wait for
// locks. This is no answer: only the log knows the permissions at the transaction's place.
func (r *Reader) Denies(t Transaction) bool {
	_, why := r.denial(t)
	return why != ""
}

// denial returns the first key of a transaction that its user may not use, and the text for the
// caller. The text is empty if the transaction is allowed.
func (r *Reader) denial(t Transaction) (key []byte, why string) {
	user, work := r.users.Get(CredentialOf(t)), t.Work()
	if user.IsAdmin() {
		return nil, ""
	}
	for i := range work.Writes {
		if key := work.Writes[i].Key; !user.MayWrite(key) {
			return key, user.Denial("write %.64q", key)
		}
	}
	for i := range work.Reads {
		if key := work.Reads[i].Key; !user.MayRead(key) {
			return key, user.Denial("read %.64q", key)
		}
	}
	for i := range work.Ranges {
		if x := &work.Ranges[i]; !user.MayReadRange(x.Start, x.End) {
			return x.Start, user.RangeDenial(x.Start, x.End)
		}
	}
	if !user.Valid() {
		return nil, user.Denial("begin a transaction")
	}
	return nil, ""
}

// Refuses returns why a leader must not log a command of a client, or nil. The leader asks only if
// the result is not [Reader.Known]. A refusal is no vote, and the permissions may have changed in
// entries that are not applied. So a transaction is refused only for a revocation, which is final.
func (r *Reader) Refuses(c Command) *txn.Refusal {
	credential := CredentialOf(c)
	user, why := r.users.Get(credential), ""
	if user == nil {
		return &txn.Refusal{Reason: txn.ReasonNotReady, Detail: fmt.Sprintf("the shard has no record of credential %v yet", credential)}
	}
	switch c := c.(type) {
	case *setUser:
		why = c.denial(r)
	case *setGate:
		why = c.denial(r)
	case *OpenSession:
		why = c.revocation(r)
	case Transaction:
		if user.Revoked {
			_, why = r.denial(c)
		}
	}
	if why == "" {
		return nil
	}
	return &txn.Refusal{Reason: txn.ReasonDenied, Detail: why}
}
