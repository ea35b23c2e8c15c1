package gossip

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
)

const (
	// HolderPatience is how long a node waits for the holder of its name at another address, and an
	// empty data directory for the entries of other nodes.
	HolderPatience = wire.Second
	// startingTime is for how long [metadata.Claim.Starting] holds. The others may start later.
	startingTime = 10 * wire.Second
)

// Refusal says why a process cannot have its name.
type Refusal struct {
	Verdict metadata.Verdict
	// Self is the process, Holder the entry about its name, and Near a node whose ports are too
	// near.
	Self, Holder, Near metadata.Node
}

// claim is how the node takes its name, and keeps it.
type claim struct {
	metadata.Claim
	// entries is the wait for the metadata of other nodes, since the bootstrap number became known.
	entries silence
	// holder is the process that the metadata has under the name, while it is asked.
	holder holder
	// taken: the process has got the name. refused: it has to stop.
	taken, refused bool
}

type holder struct {
	entry        metadata.Node
	addr         wire.Addr
	nonce, proof wire.Op
	silence      silence
	answers      bool
}

// silence is a wait for an answer. Time alone does not end it: a process that has stalled has not
// read what has come meanwhile.
type silence struct {
	since  wire.Time
	rounds int // of questions
}

// over reports whether no answer is to be expected any more.
func (s silence) over(now wire.Time) bool {
	return now.Sub(s.since) >= HolderPatience && s.rounds >= int(HolderPatience/AskSoon/2)
}

// state says what is known of the process that an entry names.
func (h *holder) state(entry metadata.Node, now wire.Time) metadata.Holder {
	switch {
	case h.nonce == 0 || h.entry != entry:
	case h.answers:
		return metadata.HolderAnswers
	case h.silence.over(now):
		return metadata.HolderSilent
	}
	return metadata.HolderUnknown
}

// informed reports whether the node knows enough to take its name. An empty data directory waits
// for the entries of half of the other nodes.
func (c *Core) informed() bool {
	if c.bootstrap.number == 0 {
		return false
	}
	heard := 0
	for i := range c.peers {
		if c.peers[i].Informs {
			heard++
		}
	}
	return c.known.BootstrapNode(c.claim.Self.Disk) || c.claim.Held || 2*heard >= len(c.peers) || c.claim.entries.over(c.now)
}

// keepName takes the node's name, and checks that it still has it.
func (c *Core) keepName() {
	own := &c.claim
	if own.refused || !c.informed() {
		return
	}
	own.Starting = !own.taken || c.now.Sub(c.startedAt) < startingTime
	entry, _ := c.known.Node(c.Name())
	verdict, news := c.known.Take(own.Claim, own.holder.state(entry, c.now))
	if news {
		c.changed()
	}
	switch verdict {
	case metadata.NameHeld:
		if !own.taken {
			c.file.Name, c.ready.Save, c.ready.Named = c.Name(), true, true
		}
		own.taken, own.Held, own.holder = true, true, holder{}
	case metadata.AskHolder:
		if own.holder.nonce == 0 || own.holder.entry != entry {
			own.holder = holder{entry: entry, addr: entry.Addr(), nonce: wire.Op(c.cfg.Draw()), silence: silence{since: c.now}}
			if !entry.IP.IsValid() {
				own.holder.addr = c.resolved(entry.Node())
			}
			c.askHolder()
		}
	default:
		near, _ := c.known.Overlap(own.Self)
		own.refused, c.ready.Refusal = true, &Refusal{verdict, own.Self, entry, near}
	}
}

// askHolder sends a question to the holder of the name, if it is being asked.
func (c *Core) askHolder() {
	if h := &c.claim.holder; h.nonce != 0 {
		c.question(h.addr, h.nonce, h.proof, c.newsFor(nil))
	}
}

// hearHolder processes an answer from the address of the holder.
func (c *Core) hearHolder(reply *Message) {
	h, got := &c.claim.holder, reply.News
	if got.Proof != 0 {
		h.proof = got.Proof
		c.askHolder()
		return
	}
	h.answers = uint64(reply.Chosen) == c.bootstrap.number && got.Name == c.claim.Self.Name
}
