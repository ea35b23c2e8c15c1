package perm

import (
	"iter"

	"github.com/anodekv/anode/internal/wire"
)

// ConfirmedFor is how long a leader relies on the permissions in its state after its followers have
// confirmed that it leads. That long after all shards have stored a record, no leader acts on an
// older one, even if it was deposed and does not know.
const ConfirmedFor = 250 * wire.Millisecond

// pageBytes bounds the records of one message. Larger messages would need TCP.
const pageBytes = 12 << 10

// UsersRequest asks a leader for the records of its shard. The read is linearizable. It needs an
// admin and a login, because records have secrets.
type UsersRequest struct {
	// Nonce identifies the request. The reply repeats it.
	Nonce uint64
	// After is the last ID of the page before, or 0.
	After wire.CredentialID
	// Digest is that of a table that the sender has. If the shard's is the same, no records come.
	Digest uint64
}

// UsersReply answers a [UsersRequest] with one page.
type UsersReply struct {
	Nonce uint64
	// Digest is that of the shard's whole table.
	Digest  uint64
	Records []Encoded // in ascending order of ID
	More    bool
}

// Message bodies.
var (
	UsersRequestBody = wire.Define[UsersRequest](wire.KindUsers)
	UsersReplyBody   = wire.Define[UsersReply](wire.KindUsersReply)
)

// Page returns the first records that fit a [UsersReply] or a [SetUser], and whether more follow.
func Page(records iter.Seq[*Record]) (page []Encoded, more bool) {
	size := 0
	for r := range records {
		if size += len(r.Append(nil)); size > pageBytes || len(page) == MaxSetUser {
			return page, true
		}
		page = append(page, r.Encoded())
	}
	return page, false
}
