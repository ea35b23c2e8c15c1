package gossip

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// drawsNone is the view in the question of a node that will draw no bootstrap number.
const drawsNone wire.View = 1

// ask asks other nodes for the bootstrap number. It goes on when all have the same number: the
// questions and answers carry the metadata, and show which nodes run.
func (c *Core) ask() {
	c.follow()
	c.ready.Report = true
	if c.now < c.listenUntil {
		c.askAt = min(c.now.Add(AskSoon), c.listenUntil)
		return
	}
	f := c.bootstrap
	f.bootstraps = c.claim.Self.Bootstraps && !f.founded
	if f.number == 0 {
		if f.conclude(); f.number != 0 { // there is no other node
			c.beginMetadata(true)
		}
	}
	c.claim.entries.rounds++
	c.claim.holder.silence.rounds++
	c.askHolder()
	c.keepName()
	c.askAt = c.now.Add(AskEvery)
	if !c.claim.taken || c.claim.holder.nonce != 0 {
		c.askAt = c.now.Add(AskSoon)
	}
	for i := range c.peers {
		c.askAt = min(c.askAt, c.askPeer(i))
	}
	c.greet()
}

// askPeer asks a node if it is time, and returns when to look at it again. One that has to learn
// something is asked at once, and one that is silent every [AskSoon].
func (c *Core) askPeer(i int) (due wire.Time) {
	f, p := c.bootstrap, &c.peers[i]
	if f.others[i].nonce == 0 {
		return c.now.Add(AskSoon) // it has answered in this round
	}
	every := AskEvery
	if f.number == 0 || p.Missed > 0 || p.often || c.differs(i) {
		every = AskSoon
	}
	if due = p.askedAt.Add(every); c.now < due && (p.told == c.digest || p.Missed > 1 || !c.differs(i)) {
		return due
	}
	if p.Missed++; f.number == 0 && p.Missed > manyMissed {
		f.silent(i)
	}
	p.askedAt, p.told = c.now, c.digest
	c.question(p.At(), wire.Op(f.others[i].nonce), p.proof, c.newsFor(p))
	return c.now.Add(AskSoon)
}

// hurry asks a node again at once.
func (c *Core) hurry(p *Peer) { p.askedAt, c.askAt = never, never }

// greet sends the node's own entry to where silent nodes may be now: to the addresses of the
// configuration, and to those that the names of their hosts have. A node that gets it asks in turn.
func (c *Core) greet() {
	var places []topology.Node
	for i := range c.peers {
		if p := &c.peers[i]; p.Missed > 1 || p.answeredAt == never {
			places = append(places, p.Node)
		}
	}
	if len(places) == 0 || c.now.Sub(c.greetedAt) < AskSoon/2 {
		return
	}
	c.greetedAt, c.greeted = c.now, nil
	done := []wire.Addr{c.view.Bases[c.claim.Self.Name]}
	for i := range c.peers {
		done = append(done, c.peers[i].At())
	}
	for _, place := range append(places, c.cfg.Seeds...) {
		if to := c.resolved(place); !slices.Contains(done, to) {
			done, c.greeted = append(done, to), append(c.greeted, to)
			c.question(to, 0, 0, c.newsFor(nil))
		}
	}
}

// greetAgain retransmits a greeting with the proof that it lacked, once in a round. Nobody asks a
// removed node in turn, so only this answer tells it of its removal. A node with an empty data
// directory takes no entries from there, because they could be of any bootstrap.
func (c *Core) greetAgain(to wire.Addr, proof wire.Op) {
	if i := slices.Index(c.greeted, to); i >= 0 && c.claim.Held && c.bootstrap.number != 0 {
		c.greeted = slices.Delete(c.greeted, i, i+1)
		c.question(to, 0, proof, c.newsFor(nil))
	}
}

