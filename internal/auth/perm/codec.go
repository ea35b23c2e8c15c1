package perm

import "github.com/anodekv/anode/internal/wire"

// Encoded is a [Record] as a part of a message. The format of messages has no embedded structs, and
// a prefix need not be text.
type Encoded struct {
	ID             wire.CredentialID
	Name           string
	Read, Write    [][]byte
	Admin          bool
	Version        uint64
	Revoked        bool
	PublicKey, PSK [32]byte
}

// Encoded returns the record for a message.
func (r *Record) Encoded() Encoded {
	return Encoded{r.ID, r.Name, convert[[]byte](r.Read), convert[[]byte](r.Write), r.Admin, r.Version, r.Revoked, r.PublicKey, r.PSK}
}

// Record returns the record, which shares no memory with e. It is not checked.
func (e *Encoded) Record() Record {
	return Record{e.ID, e.Name, Permissions{convert[string](e.Read), convert[string](e.Write), e.Admin}, e.Version, e.Revoked, e.PublicKey, e.PSK}
}

// convert returns nil for an empty list, so that equal records have the same bytes.
func convert[To, From string | []byte](list []From) (all []To) {
	for _, p := range list {
		all = append(all, To(p))
	}
	return all
}

// Append appends the bytes of the [Encoded] record.
func (r *Record) Append(dst []byte) []byte {
	e := r.Encoded()
	return wire.AppendValue(dst, &e)
}

// Decode decodes and checks the result of [Record.Append].
func Decode(b []byte) (Record, error) {
	var e Encoded
	if err := wire.DecodeValue(b, &e); err != nil {
		return Record{}, err
	}
	r := e.Record()
	return r, r.Check()
}

// MaxSetUser bounds the records of one [SetUser].
const MaxSetUser = 256

// SetUser is the command that stores user records at a shard. Each has no effect unless it
// supersedes the stored one. The reply is a TxnReply with the ID {0, Nonce}. Its status is
// "committed", or "full" if a record has found no room. The others are stored then, too.
type SetUser struct {
	Nonce uint64
	// Credential is the sender's, and must be an admin's. It is 0 in a leader's own command.
	Credential wire.CredentialID
	Records    []Encoded
}

// SetUserBody is the encoding of [SetUser].
var SetUserBody = wire.Define[SetUser](wire.KindSetUser)
