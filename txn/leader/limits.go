package leader

import (
	"cmp"
	"fmt"
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// Limits of one shard. They apply to new work only: sessions, transactions and reads. Commit, Abort
// and Resolve are always accepted, because they free what is limited.
const (
	// maxPrepared bounds the transactions that hold locks or are about to. maxPreparedBytes bounds
	// their memory.
	maxPrepared      = 1 << 14
	maxPreparedBytes = 256 << 20
	// maxSenders bounds the addresses that get the answer to one command. Usually there is one.
	// There are more if others finish a client's transaction.
	maxSenders = 8
)

// New work is bounded by these limits. Behind most of them there is a reserve for deletes.
const (
	// maxInFlight bounds the commands that are proposed or wait to be. The log's queue takes more.
	maxInFlight      = 1 << 13
	maxInFlightBytes = 32 << 20
	reservedInFlight = 1 << 12
	// maxWaiting bounds the requests that wait for another transaction, and maxConfirming the
	// reads that wait for a read-index round. maxWaitingBytes bounds the reads among both.
	maxConfirming   = 1 << 14
	maxWaiting      = 4096
	maxWaitingBytes = 32 << 20
	reservedWaiting = 1024
)

// limits are the limits that apply to one request.
type limits struct{ inFlight, inFlightBytes, records, waiting, waitingBytes int }

var (
	usualLimits = limits{maxInFlight, maxInFlightBytes, twopc.MaxRecords, maxWaiting, maxWaitingBytes}
	// deleteLimits include the reserves. Deletes are small, so that limits on their number suffice.
	deleteLimits = limits{maxInFlight + reservedInFlight, math.MaxInt, twopc.MaxRecords + twopc.ReservedRecords, maxWaiting + reservedWaiting, math.MaxInt}
)

// limitFor returns the limits for a command. They are higher for a command that only deletes: its
// client wants to make room, and must be able to when everything else is refused.
func limitFor(c participant.Command) *limits {
	if t, ok := c.(participant.Transaction); ok && t.DeletesOnly() {
		return &deleteLimits
	}
	return &usualLimits
}

// overloaded returns the limit that a new command of so many bytes exceeds. It returns "" if there
// is none.
func (l *Leader) overloaded(now wire.Time, from sender, c participant.Command, size int) string {
	switch c.(type) {
	case *participant.Commit, *participant.Abort, *participant.Resolve, *participant.EndSession:
		return "" // they free what is limited
	}
	t, isTransaction := c.(participant.Transaction)
	limit := limitFor(c)
	switch {
	case l.inFlight.len() >= limit.inFlight:
		return "too many commands in flight"
	case l.inFlight.bytes > limit.inFlightBytes-min(size, txn.BasicCommandBytes): // one large command may exceed it
		return fmt.Sprintf("commands of %d bytes are in flight, the limit is %d", l.inFlight.bytes, limit.inFlightBytes)
	case !isTransaction:
		return ""
	}
	if p, ok := c.(*participant.Prepare); ok {
		if why := cmp.Or(l.tooManyPrepared(size), l.recovery.Bars(now, from.Addr, p, l.contended.usedBy)); why != "" {
			return why
		}
	}
	// The mark counts as if it were applied. Otherwise the command that raises it could be refused.
	if l.state.RecordsAbove(c.ID().Client, t.LowWater()) >= limit.records {
		return "too many transactions of this client above its mark"
	}
	return ""
}

func (l *Leader) tooManyPrepared(size int) string {
	n, held := l.state.Locked()
	claims, claimed := l.order.Claimed()
	switch {
	case n+claims >= maxPrepared:
		return "too many prepared transactions"
	case held.Memory()+claimed.Memory()+size > maxPreparedBytes:
		return fmt.Sprintf("prepared transactions take more than %d bytes", maxPreparedBytes)
	}
	return ""
}
