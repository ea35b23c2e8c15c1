// Package gossip is the protocol between the base ports of nodes. With it they bootstrap a cluster
// (bootstrap.go), take their names (claim.go), and spread the cluster's metadata (exchange.go,
// entries.go). [Core] has no clock, lock or I/O. Servers and the simulator both run it.
//
// A new gossiped entry needs no change here, because nodes exchange all of their metadata.
// docs/recipes.md has the steps.
package gossip

import (
	"net/netip"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// AskSoon is how often a node asks another one while it waits for something.
	AskSoon = 50 * wire.Millisecond
	// AskEvery is how often it asks otherwise, to compare entries and to notice silence.
	AskEvery = wire.Second
	// SomeMissed is how many answers of a running node may be lost or late.
	SomeMissed = 3
	// AnswerValidity is how long the last answer of a node counts.
	AnswerValidity = (SomeMissed + 2) * AskEvery
	// SilentAfter is how long a node without a bootstrap number waits for an answer that could
	// change which number it takes. That choice is for good. manyMissed is the same in questions.
	SilentAfter = 10 * wire.Second
	manyMissed  = int(SilentAfter / AskSoon)

	// never is long before any time of a clock.
	never = wire.Time(-1 << 61)
)

// Config describes one process of a node.
type Config struct {
	// Claim says who it wants to be. [Core.Start] adds the IP address.
	Claim metadata.Claim
	// Listed are the nodes of its configuration. Seeds are asked while some node is silent.
	Listed, Seeds []topology.Node
	// BootstrapWait is how long it listens for an existing cluster before it bootstraps one.
	BootstrapWait wire.Duration
	// Recalled: the bootstrap number was in the data directory. Unnumbered: a promise was there
	// without one, so the cluster is not new.
	Recalled, Unnumbered bool
	// Founded: the cluster is known to exist, whatever the data directory has. No cluster is
	// bootstrapped with this node. It can only learn the number of one.
	Founded bool
	// Overhead is how many bytes encryption adds to its frames.
	Overhead int
	Proofs   wire.AddressProofs
	// Resolved returns the last known address of a host, if any. It must not block.
	Resolved func(host string) netip.Addr
	// Draw returns random numbers other than 0.
	Draw func() uint64
}

// Message is a frame of [wire.KindBootstrap] or [wire.KindBootstrapReply], from or to an address.
type Message struct {
	Addr wire.Addr
	wire.Header
	// News is the body, and never changes. It is nil only for a bare header that is to be sent.
	News *metadata.News
	// Bytes is the size of a body that has arrived.
	Bytes int
}

// Ready is what the node has to do. Nothing in it waits for the disk.
type Ready struct {
	// Send may be lost, late or duplicated.
	Send []Message
	// Save: write [Core.File] if it has changed, and then call [Core.Stored].
	Save bool
	// Commands are the senders of commands that have changed the metadata, for the audit log.
	Commands []wire.Addr
	// Report: [Core.Peers] may have changed. Gone are the nodes that it no longer has.
	Report bool
	Gone   []string
	// Named: the node has taken its name. It starts its replicas after the next save.
	Named bool
	// Refusal, if not nil, says why the node has to stop. It comes once, like Named.
	Refusal *Refusal
}

// Core is the protocol of one process. After any call that changes it, the owner calls [Core.Tick]
// and carries out [Core.Ready].
type Core struct {
	cfg            Config
	now, startedAt wire.Time
	ready          Ready

	// known has all entries, and digest is theirs. file has a copy that never
	// changes, which messages share.
	known  metadata.Metadata
	digest uint64
	file   metadata.File
	// view is the latest one, and followed the one that the peers are from.
	view, followed *View
	// ballot is the highest one that a command has announced to this process.
	ballot metadata.Ballot

	bootstrap   *bootstrap
	listenUntil wire.Time // the end of [Config.BootstrapWait]
	unnumbered  bool      // another node has reported [Config.Unnumbered]
	claim       claim

	peers     []Peer    // the other nodes, in the order of bootstrap.others
	askAt     wire.Time // when they are to be asked again
	greetedAt wire.Time
	greeted   []wire.Addr // at that time, and not again since
}

// New returns the core of a process. The metadata in the file is what was stored, or that of the
// cluster to join, or one that is made from the configuration.
func New(cfg Config, file metadata.File) *Core {
	c := &Core{cfg: cfg, known: file.Metadata.Clone(), file: file, view: &View{}, claim: claim{Claim: cfg.Claim}, greetedAt: never}
	c.bootstrap = newBootstrap(c.known.Bootstrap, false, 0, cfg.Draw)
	c.bootstrap.founded = cfg.Founded
	c.changed()
	return c
}

// Start begins the protocol, when the node knows its own address and has called [Core.Stored]: no
// other node may learn the ID of a data directory that does not have it yet.
func (c *Core) Start(now wire.Time) {
	c.now, c.startedAt, c.claim.entries.since = now, now, now
	if ip := c.cfg.Resolved(c.claim.Self.Host); !ip.IsUnspecified() {
		c.claim.Self.IP = ip
	}
	if c.claim.Self.Bootstraps && c.bootstrap.number == 0 {
		c.listenUntil = now.Add(c.cfg.BootstrapWait)
	}
	c.follow()
}

// Step processes an authentic message of the node's cluster. wall is the time of day.
func (c *Core) Step(now wire.Time, wall int64, m *Message) {
	c.now = now
	if m.Kind == wire.KindBootstrap {
		c.answer(wall, m)
	} else {
		c.learn(m)
	}
	if i := c.sender(m); i >= 0 {
		c.peers[i].Heard = now
	}
}

// Tick asks other nodes if it is time, and returns the time until the next question.
func (c *Core) Tick(now wire.Time) wire.Duration {
	c.now = now
	if now >= c.askAt {
		c.ask()
	}
	return c.askAt.Sub(now)
}

// Ready returns what has come up since the last call.
func (c *Core) Ready() Ready {
	ready := c.ready
	c.ready = Ready{}
	return ready
}

// Name returns the name of the node.
func (c *Core) Name() string { return c.claim.Self.Name }
