package coordinator

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/gate"
)

// SetGate closes a shard to other clients for the restore with a number, or opens it. The number 0
// changes nothing. With [ResultValues], after has the gate on the disks of the shard. That is not
// the wanted one if another restore has superseded it. The call needs no session, because it is
// idempotent.
//
// From a call that closes a shard until one that opens a shard, all reads name the restore.
func SetGate(now wire.Time, c *Coordinator, token uint64, shard wire.ShardID, restore uint64, closed bool, after *gate.Gate) (wanted gate.Gate) {
	defer c.check()
	if !c.admit(token, c.limitFor(true).callers) {
		return wanted
	}
	wanted.Restore = restore
	if closed {
		wanted.Client = c.cfg.Client
	}
	if restore != 0 {
		c.restore = wanted.Pass()
	}
	rd := &read{token: token}
	req := c.addRequest(rd, wire.KindSetGate, shard)
	req.Held, req.gate = true, after
	req.Body = gate.SetBody.Append(req.Body, &gate.Set{Nonce: req.nonce, Credential: c.cfg.Credential, Gate: wanted})
	c.sendRead(now, rd, ResultValues)
	return wanted
}

func onGate(now wire.Time, c *Coordinator, from Target, body []byte) {
	var r gate.Reply
	if gate.ReplyBody.Decode(body, &r) != nil {
		c.ignore(IgnoredMalformed)
	} else if req := c.requestOf(wire.KindSetGate, r.Nonce, from); req != nil {
		*req.gate = r.Gate
		c.answered(now, req, from, ResultValues)
	}
}
