package route

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Target is one replica of one shard.
type Target struct {
	Shard   wire.ShardID
	Replica wire.ReplicaID
}

func (t Target) String() string { return fmt.Sprintf("%v %v", t.Shard, t.Replica) }

// Outgoing is a message to be sent. Its body is the body of the [Request].
type Outgoing struct {
	To   Target
	Kind wire.Kind
	// Proof proves the sender's address to the replica. It belongs into the header's field Chosen.
	Proof wire.Op
	Body  []byte
	// View belongs into the header's field of that name, see [wire.LeaderSilent].
	View wire.View
}

// Cause says why a request has no answer yet, or why it failed. The zero Cause means that nothing
// is known to be wrong.
type Cause struct {
	Group wire.ShardID // the shard; the name is public through client.Obstacle
	// At most one of these is set: the reason of a refusal, the transaction's status at the shard,
	// or that no answer came in time.
	Reason txn.Reason
	Status txn.Status
	Silent bool
	Detail string
}

// Stranded returns the cause of a request that has met a lock at one shard, whose transaction waits
// for another shard that does not serve.
func Stranded(at, awaits wire.ShardID) Cause {
	detail := fmt.Sprintf("a transaction that waits for it has locked a key at shard %d", uint32(at))
	return Cause{Group: awaits, Reason: txn.ReasonStranded, Detail: detail}
}

// CauseOf returns the cause that a shard has named in a refusal.
func CauseOf(at wire.ShardID, why *txn.Refusal) Cause {
	if why.Reason == txn.ReasonStranded {
		return Stranded(at, wire.ShardID(why.Shard))
	}
	return Cause{Group: at, Reason: why.Reason, Detail: why.Detail}
}

func (c Cause) isLock() bool { return c.Reason == txn.ReasonLocked || c.Reason == txn.ReasonStranded }

func (c Cause) String() string {
	var what string
	switch {
	case c.Reason != 0:
		what = c.Reason.String()
	case c.Status != 0:
		what = c.Status.String()
	case c.Silent:
		what = "no answer"
	default:
		return c.Detail
	}
	if c.Detail != "" {
		what += ": " + c.Detail
	}
	return fmt.Sprintf("shard %d: %s", uint32(c.Group), what)
}
