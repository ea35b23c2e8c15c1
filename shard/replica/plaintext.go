package replica

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// servesPlaintext counts a request in plaintext from a proved address, and reports whether to serve
// it.
func (r *Replica) servesPlaintext(from wire.Addr, f *wire.Frame) bool {
	if !r.cfg.LoginsOnly {
		r.counters.ClearServed++
		return true
	}
	r.counters.ClearRefused++
	if f.Kind != wire.KindPropose && f.Kind != wire.KindConfirm { // the leader gets a request, too
		unwrapRead(f)
		r.engine.RefusePlaintext(from, *f)
	}
	return false
}

// answerUnreadable tells a client that its request could not be decrypted, so that it logs in
// again. The answer is smaller than the request, and alone in its datagram.
func (r *Replica) answerUnreadable(from wire.Addr, datagram []byte) {
	if answer, ok := seal.Unreadable(datagram); ok {
		r.counters.Unreadable++
		r.counters.FramesOut++
		r.queued(r.router.own.Put(from, &answer, wire.Key{}))
	}
}
