package server

import (
	"github.com/anodekv/anode/internal/audit"
	"github.com/anodekv/anode/internal/rights"
	"github.com/anodekv/anode/shard"
)

func (n *Node) userTable() rights.Table { return n.users.Table() }

func (n *Node) mergeUsers(records []rights.Record) { n.users.Merge(records...) }

// auditEvent logs what the leader of a shard has reported.
func (n *Node) auditEvent(id shard.ID, e *rights.Event) {
	who := audit.Who{User: e.User, ID: e.ID}
	if e.From.IsValid() {
		who.Addr = e.From
	}
	if e.Changed != nil {
		n.audit.UserChanged(who, e.Changed, "shard", uint32(id))
	} else {
		n.audit.Denied(who, e.Request.String(), e.Key)
	}
}
