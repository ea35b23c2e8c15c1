package server

import (
	crand "crypto/rand"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/login"
	"github.com/anodekv/anode/internal/seal"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
)

// foundingPatience is how long a node waits for the start of the others before it reports a
// failure.
const foundingPatience = 3 * time.Second

// someMissed is how many answers of a running node may be missing because they were lost or late.
const someMissed = 3

// silentAfter is how long a node without a founding number waits for an answer that could change
// which number it takes. That choice is for good. manyMissed is the same in questions.
const (
	silentAfter = 10 * time.Second
	manyMissed  = int(silentAfter / foundingEvery)
)

// drawNumber returns a random number other than 0.
func drawNumber() uint64 {
	var b [8]byte
	_, _ = crand.Read(b[:]) // it never fails
	return max(1, binary.LittleEndian.Uint64(b[:]))
}

// Founding returns the founding number of the cluster, or 0 if the cluster has none yet.
func (n *Node) Founding() uint64 { return n.founding.Load() }

// ask asks other nodes for the founding number if it is time, and returns the time until the next
// question. It goes on when all have the same number: the questions and answers carry the
// directory, and show which nodes run.
func (d *discovery) ask(now time.Time) time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if pause := d.askAt.Sub(now); pause > 0 {
		return pause
	}
	d.follow()
	f := d.founding
	if now.Before(d.listenUntil) {
		d.report(d)
		d.askAt = now.Add(min(foundingEvery, d.listenUntil.Sub(now)))
		return d.askAt.Sub(now)
	}
	if f.founds = d.claim.Self.Founds; f.number == 0 {
		if f.conclude(); f.number != 0 { // there is no other node
			d.beginDirectory(true)
		}
	}
	d.report(d)
	d.claim.facts.rounds++
	d.claim.holder.silence.rounds++
	d.askHolder()
	d.keepName(now)
	d.askAt = now.Add(comparedEvery)
	if !wait.Closed(d.claim.taken) || d.claim.holder.nonce != 0 {
		d.askAt = now.Add(foundingEvery)
	}
	for i := range d.peers {
		if due := d.askPeer(i, now); due.Before(d.askAt) {
			d.askAt = due
		}
	}
	d.greet(now)
	return d.askAt.Sub(now)
}

// askPeer asks a node if it is time, and returns when to look at it again. One that has to learn
// something is asked at once, and one that is silent every [foundingEvery].
func (d *discovery) askPeer(i int, now time.Time) (due time.Time) {
	f, p := d.founding, &d.peers[i]
	if f.others[i].nonce == 0 {
		return now.Add(foundingEvery) // it has answered in this round
	}
	every := comparedEvery
	if f.number == 0 || p.missed > 0 || p.often || d.differs(i) {
		every = foundingEvery
	}
	digest := d.facts.currentDigest()
	if due = p.askedAt.Add(every); now.Before(due) && (p.told == digest || p.missed > 1 || !d.differs(i)) {
		return due
	}
	if p.missed++; f.number == 0 && p.missed > manyMissed {
		f.silent(i)
	}
	p.askedAt, p.told = now, digest
	d.question(p.at(), wire.Op(f.others[i].nonce), p.proof, d.newsFor(p))
	return now.Add(foundingEvery)
}

// hurry asks a node again at once.
func (d *discovery) hurry(p *peer) { p.askedAt, d.askAt = time.Time{}, time.Time{} }

// greet sends the node's own fact to where silent nodes may be now: to the addresses of the
// configuration, and to those that the names of their hosts have. A node that gets it asks in turn.
func (d *discovery) greet(now time.Time) {
	var places []shard.Node
	for i := range d.peers {
		if p := &d.peers[i]; p.missed > 1 || p.answeredAt.IsZero() {
			fact, _ := d.view.directory.Node(p.Name)
			places = append(places, shard.Node{Host: fact.Host, Port: fact.Port})
		}
	}
	if len(places) == 0 || now.Sub(d.greetedAt) < foundingEvery/2 {
		return
	}
	d.greetedAt, d.greeted = now, nil
	done := []wire.Addr{d.view.bases[d.claim.Self.Name]}
	for i := range d.peers {
		done = append(done, d.peers[i].at())
	}
	for _, place := range append(places, d.seeds...) {
		if to := d.resolved(place); !slices.Contains(done, to) {
			done, d.greeted = append(done, to), append(d.greeted, to)
			d.question(to, 0, 0, d.newsFor(nil))
		}
	}
}

