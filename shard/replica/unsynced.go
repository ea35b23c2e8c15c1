package replica

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// The fast path with Config.AwaitSync. A client commits on the replies to its proposal, so a power
// loss must not take what they promise. The engine replies at once, and the replica holds the reply
// until a restart would find all that the journal had by then. To the protocol that is only a late
// message.

// SyncJournal is implemented by a journal that tells when any record is on disk, and not only an
// entry. With Config.AwaitSync and another journal, a replica answers no proposals.
type SyncJournal interface {
	// Positions returns the end of what was appended, and up to where a start after a power loss
	// would find it. The replica needs an iteration when that rises.
	Positions() (end, saved uint64)
}

// maxUnsynced bounds the held replies while a disk hangs. The log answers the other proposals.
const maxUnsynced = 4096

// unsyncedReplies are the replies that wait for the disk, the oldest first.
type unsyncedReplies struct{ list []unsyncedReply }

type unsyncedReply struct {
	Reply
	end uint64 // of the journal when the reply was made
}

// hold takes a reply that must not leave before the disk has the journal, and reports whether it
// did. Also the answer to a retransmitted proposal waits, although that adds nothing to the
// journal.
func (u *unsyncedReplies) hold(cfg *Config, reply Reply) bool {
	if !cfg.AwaitSync || reply.Kind != wire.KindNoted && reply.Kind != wire.KindEarly {
		return false
	}
	j, ok := cfg.Journal.(SyncJournal)
	if !ok {
		return true
	}
	end, saved := j.Positions()
	if end <= saved {
		return false
	}
	if len(u.list) < maxUnsynced {
		reply.Body = bytes.Clone(reply.Body)
		u.list = append(u.list, unsyncedReply{reply, end})
	}
	return true
}

// release sends the replies whose records are saved.
func (u *unsyncedReplies) release(r *Replica, t Instant) {
	if len(u.list) == 0 {
		return
	}
	_, saved := r.cfg.Journal.(SyncJournal).Positions()
	n := 0
	for n < len(u.list) && u.list[n].end <= saved {
		r.reply(t, u.list[n].Reply)
		n++
	}
	u.list = slices.Delete(u.list, 0, n)
}

// drop forgets all replies when the members change. They would leave with this replica's next
// number, and count for another one.
func (u *unsyncedReplies) drop() { u.list = nil }
