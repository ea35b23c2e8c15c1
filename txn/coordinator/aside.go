package coordinator

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Some transactions have to wait for a shard that is down: a Submit, a commit that the shard has
// yet to apply, and one that cannot be withdrawn. Each holds the low-water mark back, and the
// client soon reaches its limits at all other shards. So it is set aside: it goes on, but the mark
// passes it. No participant may forget it because of that:
//
//   - One that has answered from its disks learns from each later request that the mark says
//     nothing about it. It keeps a commit until the other participants have it, as for a client
//     that has died. It keeps an abort until the client has finished.
//   - Any other one is blocked: it gets no new transaction, and so does not learn of the mark.

// asideAt has the unfinished transactions of one shard that are set aside.
type asideAt struct {
	all     []*participant // in the order of sequence numbers
	blocked int            // those of them without keeps
}

// last returns the highest sequence number, or 0.
func (a *asideAt) last() uint64 {
	if len(a.all) == 0 {
		return 0
	}
	return a.all[len(a.all)-1].transaction.seq
}

// setAside lets the mark pass the transactions that have taken some time, unless that would block a
// shard that is needed. It then returns the participant at that shard.
func (c *Coordinator) setAside(now wire.Time, after wire.Duration, needed func(wire.ShardID) bool) *participant {
	blocks := func(p participant) bool { return !p.keeps && needed(p.shard.id) }
	for c.launched.stuck(now, after) {
		first := c.launched.first()
		if i := slices.IndexFunc(first.participants, blocks); i >= 0 {
			if first.participants[i].unasked(now) {
				for _, stuck := range c.launched.all() {
					stuck.resolveAll(now, c)
				}
			}
			first.participants[i].stopDeferring(now, c)
			return &first.participants[i]
		}
		c.launched.pop().resolveAll(now, c)
		first.aside, first.passed = true, true
		c.aside++
		if first.withdrawal.offered && first.stage == stageVoting {
			c.votingAside = append(c.votingAside, first)
		}
		for i := range first.participants {
			p := &first.participants[i]
			p.shard.records--
			if p.shard.aside.all = append(p.shard.aside.all, p); !p.keeps {
				p.shard.aside.blocked++
			}
		}
		c.aside += c.launched.raiseMark(&c.pool)
	}
	return nil
}

func (t *transaction) needs(shard wire.ShardID) bool { return t.participant(shard) != nil }

// blocker returns the latest participant that keeps new transactions from the shard, or nil.
func (a *asideAt) blocker() *participant {
	if a.blocked > 0 {
		for _, p := range slices.Backward(a.all) {
			if !p.keeps {
				return p
			}
		}
	}
	return nil
}

// stopDeferring asks a participant whose Prepare waits for others, because the mark passes none
// that has not answered. The last one must refuse, or its hot key would be locked for an outage.
func (p *participant) stopDeferring(now wire.Time, c *Coordinator) {
	switch {
	case p.deferred == nil:
	case p == p.transaction.last:
		p.transaction.resolveAll(now, c)
	default:
		c.ask(now, p, p.deferred)
	}
}

// blockedBy returns why a participant of t takes no new transaction, and false if all do.
func (t *transaction) blockedBy() (Cause, bool) {
	for i := range t.participants {
		if shard := t.participants[i].shard; shard.aside.blocked > 0 {
			return Cause{Group: shard.id, Detail: "it has earlier transactions of this client that wait for a shard that does not serve"}, true
		}
	}
	return Cause{}, false
}

// noteFinal takes a final answer. If it is about several shards, it has come from the disks.
func (p *participant) noteFinal() {
	if p.keeps || len(p.transaction.participants) == 1 {
		return
	}
	if p.keeps = true; p.transaction.aside {
		p.shard.aside.blocked--
	}
}

// remove forgets a transaction that is finished.
func (a *asideAt) remove(p *participant) {
	if a.all = slices.DeleteFunc(a.all, func(o *participant) bool { return o == p }); !p.keeps {
		a.blocked--
	}
}
