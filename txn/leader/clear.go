package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// needsLogin is what the errors of programs say that cannot log in.
const needsLogin = "the cluster has `encryption: required`, and this program sends in clear: build it with the current SDK"

// RefuseClear answers a request without a login at a node that requires one. The refusal is not
// final: an earlier copy of the request may have committed, and the client may still log in. A
// client that cannot do so times out with an error that names the cause.
func (l *Leader) RefuseClear(from wire.Addr, kind wire.Kind, body []byte) {
	why := txn.Refusal{Kind: kind, Reason: txn.ReasonNotReady, Detail: needsLogin}
	if l.role == following {
		why.Reason = txn.ReasonNotLeader
	}
	if participant.IsCommand(kind) {
		r := l.pool.getRequest(kind, body)
		r.command, _ = l.decoder.DecodeHashed(r.bytes, participant.HashCommand(r.bytes))
		why.ID = r.id()
		l.release(r)
	} else {
		var read struct{ Nonce uint64 } // all other requests begin with it
		if wire.DecodeValue(body, &read) != nil {
			return
		}
		why.Nonce = read.Nonce
	}
	l.replyRefusal(wire.Caller{Addr: from}, why)
}
