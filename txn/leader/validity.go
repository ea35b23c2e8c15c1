package leader

import (
	"cmp"
	"fmt"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/watches"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// validity refuses commands that the shard cannot take whatever its load: for their stamps or
// their participants.
type validity struct {
	cfg   *Config
	state *participant.Reader
}

// check returns why the shard cannot take a request, or nil.
func (v validity) check(wall txn.Timestamp, from sender, r *request) *txn.Refusal {
	bad := v.checkRequest(wall, from, r.command)
	if bad == nil {
		r.noteLarge()
	}
	return bad
}

// checkRequest checks what only the leader can check. The log accepts these commands.
func (v validity) checkRequest(wall txn.Timestamp, from sender, command participant.Command) *txn.Refusal {
	switch c := command.(type) {
	case *participant.Submit:
		m := &c.Message
		return v.checkTransaction(wall, &m.Work, m.Parts, m.Stamped, m.After)
	case *participant.Prepare:
		m := &c.Message
		return cmp.Or(v.checkTransaction(wall, &m.Work, m.Parts, m.Stamped, m.After), v.checkShards(m.Members))
	case *participant.Resolve:
		if c.Message.Freeze && !from.replica {
			return participant.Malformed("only a participant may freeze a transaction")
		}
		if c.Message.Bind && !from.replica {
			return participant.Malformed("only a participant may make a vote binding")
		}
	}
	return nil
}

// checkTransaction refuses parts and stamps that the log would ignore.
func (v validity) checkTransaction(wall txn.Timestamp, work *txn.Work, parts txn.Parts, stamped bool, after txn.Timestamp) *txn.Refusal {
	if len(parts) > 0 && !parts.Fit(len(work.Writes)) {
		return participant.Malformed("a merged transaction needs one part number for each write, in ascending order")
	}
	if stamped {
		return watches.CheckStamp(v.state, wall, after)
	}
	return nil
}

// checkShards requires that all participants exist, or are removed. Otherwise the transaction could
// not be settled if its client dies.
func (v validity) checkShards(members []twopc.Member) *txn.Refusal {
	for i := range members {
		switch g := members[i].Shard; {
		case v.cfg.Replicas(g) > 0:
		case v.cfg.Metadata == nil:
			return participant.Malformed("%v takes part, but this cluster has no such shard", g)
		case !v.cfg.Metadata().Slots.Removed(g): // it may be new
			return &txn.Refusal{Reason: txn.ReasonWaited, Detail: fmt.Sprintf("%v takes part, but this node knows of no such shard", g)}
		}
	}
	return nil
}

// noteLarge notes the time and the memory that a large transaction needs.
func (r *request) noteLarge() {
	if r.work() != nil && participant.CheckBasic(r.command, len(r.bytes)) != nil {
		var size txn.Size
		size.Add(r.work())
		r.silence, r.room = silenceOf(size), largeCopies*len(r.bytes)+largeEntryBytes*size.Entries
	}
}