// question sends a question for the bootstrap number. What is lost is asked again.
func (c *Core) question(to wire.Addr, nonce, proof wire.Op, news *metadata.News) {
	if !to.IsValid() {
		return
	}
	header := wire.Header{Kind: wire.KindBootstrap, Op: nonce, Chosen: proof}
	if !c.bootstrap.mayDraw() {
		header.View = drawsNone
	}
	c.ready.Send = append(c.ready.Send, Message{Addr: to, Header: header, News: news})
}

// answer answers a question. Only the base ports of nodes and proved addresses get news, which can
// be larger than the question.
func (c *Core) answer(wall int64, question *Message) {
	from, got := question.Addr, question.News
	c.meet(from, got)
	i := c.sender(question)
	number, process := c.bootstrap.asked(question.View != drawsNone && got.Metadata.Bootstrap == 0)
	reply := Message{Addr: from, Header: wire.Header{Kind: wire.KindBootstrapReply, View: wire.View(process), Op: question.Op, Chosen: wire.Op(number)}}
	news := c.merge(got)
	if news && got.Disk == 0 && i < 0 {
		c.ready.Commands = append(c.ready.Commands, from)
	}
	switch known := i >= 0 && c.peers[i].Addr == from; {
	case !known && !c.cfg.Proofs.Valid(from, wall, question.Chosen):
		proof := &metadata.News{Proof: c.cfg.Proofs.For(from, wall)}
		if len(wire.AppendValue(nil, proof))+c.cfg.Overhead <= question.Bytes { // it may have come in plaintext
			reply.News = proof
		}
	case got.Disk == 0: // a command
		reply.News = c.answerCommand(got)
	default:
		reply.News = c.newsFor(&Peer{digest: got.Digest})
	}
	c.ready.Send = append(c.ready.Send, reply)
	if i >= 0 && got.Disk != c.peers[i].disk && c.peers[i].Missed == 0 { // it is back, with another data directory
		c.peers[i].askedAt = c.now.Add(AskSoon - AskEvery)
		c.askAt = never
	}
}

// learn processes an answer. The bootstrap node asks again at once, because it needs two answers
// from each node.
func (c *Core) learn(reply *Message) {
	f, from, got, theirs := c.bootstrap, reply.Addr, reply.News, uint64(reply.Chosen)
	who := slices.IndexFunc(f.others, func(o counterpart) bool { return o.nonce == uint64(reply.Op) })
	switch {
	case reply.Op == 0 && got.Proof != 0:
		c.greetAgain(from, got.Proof)
		return
	case reply.Op == 0:
		c.merge(got)
		return
	case reply.Op == c.claim.holder.nonce:
		c.hearHolder(reply)
		return
	case who < 0:
		return
	case got.Proof != 0:
		if p := &c.peers[who]; p.proof != got.Proof {
			p.proof = got.Proof
			c.hurry(p)
		}
		return
	case got.Name != "" && got.Name != c.peers[who].Name: // another node has its address
		c.meet(from, got)
		c.merge(got)
		return
	}
	had, p := f.number, &c.peers[who]
	if p.disk != got.Disk || f.others[who].number != theirs {
		c.ready.Save = true // the view depends on both
	}
	f.answered(uint64(reply.Op), theirs, uint64(reply.View))
	p.Missed, p.answeredAt = 0, c.now
	p.disk, p.digest, p.layout = got.Disk, got.Digest, got.Metadata.Layout
	if had == 0 && f.number != 0 {
		c.beginMetadata(theirs == 0)
	}
	c.merge(got)
	if p.Informs = theirs != 0 && theirs == f.number; c.foreign(who) {
		p.ForeignAt = c.now
	}
	if !c.claim.taken {
		c.keepName()
	}
	if c.differs(who) {
		c.askAt = never
	}
	c.ready.Report = true
	for i := range c.peers {
		if had == 0 && (f.number != 0 || f.bootstraps && theirs == 0 && c.peers[i].Missed == 0) {
			c.hurry(&c.peers[i])
		}
	}
}
