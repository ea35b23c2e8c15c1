package engine_test

import (
	"bytes"
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// hop is the time of one message, and diskWrite that of a write. A journal that nobody asks
	// writes every journalDelay.
	hop          = 250 * wire.Microsecond
	diskWrite    = wire.Millisecond
	journalDelay = 25 * wire.Millisecond
	// clientTimeout is when the client sends a request again, to the next member.
	clientTimeout = 50 * wire.Millisecond
)

type durability string

const (
	inMemory durability = "memory"
	async    durability = "async"
	synced   durability = "sync"
)

// cluster is one shard on nodes with one-letter names, in one goroutine and on a clock that the
// test moves. All nodes share the metadata. A client writes one key after the other.
type cluster struct {
	tb         testing.TB
	durability durability
	timing     paxos.Timing
	now        wire.Time
	rand       *rand.Rand
	nodes      []*node
	past       paxos.Past
	metadata   paxos.Metadata
	client     client
	// beforeChange is how many keys the client had written when the log ended with a change.
	beforeChange uint64
	// free, if set, is the memory that each node has beside its data. reloads counts the replicas
	// that have needed their dropped keys.
	free    int64
	reloads int
}

// node runs a replica if the metadata wants one there, or if its disk has one.
type node struct {
	c       *cluster
	name    string
	down    bool
	engine  *engine.Engine
	names   []string
	inbox   []letter
	promise *paxos.Promise
	journal memoryJournal
	// diskHangs: the journal writes nothing to the disk.
	diskHangs bool
}

// letter is a frame from a node, or from the client if from is empty.
type letter struct {
	from  string
	frame wire.Frame
}

func list(letters string) []string { return strings.Split(letters, "") }

// newCluster starts the members, and waits until the client has written some keys. The log is
// short, so that a new node needs a snapshot.
func newCluster(tb testing.TB, d durability, members string, options ...func(*cluster)) *cluster {
	c := &cluster{tb: tb, durability: d, timing: paxos.DefaultTiming(), now: 1, rand: rand.New(rand.NewSource(1))}
	c.metadata.Members = list(members)
	for _, name := range list("abcdefg") {
		c.nodes = append(c.nodes, &node{c: c, name: name})
	}
	for _, option := range options {
		option(c)
	}
	c.writes(200)
	c.client.longest, c.client.timeouts, c.client.refusals = 0, 0, nil
	return c
}

func (c *cluster) node(name string) *node { return c.nodes[name[0]-'a'] }

// plan sets the next members, or cancels the plan.
func (c *cluster) plan(next string) {
	if c.metadata.Next = nil; next != "" {
		c.metadata.Next = list(next)
	}
}

// await runs until a condition holds.
func (c *cluster) await(what string, holds func() bool) {
	c.tb.Helper()
	for end := c.now.Add(5 * wire.Second); !holds(); c.step() {
		if c.now > end {
			c.tb.Fatalf("waited in vain until %s:\n%v", what, c)
		}
	}
}

func (c *cluster) run(d wire.Duration) {
	for end := c.now.Add(d); c.now < end; {
		c.step()
	}
}

// writes waits until the client has written some more keys.
func (c *cluster) writes(n uint64) {
	c.tb.Helper()
	n += c.client.written
	c.await("the client writes", func() bool { return c.client.written >= n })
}

// settles waits until exactly these nodes are the published members and run a replica, except for
// those that are down. Each must then have every key that the client has written.
func (c *cluster) settles(members string) {
	c.tb.Helper()
	c.await("the members are "+members, func() bool {
		return slices.Equal(c.metadata.Members, list(members)) && !slices.ContainsFunc(c.nodes, func(n *node) bool {
			member := strings.Contains(members, n.name)
			return !n.down && (member != (n.engine != nil) || member && (n.state().Status != paxos.Normal || n.state().Epoch != c.past.Epoch))
		})
	})
	c.writes(20)
	written := c.client.written
	c.run(50 * wire.Millisecond)
	for _, n := range c.nodes {
		for seq := c.client.lost + 1; n.engine != nil && seq <= written; seq++ {
			if _, ok := n.engine.Participant().Store().Latest(keyOf(seq)); !ok {
				c.tb.Fatalf("node %s lacks key %d of %d:\n%v", n.name, seq, written, c)
			}
		}
	}
}

// leader returns the node that serves, or nil.
func (c *cluster) leader() *node {
	for _, n := range c.nodes {
		if n.engine != nil && n.state().Role.Serving {
			return n
		}
	}
	return nil
}