// greetAgain repeats a greeting with the proof that it lacked, once in a round. Nobody asks a
// removed node in turn, so only this answer tells it of its removal. A node with an empty data
// directory takes no facts from there, because they could be of any founding.
func (d *discovery) greetAgain(to wire.Addr, proof wire.Op) {
	if i := slices.Index(d.greeted, to); i >= 0 && d.claim.Held && d.founding.number != 0 {
		d.greeted = slices.Delete(d.greeted, i, i+1)
		d.question(to, 0, proof, d.newsFor(nil))
	}
}

// question sends a question for the founding number. What is lost is asked again.
func (d *discovery) question(to wire.Addr, nonce, proof wire.Op, body []byte) {
	if to.IsValid() {
		f := wire.Frame{Header: wire.Header{Kind: wire.KindFounding, Cluster: d.cluster, Op: nonce, Chosen: proof}, Body: body}
		_ = d.out.Put(to, &f, d.keys.Replica)
	}
}

// answerNode returns the answer to a question for the founding number, or the zero frame. Only the
// base ports of nodes and proved addresses get news, which can be larger than the question.
func (d *discovery) answerNode(from wire.Addr, question *wire.Frame, got *directory.News) wire.Frame {
	d.meet(from, got)
	i := slices.IndexFunc(d.peers, func(p peer) bool { return p.at() == from && (got.Name == "" || got.Name == p.Name) })
	if i >= 0 && d.founding.number == 0 && got.Disk == 0 && d.peers[i].Name == d.founder {
		if d.founding.askAgain(); !d.allBlank() {
			return wire.Frame{} // it asks again, and could not draw a number yet
		}
		d.oldFounder.asks(question.Op)
	}
	number, process := d.founding.asked()
	reply := wire.Frame{Header: wire.Header{Kind: wire.KindFoundingReply, Cluster: question.Cluster, View: wire.View(process), Op: question.Op, Chosen: wire.Op(number)}}
	login.SetMode(&reply.Header, d.mode)
	if got.Disk == 0 && i < 0 {
		d.mergeCommand(got, "by", "replica key", "from", from.String())
	} else {
		d.merge(got)
	}
	now, added := time.Now().UnixNano(), 0
	if d.mode != wire.EncryptionOff { // the question may have come in clear
		added = seal.NodeOverhead
	}
	switch known := i >= 0 && d.peers[i].addr == from; {
	case len(question.Body) == 0:
	case !known && !d.proofs.Valid(from, now, question.Chosen):
		if body := wire.AppendValue(nil, &directory.News{Proof: d.proofs.For(from, now)}); len(body)+added <= len(question.Body) {
			reply.Body = body
		}
	case got.Disk == 0:
		reply.Body = d.newsForCommand()
	default:
		reply.Body = d.newsFor(&peer{digest: got.Digest, earlierDigest: got.EarlierDigest})
	}
	if i >= 0 && got.Disk != d.peers[i].disk && d.peers[i].missed == 0 { // it is back, with another data directory
		d.peers[i].askedAt = time.Now().Add(foundingEvery - comparedEvery)
		d.askAt = time.Time{}
	}
	return reply
}

// learn processes an answer. The founder asks again at once, because it needs two answers from each
// node.
func (d *discovery) learn(from wire.Addr, reply *wire.Frame, got *directory.News) {
	f, theirs, now := d.founding, uint64(reply.Chosen), time.Now()
	who := slices.IndexFunc(f.others, func(o counterpart) bool { return o.nonce == uint64(reply.Op) })
	switch {
	case reply.Op == 0 && got.Proof != 0:
		d.greetAgain(from, got.Proof)
		return
	case reply.Op == 0:
		d.merge(got)
		return
	case reply.Op == d.claim.holder.nonce:
		d.hearHolder(reply, got)
		return
	case who < 0:
		return
	case got.Proof != 0:
		if p := &d.peers[who]; p.proof != got.Proof {
			p.proof = got.Proof
			d.hurry(p)
		}
		return
	case got.Name != "" && got.Name != d.peers[who].Name: // another node has its address
		d.meet(from, got)
		d.merge(got)
		return
	}
	had, p := f.number, &d.peers[who]
	f.answered(uint64(reply.Op), theirs, uint64(reply.View))
	p.missed, p.answeredAt = 0, now
	p.disk, p.digest, p.earlierDigest, p.layout = got.Disk, got.Digest, got.EarlierDigest, got.Directory.Layout
	if p.Name == d.founder && d.oldFounder.run != reply.View {
		d.oldFounder = oldFounder{run: reply.View}
	}
	if had == 0 && f.number != 0 {
		d.beginDirectory(theirs == 0)
	}
	d.merge(got)
	if p.informs = theirs != 0 && theirs == f.number; d.foreign(who) {
		p.foreignAt = now
	}
	if !wait.Closed(d.claim.taken) {
		d.keepName(now)
	}
	if d.differs(who) {
		d.askAt = time.Time{}
	}
	wait.Wake(d.facts.changed) // the replicas may have to know
	d.report(d)
	for i := range d.peers {
		if had == 0 && (f.number != 0 || f.founds && theirs == 0 && d.peers[i].missed == 0) {
			d.hurry(&d.peers[i])
		}
	}
}

