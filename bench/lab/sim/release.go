package sim

import (
	"math/rand"

	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// Nodes and clients of the last release that cannot withdraw a vote. Later levels change no
// transaction.

const (
	beforeWithdrawals = feature.Withdraw - 1
	// lastReleaseRuns is the share of the runs that begin at that level.
	lastReleaseRuns = 0.15
	lastReleaseRun  = "run that begins at the last feature level without withdrawals"
)

// drawLastRelease lets some runs begin at the level before withdrawals. Each group leaves it when
// all its replicas have restarted, so transactions meet shards of both levels.
func (p *Plan) drawLastRelease(seed int64) {
	if !p.OlderLevel && rand.New(rand.NewSource(seed^0x72656c65617365)).Float64() < lastReleaseRuns {
		p.OlderLevel, p.lastRelease = true, true
	}
}

// atLastRelease hides newer feature levels in an answer. A coordinator that gets only such answers
// sends what one of the last release does.
func atLastRelease(kind wire.Kind, body []byte) []byte {
	var vote txn.TxnReply
	var session txn.SessionReply
	switch {
	case kind == wire.KindTxnReply && txn.TxnReplyBody.Decode(body, &vote) == nil:
		vote.Level = min(vote.Level, beforeWithdrawals)
		return txn.TxnReplyBody.Append(nil, &vote)
	case kind == wire.KindSessionReply && txn.SessionReplyBody.Decode(body, &session) == nil:
		session.Level = min(session.Level, beforeWithdrawals)
		return txn.SessionReplyBody.Append(nil, &session)
	}
	return body
}