func (c *cluster) String() string {
	s := fmt.Sprintf("directory: epoch %#x, %v\n", c.past.Epoch, c.metadata)
	for _, n := range c.nodes {
		if n.engine != nil {
			s += fmt.Sprintf("%s: epoch %#x of %v, %v, lost %v, %+v\n", n.name, n.state().Epoch, n.names, n.engine, n.state().Lost, n.engine.Change())
		}
	}
	return s
}

func (c *cluster) instant() replica.Instant {
	return replica.Instant{Now: c.now, Wall: 1_700_000_000_000_000_000 + int64(c.now)}
}

// step delivers what was sent in the step before.
func (c *cluster) step() {
	c.now = c.now.Add(hop)
	inboxes := make([][]letter, len(c.nodes))
	for i, n := range c.nodes {
		inboxes[i], n.inbox = n.inbox, nil
	}
	c.client.step(c)
	for i, n := range c.nodes {
		wanted := slices.Contains(c.metadata.Members, n.name) || slices.Contains(c.metadata.Next, n.name)
		if n.engine == nil && !n.down && (wanted || n.promise != nil) {
			n.boot()
		}
		if n.engine != nil {
			n.iterate(inboxes[i])
		}
	}
}

func (n *node) state() paxos.State { return n.engine.Core().State() }

func (n *node) boot() {
	p := paxos.Promise{Cluster: theCluster, Group: theShard}
	if n.promise != nil {
		p = *n.promise
	}
	n.promise = new(p.NextIncarnation())
	state := engine.NewSaved(participant.Config{Map: topology.NewMap(1)}, feature.Newest)
	n.start(n.journal.open(n.c.tb, state), state)
}

func (n *node) start(saved *paxos.SavedState, state *engine.Saved) {
	c, limits := n.c, paxos.DefaultLimits()
	limits.KeepEntries = 64
	cfg := paxos.Config{
		Cluster: theCluster, Group: theShard, Name: n.name, Past: c.past, Metadata: new(c.metadata), Timing: c.timing, Limits: limits,
		Journal: c.durability != inMemory, AwaitSync: c.durability == synced, Saved: saved,
		Levels: paxos.Levels{Known: feature.Newest, Allowed: feature.Newest}, Rand: rand.New(rand.NewSource(c.rand.Int63())),
	}
	if c.durability == async {
		cfg.ColdStart = wire.Second
	}
	core, err := paxos.New(cfg, *n.promise, c.now)
	if err != nil {
		c.tb.Fatal(err)
	}
	n.engine = engine.Resume(core, state, leader.Config{})
	if c.free > 0 {
		n.engine.SetJournal(func() bool { return !n.journal.replaced })
		n.engine.SetMemory(func(taken int64) int64 { return taken + c.free }, c.metadata.Members)
	}
}

// kill ends the process. The node stays down.
func (n *node) kill() { n.down, n.engine = true, nil }

func (n *node) cutPower() {
	n.kill()
	n.journal.cutPower(n.c.durability == async)
}

func (n *node) loseDisk() {
	n.kill()
	n.promise, n.journal = nil, memoryJournal{}
}

// each does something to some nodes.
func (c *cluster) each(names string, do func(*node)) {
	for _, name := range list(names) {
		do(c.node(name))
	}
}

func up(n *node) { n.down = false }

func (n *node) iterate(in []letter) {
	c, t := n.c, n.c.instant()
	n.engine.SetMetadata(c.past, c.metadata)
	if !n.diskHangs {
		n.journal.write(c.tb, c.now, n.engine, c.durability == synced)
	}
	n.reportDisk()
	for _, l := range in {
		n.engine.Step(t, clientAddr, l.from, l.frame)
	}
	if c.now.Sub(1)%iteration == 0 {
		n.engine.Tick(t)
	}
	for n.engine != nil && n.carryOut(n.engine.Ready(t)) {
	}
	if n.engine != nil {
		if err := n.engine.CheckDone(t.Now); err != nil {
			c.tb.Fatal(err)
		}
	}
}

func (n *node) reportDisk() {
	switch t, j := n.c.instant(), &n.journal; n.c.durability {
	case synced:
		n.engine.Synced(t, j.view, j.op)
	case async:
		n.engine.DiskLags(t, j.replaced)
		n.engine.OnDisk(t, j.view, j.op)
	}
}