// allBlank reports whether all other nodes answer, and know no number.
func (d *discovery) allBlank() bool {
	for i := range d.peers {
		if d.peers[i].answeredAt.IsZero() || d.peers[i].missed > someMissed || d.founding.others[i].number != 0 {
			return false
		}
	}
	return true
}

// oldFounder counts the rounds in which a founder of an earlier version has been told that this
// node knows no number. Such a founder does not say who has taken part in the founding. But it
// needs two rounds in one run, and gets its answers only while no node knows a number.
type oldFounder struct {
	run    wire.View // of its process
	nonce  wire.Op   // of the last question
	rounds int
}

func (o *oldFounder) asks(nonce wire.Op) {
	if nonce != 0 && nonce != o.nonce {
		o.nonce = nonce
		o.rounds++
	}
}

// beginDirectory begins the directory when the founding number has become known. drawn says that
// this node has drawn it.
func (d *discovery) beginDirectory(drawn bool) {
	d.claim.facts = silence{since: time.Now()}
	d.facts.update(func(known *directory.Directory) bool {
		known.Founding = d.founding.number
		if drawn || d.oldFounder.rounds >= 2 {
			known.AddFounder(d.facts.disk)
		}
		for i := 0; drawn && i < len(d.peers); i++ {
			known.AddFounder(d.peers[i].disk)
		}
		return true
	})
}

// noteFounding stores the founding number if it is new to the node, and logs where it comes from.
func (n *Node) noteFounding() {
	if n.facts.recalled {
		return
	}
	var founder bool
	n.facts.read(func(known *directory.Directory, _ uint64) { founder = known.Founder(n.facts.disk) })
	about := []any{"founding", fmt.Sprintf("%016x", n.Founding()), "data_dir", n.dataPath()}
	d := n.discovery.Load()
	d.mu.Lock()
	unnumbered := n.facts.unnumbered || founder && d.unnumbered
	d.mu.Unlock()
	switch {
	case unnumbered:
		n.cfg.Log.Info("the cluster goes on with the data directories of an earlier version, and now has a founding number", about...)
	case founder:
		n.cfg.Log.Info("a new cluster was founded, because the data directories of all nodes were empty", about...)
	default:
		n.cfg.Log.Info("the data directory is empty, and the node joins the cluster that other nodes remember", about...)
	}
}

// dataPath returns the absolute path of the data directory, or nothing if there is none.
func (n *Node) dataPath() string {
	if path, err := filepath.Abs(n.cfg.DataDir); err == nil && n.cfg.DataDir != "" {
		return path
	}
	return n.cfg.DataDir
}

// unfounded is the problem of a node that waits for the others before it starts its replicas for
// the first time.
var unfounded = admin.Problem{Cause: admin.CauseFounding, Severity: admin.Passing, Resolved: "the cluster is founded"}

// reportFounding reports the nodes that the founding waits for, and those with another founding
// number.
func (n *Node) reportFounding(d *discovery) {
	if d.founding.number != 0 {
		n.reportForeign(d)
		return // the problem unfounded ends when the replicas have started
	}
	var silent []string
	for _, other := range d.peers {
		if other.missed > someMissed && !other.rejected.Lasts(time.Now()) {
			silent = append(silent, other.Name)
		}
	}
	p := unfounded
	p.Text = "a new cluster begins when all of its nodes run"
	if slices.ContainsFunc(d.founding.others, func(o counterpart) bool { return o.number != 0 }) {
		p.Text = fmt.Sprintf("the data directory is empty, and too few nodes have said which founding of the cluster is the right one: "+
			"the node waits %v for the others", silentAfter)
	}
	if rivals := d.rivals(); rivals != "" {
		p.Text = "the data directory is empty, and those of the other nodes belong to different foundings of the cluster (" + rivals +
			"): stop the nodes whose directories are left over from an earlier cluster, and empty these"
	}
	if len(silent) > 0 {
		p.Text += "; no answer from " + strings.Join(silent, ", ") + ": start the missing nodes; if they run, compare cluster, nodes and key-file in the " +
			"configuration files, and look at the network between the nodes"
	}
	if time.Since(n.startedAt) > foundingPatience {
		p.Severity = admin.Failure
	}
	n.Report(p)
}
