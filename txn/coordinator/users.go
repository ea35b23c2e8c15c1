package coordinator

import (
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Users reads a page of a shard's user records into reply. The result is [ResultValues]. The
// coordinator sets the nonce.
func (c *Coordinator) Users(now wire.Time, token uint64, shard wire.ShardID, page perm.UsersRequest, reply *perm.UsersReply) {
	defer c.check()
	if !c.admit(token, c.limitFor(true).callers) {
		return
	}
	rd := &read{token: token}
	req := c.addRequest(rd, wire.KindUsers, shard)
	page.Nonce, req.users = req.nonce, reply
	req.Body = perm.UsersRequestBody.Append(req.Body, &page)
	c.sendRead(now, rd, ResultValues)
}

func (c *Coordinator) onUsers(now wire.Time, from Target, body []byte) {
	var r perm.UsersReply
	if perm.UsersReplyBody.Decode(body, &r) != nil {
		c.ignore(IgnoredMalformed)
	} else if req := c.requestOf(wire.KindUsers, r.Nonce, from); req != nil {
		*req.users = r
		c.answered(now, req, from, ResultValues)
	}
}

// SetUsers stores user records at a shard, at most a [perm.Page]. After [ResultCommitted] they
// are on its disks. After [ResultOverloaded] some have found no room. It needs no session, because
// it is idempotent. Even after [ResultCancelled] the records may be stored.
func (c *Coordinator) SetUsers(now wire.Time, token uint64, shard wire.ShardID, records []perm.Encoded) {
	defer c.check()
	if !c.admit(token, c.limitFor(true).callers) {
		return
	}
	rd := &read{token: token}
	req := c.addRequest(rd, wire.KindSetUser, shard)
	req.Held = true
	req.Body = perm.SetUserBody.Append(req.Body, &perm.SetUser{Nonce: req.nonce, Credential: c.cfg.Credential, Records: records})
	c.sendRead(now, rd, ResultCommitted)
}

func (c *Coordinator) onUsersSet(now wire.Time, from Target, r *txn.TxnReply) {
	switch req := c.requestOf(wire.KindSetUser, r.ID.Seq, from); {
	case req == nil:
	case r.Status == txn.StatusCommitted:
		c.answered(now, req, from, ResultCommitted)
	case r.Status == txn.StatusFull:
		req.Cause = Cause{Group: from.Shard, Detail: "the shard has no room for more credentials: revoke some"}
		c.answered(now, req, from, ResultOverloaded)
	default:
		c.ignore(IgnoredMalformed)
	}
}
