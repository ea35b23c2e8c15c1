package replica

import (
	"bytes"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// The fast path with [Sync]. A client commits on the replies to its proposal, so a power loss must
// not take what they promise. The engine replies at once, and the replica delays the reply until a
// restart would find all that the journal had by then. To the protocol that is only a late message.

// maxUnsynced bounds the delayed replies while a disk hangs. The log answers the other proposals.
const maxUnsynced = 4096

// unsyncedReplies are the replies that wait for the disk, the oldest first.
type unsyncedReplies struct{ list []unsyncedReply }

type unsyncedReply struct {
	Reply
	end uint64 // of the journal when the reply was made
}

// delay keeps a reply that must not leave before the disk has the journal, and reports whether it
// did. The answer to a retransmitted proposal waits, too, although it adds nothing to the journal.
func (u *unsyncedReplies) delay(cfg *Config, reply Reply) bool {
	if cfg.Durability != Sync || reply.Kind != wire.KindNoted && reply.Kind != wire.KindEarly {
		return false
	}
	end, saved := cfg.Journal.Positions()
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
	_, saved := r.cfg.Journal.Positions()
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
