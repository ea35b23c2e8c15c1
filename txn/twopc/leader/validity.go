package leader

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/internal/txn/watches"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// validity refuses commands that the shard cannot take whatever its load: for their feature level,
// their stamps or their participants.
type validity struct {
	cfg   *Config
	state *participant.Reader
}

// check returns why the shard cannot take a request, or nil.
//
// A shard that has lost all its data begins at the first feature level again. A client from before
// still uses the former level, which is not its mistake.
func (v validity) check(wall txn.Timestamp, from sender, r *request) *txn.Refusal {
	bad := v.checkRequest(wall, from, r.command)
	if bad == nil {
		bad = v.checkLarge(r)
	}
	if bad != nil && v.state.Level() < feature.Newest && v.predatesLoss(r.command) {
		return &txn.Refusal{Reason: txn.ReasonDataLoss, Detail: "the transaction is of a session from before the loss"}
	}
	return bad
}

// predatesLoss reports whether a command is a transaction in a session of an earlier generation.
func (v validity) predatesLoss(command participant.Command) bool {
	generation := v.state.Generation()
	switch c := command.(type) {
	case *participant.Submit:
		return c.Message.Session < generation.Base()
	case *participant.Prepare:
		return slices.ContainsFunc(c.Message.Members, func(m twopc.Member) bool {
			return m.Group == v.state.Group() && m.Generation < generation
		})
	}
	return false
}

// checkRequest checks what only the leader can check. The log accepts these commands.
func (v validity) checkRequest(wall txn.Timestamp, from sender, command participant.Command) *txn.Refusal {
	if t, ok := command.(participant.Transaction); ok {
		if needed := t.Work().MissingLevel(v.state.Level()); needed != 0 {
			return participant.Malformed("the shard does not evaluate this operation before feature level %d", needed)
		}
	}
	if t, ok := command.(participant.Transaction); ok && v.state.Level() < feature.Expiry && t.Work().HasExpiry() {
		return participant.Malformed("no key expires before feature level %d", feature.Expiry)
	}
	if v.state.TooOldFor(command) {
		return participant.Malformed("reserved keys, users, moves of slots or restores need a higher feature level than the shard's, %d", v.state.Level())
	}
	switch c := command.(type) {
	case *participant.Submit:
		m := &c.Message
		return v.checkTransaction(wall, &m.Work, m.Parts, m.Stamped, m.After)
	case *participant.Prepare:
		m := &c.Message
		return cmp.Or(v.checkTransaction(wall, &m.Work, m.Parts, m.Stamped, m.After), v.checkGroups(m.Members))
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
	switch {
	case len(parts) == 0:
	case v.state.Level() < feature.Parts:
		return participant.Malformed("the shard takes no merged transactions before feature level %d", feature.Parts)
	case !parts.Fit(len(work.Writes)):
		return participant.Malformed("a merged transaction needs one part number for each write, in ascending order")
	}
	if stamped {
		return watches.CheckStamp(v.state, wall, after)
	}
	return nil
}

// checkGroups requires that all participants exist, or are removed. Otherwise the transaction could
// not be settled if its client dies.
func (v validity) checkGroups(members []twopc.Member) *txn.Refusal {
	for i := range members {
		switch g := members[i].Group; {
		case v.cfg.Replicas(g) > 0:
		case v.cfg.Directory == nil:
			return participant.Malformed("%v takes part, but this cluster has no such shard", g)
		case !v.cfg.Directory().Slots.Removed(g): // it may be new
			return &txn.Refusal{Reason: txn.ReasonWaited, Detail: fmt.Sprintf("%v takes part, but this node knows of no such shard", g)}
		}
	}
	return nil
}

// checkLarge refuses a large transaction below the feature level, because members of an older
// version would skip it. Otherwise it notes what the transaction needs.
func (v validity) checkLarge(r *request) *txn.Refusal {
	switch err := participant.CheckBasic(r.command, len(r.bytes)); {
	case err == nil:
	case v.state.Level() < feature.Large:
		return participant.RefusalOf(fmt.Errorf("%w before feature level %d", err, feature.Large))
	case r.work() != nil:
		var size txn.Size
		size.Add(r.work())
		r.silence, r.room = silenceOf(size), largeCopies*len(r.bytes)+largeEntryBytes*size.Entries
	}
	return nil
}