// carryOut reports whether the engine has more to do.
func (n *node) carryOut(r replica.Ready) bool {
	c := n.c
	if r.Journal != nil {
		if n.journal.append(r.Journal); r.Journal.Enter != nil {
			n.reportDisk()
		}
	}
	if r.Write {
		n.journal.writeSoon(c.now)
	}
	if r.Persist != nil {
		n.promise = r.Persist
	}
	switch {
	case r.Reload:
		n.engine, c.reloads = nil, c.reloads+1
		return false
	case r.Left:
		n.engine, n.promise, n.journal = nil, nil, memoryJournal{}
		return false
	case r.Ended:
		n.start(nil, engine.NewSaved(participant.Config{Map: topology.NewMap(1)}, feature.Newest))
		return true
	case r.Members != nil:
		n.names = r.Members.Names
		if m := r.Members; m.Publish && (m.Epoch > c.past.Epoch || !c.past.Served) {
			c.past, c.metadata.Members = paxos.Past{Served: true, Epoch: m.Epoch}, m.Names
		}
	}
	for _, e := range r.Send {
		n.send(e)
	}
	for _, reply := range r.Replies {
		c.client.inbox = append(c.client.inbox, answer{n.names, reply.Kind, bytes.Clone(reply.Body)})
	}
	if r.Fence && n.engine != nil {
		n.engine.Drained(c.instant(), 0)
	}
	return r.More || r.Fence
}

func (n *node) send(e paxos.Envelope) {
	to := n.names
	switch e.To {
	case paxos.Everyone:
	case paxos.Guest:
		to = []string{e.Node}
	default:
		to = to[e.To : e.To+1]
	}
	e.Frame.Body = bytes.Clone(e.Frame.Body)
	for _, name := range to {
		if other := n.c.node(name); other != n {
			other.inbox = append(other.inbox, letter{n.name, e.Frame})
		}
	}
}

// client has one request in flight. It follows refusals, and tries the next member after a timeout.
type client struct {
	session wire.Op
	// It has written the keys up to written. Those up to lost may be gone.
	written, lost uint64
	to            string
	sentAt        wire.Time
	inbox         []answer
	// longest is the longest time between two writes, the last of which ended at wroteAt.
	longest  wire.Duration
	wroteAt  wire.Time
	timeouts int
	refusals []txn.Reason
}

type answer struct {
	names []string // of its sender's configuration
	kind  wire.Kind
	body  []byte
}

func keyOf(seq uint64) []byte { return fmt.Appendf(nil, "key %d", seq) }

// id changes with each generation, which has no sessions of earlier ones.
func (w *client) id() txn.ClientID { return txn.ClientID(1 + w.lost) }

func (w *client) step(c *cluster) {
	send := w.sentAt == 0
	for _, a := range w.inbox {
		send = w.take(c, a) || send
	}
	if w.inbox = nil; !send && c.now.Sub(w.sentAt) > clientTimeout {
		w.timeouts++
		members := c.metadata.Members
		w.to, send = members[(slices.Index(members, w.to)+1)%len(members)], true
	}
	if !send {
		return
	}
	if w.to == "" {
		w.to = c.metadata.Members[0]
	}
	f := wire.Frame{Header: wire.Header{Kind: wire.KindSubmit, Sender: wire.ClientSender}}
	if seq := w.written + 1; w.session == 0 {
		f.Kind, f.Body = wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: w.id(), First: seq})
	} else {
		f.Body = txn.SubmitBody.Append(nil, &txn.Submit{ID: txn.ID{Client: w.id(), Seq: seq}, Session: w.session, LowWater: seq,
			Work: txn.Work{Writes: []txn.Write{{Key: keyOf(seq), Value: make([]byte, 500)}}}})
	}
	to := c.node(w.to)
	w.sentAt, to.inbox = c.now, append(to.inbox, letter{frame: f})
}

// take reports whether a request is to be sent at once.
func (w *client) take(c *cluster, a answer) bool {
	var session txn.SessionReply
	var reply txn.TxnReply
	var refusal txn.Refusal
	switch {
	case a.kind == wire.KindSessionReply && txn.SessionReplyBody.Decode(a.body, &session) == nil && w.session == 0 && session.Client == w.id():
		w.session = session.Session
		return true
	case a.kind == wire.KindTxnReply && txn.TxnReplyBody.Decode(a.body, &reply) == nil && reply.Status == txn.StatusCommitted &&
		reply.ID == txn.ID{Client: w.id(), Seq: w.written + 1}:
		w.written++
		w.longest, w.wroteAt = max(w.longest, c.now.Sub(w.wroteAt)), c.now
		return true
	case a.kind == wire.KindRefusal && txn.RefusalBody.Decode(a.body, &refusal) == nil:
		w.refusals = append(w.refusals, refusal.Reason)
		if refusal.Reason == txn.ReasonNotLeader && a.names != nil && a.names[int(refusal.View%wire.View(len(a.names)))] != w.to {
			w.to = a.names[int(refusal.View%wire.View(len(a.names)))]
			return true
		}
	}
	return false
}

// forget lets the client begin again after a loss of data.
func (w *client) forget() { w.written++; w.lost, w.session = w.written, 0 }
