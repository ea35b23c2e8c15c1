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
	f := d.founding
	if f.number != 0 && !d.published {
		d.founded <- f.number
		d.published = true
	}
	if wait := d.askAt.Sub(now); wait > 0 {
		return wait
	}
	d.report(d)
	wait := comparedEvery
	if f.number == 0 {
		wait = foundingEvery
	}
	for i := range f.others {
		if f.others[i].nonce == 0 {
			continue // it has answered in this round
		}
		if d.differs(i) {
			wait = foundingEvery
		}
		if d.peers[i].missed++; f.number == 0 && d.peers[i].missed > manyMissed {
			f.silent(i)
		}
		if to := d.addr(d.nodes[i]); to.IsValid() {
			question := wire.Frame{
				Header: wire.Header{Kind: wire.KindFounding, Cluster: d.reply.Cluster, Op: wire.Op(f.others[i].nonce)},
				Body:   d.newsFor(d.peers[i].digest),
			}
			_ = d.out.Put(to, &question, d.keys.Replica) // what is lost is asked again
		}
	}
	d.askedAt, d.askAt = now, now.Add(wait)
	return wait
}

// askSoon asks the other nodes as soon as the pause after the last question allows it.
func (d *discovery) askSoon() {
	if at := d.askedAt.Add(foundingEvery); at.Before(d.askAt) {
		d.askAt = at
	}
}

// answerNode returns the answer to a question for the founding number, or the zero frame. Only the
// base ports of nodes get news, which can be larger than the question.
func (d *discovery) answerNode(from wire.Addr, question *wire.Frame) wire.Frame {
	i := slices.IndexFunc(d.nodes, func(other shard.Node) bool { return d.addr(other) == from })
	got := readNews(question)
	if i >= 0 && d.founding.number == 0 && got.Disk == 0 && d.nodes[i].Name == d.founder {
		if d.founding.askAgain(); !d.allBlank() {
			return wire.Frame{} // it asks again, and could not draw a number yet
		}
		d.oldFounder.asks(question.Op)
	}
	number, process := d.founding.asked()
	reply := wire.Frame{Header: wire.Header{Kind: wire.KindFoundingReply, Cluster: question.Cluster, View: wire.View(process), Op: question.Op, Chosen: wire.Op(number)}}
	if i < 0 {
		return reply
	}
	d.merge(&got)
	if got.Digest != 0 {
		reply.Body = d.newsFor(got.Digest)
	}
	if got.Disk != d.peers[i].disk || d.peers[i].missed > 1 {
		d.askSoon() // the node is back, perhaps with another data directory
	}
	return reply
}

// learn processes an answer. The founder asks again at once, because it needs two answers from each
// node.
func (d *discovery) learn(reply *wire.Frame) {
	f, theirs := d.founding, uint64(reply.Chosen)
	had := f.number
	who := f.answered(uint64(reply.Op), theirs, uint64(reply.View))
	if who < 0 {
		return
	}
	got, p := readNews(reply), &d.peers[who]
	p.missed = 0
	p.disk, p.digest, p.layout, p.answeredAt = got.Disk, got.Digest, got.Directory.Layout, time.Now()
	if d.nodes[who].Name == d.founder && d.oldFounder.run != reply.View {
		d.oldFounder = oldFounder{run: reply.View}
	}
	if had == 0 && f.number != 0 {
		d.beginDirectory(theirs == 0)
	}
	d.merge(&got)
	if d.foreign(who) {
		p.foreignAt = p.answeredAt
	}
	wait.Wake(d.facts.changed) // the replicas may have to know
	d.report(d)
	if f.founds && f.number == 0 && theirs == 0 || f.number != 0 && !d.published {
		d.askAt = time.Time{}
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
	n.saveDirectory() // before a promise has the number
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
	for i, other := range d.nodes {
		if d.peers[i].missed > someMissed && !d.peers[i].rejected.Lasts(time.Now()) {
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
