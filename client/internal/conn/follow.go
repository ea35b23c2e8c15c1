package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/baseport"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/topology"
)

// Nodes come and go, and get other addresses. A client follows by asking base ports for the
// metadata: all that it knows when the coordinator says so, and otherwise one each second. Without
// the latter, all nodes that an idle client knows could retire unnoticed.

// follower is what a client knows of the metadata. The loop's mu protects it.
type follower struct {
	bootstrap uint64
	family    hosts.Family // of the nodes
	lookUp    func(ctx context.Context, network, host string) ([]netip.Addr, error)
	// known is replaced as a whole. Its lists never change.
	known  txn.TopologyReply
	digest uint64 // of the last answer with a body
	ports  basePorts
	// distances are by shard. They change only in an iteration, so an iteration may read them
	// without mu.
	distances []memberDistances
	// nonce is that of the questions since the last poll, and nonce-1 of those before.
	nonce    wire.View
	polledAt wire.Time
	next     int  // index in ports of the next one to poll
	heard    bool // some node has answered since the last poll
	// datagramBytes is the size of datagrams if it depends on the nodes, and otherwise 0.
	datagramBytes int
	// packetBytes is the largest datagram that all paths carry whole, or 0 if that is not known.
	packetBytes int
}

func newFollower(d *Discovery) follower {
	f := follower{bootstrap: d.Bootstrap, family: d.Family, lookUp: d.Env().LookUp, known: d.Known, digest: d.Digest, ports: d.ports, nonce: ^d.Nonce, heard: true,
		next: int(d.Nonce >> 48)} // clients begin at different nodes
	for _, n := range f.ports {
		n.awaited, n.mode = !n.addr.IsValid(), d.mode
	}
	for _, server := range d.cfg.Servers {
		if host, port, err := keyfile.SplitServer(server); err == nil {
			f.ports.add(host, port, roleServer)
		}
	}
	f.distances = f.ports.distances(&d.Known.Topology)
	if d.sized {
		f.datagramBytes = d.cfg.DatagramBytes
	}
	return f
}

// listens reports whether the answer to a poll is about to come.
func (f *follower) listens(now wire.Time) bool {
	return !f.heard && now.Sub(f.polledAt) < times.PollWait
}

// poll asks the next node, and those that owe an answer. If none has answered, it asks everybody.
func (c *Conn) poll(now wire.Time) {
	f := &c.follower
	if now.Sub(f.polledAt) < times.PollEvery || c.closing.Load() {
		return
	}
	heard := f.heard
	f.polledAt, f.heard = now, false
	if f.nonce++; !heard {
		c.askEverybody(now)
		return
	}
	var answering basePorts
	for _, n := range f.ports {
		switch {
		case n.roles&roleNode == 0:
		case n.awaited:
			c.ask(now, n)
		default:
			answering = append(answering, n)
		}
	}
	if f.next++; len(answering) > 0 {
		c.ask(now, answering[f.next%len(answering)])
	}
}

// askEverybody asks all nodes and the servers of the configuration.
func (c *Conn) askEverybody(now wire.Time) {
	for _, n := range c.follower.ports {
		c.ask(now, n)
		c.lookUp(now, n, times.DoubtLookUp)
	}
}

// ask asks at a base port.
func (c *Conn) ask(now wire.Time, n *basePort) {
	if n.awaited {
		c.lookUp(now, n, times.SilentLookUp)
	}
	n.nonce, n.awaited = c.follower.nonce, true
	if now < c.probe.askAt { // the answer counts for the round, too
		n.nonce = c.probe.nonce
	}
	c.send(n)
}

// send sends the last question to a port.
func (c *Conn) send(n *basePort) {
	if n.addr.IsValid() {
		n.distance.ask(c.Now())
		question := TopologyRequest(n.nonce, c.follower.bootstrap, c.follower.digest)
		c.unlocked(func() { _ = c.base.Ask(n.addr, question) }) // it is retransmitted
	}
}

// receiveAnswer takes the answer of a base port. One port may be known under several names.
func (c *Conn) receiveAnswer(now wire.Time, a baseport.Answer) {
	if errors.Is(a.Err, login.ErrRevoked) {
		c.endWith(a.Err)
	}
	if a.LoggedIn {
		c.useLogin()
		for shard := range wire.ShardID(len(c.addrs)) {
			c.coord.Relocate(now, shard)
		}
	}
	f := &c.follower
	for _, n := range slices.Clone(f.ports) {
		if n.addr != a.From {
			continue
		}
		if a.Again && n.awaited {
			c.send(n)
		}
		for _, answer := range a.Frames {
			inRound := answer.View == c.probe.nonce
			if answer.Kind != wire.KindTopologyReply || answer.Op == 0 || !inRound && f.nonce-answer.View > 1 {
				continue
			}
			if uint64(answer.Op) == f.bootstrap {
				n.mode = login.ModeOf(&answer.Header)
				c.learn(now, n, answer.Body)
			}
			if inRound {
				c.countAnswer(n, uint64(answer.Op), answer.Body)
			}
		}
	}
}

// learn takes an answer of the client's own cluster. It has no body if nothing has changed.
func (c *Conn) learn(now wire.Time, from *basePort, body []byte) {
	f := &c.follower
	from.awaited, f.heard = false, true
	from.distance.answer(now)
	if from.roles&roleMember != 0 {
		c.probe.endPings()
	}
	reply, ok := DecodeTopology(body)
	if !ok {
		return
	}
	f.digest = txn.TopologyDigest(body)
	before := f.known
	f.known = before.Merge(&reply)
	f.ports.setNodes(&f.known.Topology)
	c.relocate(now, &before)
	if _, news := before.Slots.With(f.known.Slots...); news || before.Topology.Map != f.known.Topology.Map {
		c.setLayout(now)
	}
	for i, node := range f.known.Topology.Nodes {
		n := f.ports.find(node.Host, node.Port)
		if n.nonce == 0 && n.awaited { // it is new
			c.ask(now, n)
		} else if j := slices.Index(before.Topology.Nodes, node); j < 0 || j < len(before.Versions) && before.Versions[j] != f.known.Versions[i] {
			c.lookUp(now, n, 0) // its name may have another address
		}
	}
}

// DecodeTopology returns the body of an answer if requests can be routed by it.
func DecodeTopology(body []byte) (r txn.TopologyReply, ok bool) {
	if len(body) == 0 || txn.TopologyReplyBody.Decode(body, &r) != nil {
		return r, false
	}
	for id, shard := range r.Topology.Groups {
		unlisted := func(name string) bool { _, ok := r.Topology.Node(name); return !ok }
		if len(shard.Members) == 0 && !r.Slots.Removed(wire.ShardID(id)) || len(shard.Members) > topology.MaxReplicas || slices.ContainsFunc(shard.Members, unlisted) {
			return r, false
		}
	}
	return r, true
}

// relocate takes over the present members and addresses, and retransmits the requests to the shards
// in which they have changed.
func (c *Conn) relocate(now wire.Time, before *txn.TopologyReply) {
	f, old := &c.follower, c.addrs
	top := f.known.Topology
	c.topology.Store(&top)
	c.addrs = f.ports.replicas(&top)
	f.distances = f.ports.distances(&top)
	f.ports.announce(c.base, &top, c.addrs)
	moved := false
	for shard := range wire.ShardID(len(c.addrs)) {
		if int(shard) >= len(old) || !slices.Equal(c.addrs[shard], old[shard]) || before.Epoch(shard) != f.known.Epoch(shard) {
			moved = true
			c.coord.Relocate(now, shard)
		}
	}
	if moved && f.datagramBytes > transport.LimitBytes { // it looks at all interfaces
		c.resize(transport.BytesTo(slices.Concat(c.addrs...)))
	}
}

// resize sets the size of datagrams. They are large only while all nodes run on this machine.
func (c *Conn) resize(bytes int) {
	if bytes != c.follower.datagramBytes {
		_ = c.out.Flush(c.socket) // what is lost is retransmitted
		c.follower.datagramBytes, c.out = bytes, transport.NewOutbox(bytes)
		c.out.SetCipher(c.cipher)
		c.coord.SetDatagramBytes(bytes)
	}
}

// fitPackets keeps merged requests of small transactions within one packet of the narrowest path.
func (c *Conn) fitPackets() {
	if conn, ok := c.socket.(interface{ PacketBytes() int }); ok && c.follower.datagramBytes > 0 {
		c.follower.packetBytes = min(c.follower.datagramBytes, conn.PacketBytes())
		c.coord.SetDatagramBytes(c.follower.packetBytes)
	}
}

// cachedBytes returns the size of the largest answer that a leader's kernel may send.
func (f *follower) cachedBytes(socket transport.Conn) int {
	if tunneled(socket) {
		return 0
	}
	return cmp.Or(f.packetBytes, f.datagramBytes, transport.LimitBytes)
}

// useLogin sends requests under the present login, if there is one. A later login replaces only the
// keys: sessions and calls go on.
func (c *Conn) useLogin() {
	c.cipher = seal.NewCipher(c.base.Login().Bootstrapped(c.follower.bootstrap), c.env)
	c.out.SetCipher(c.cipher)
	c.coord.SetEncrypted(c.cipher != nil)
}

// proposalKeys returns the keys for proposals under the present login.
func (c *Conn) proposalKeys() tapir.Keys {
	return tapir.KeysOf(c.cipher.Keys(), c.cipher.Keys().Ticket())
}

// Hint returns what may keep calls from being answered, or nil: TCP seems to be blocked, or a node
// asks for a login and does not answer it.
func (c *Conn) Hint() error {
	if blocked := c.socket.Stats().Stream.Blocked; len(blocked) > 0 {
		return fmt.Errorf("%v answers by UDP and takes no TCP connections, which everything larger than 16 KiB needs: "+
			"open the ports of the nodes for TCP, too", blocked[0])
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.base.LoginFailure()
}

// Encryption is what a client knows about the encryption of its cluster.
type Encryption struct {
	// LoggedIn: the client has a login, and encrypts.
	LoggedIn bool
	// Required: some node had encryption: required when it last answered.
	Required bool
}

// Encryption returns the present state.
func (c *Conn) Encryption() Encryption {
	c.mu.Lock()
	defer c.mu.Unlock()
	requires := func(n *basePort) bool { return n.roles&roleNode != 0 && n.mode == wire.EncryptionRequired }
	return Encryption{LoggedIn: c.cipher != nil, Required: slices.ContainsFunc(c.follower.ports, requires)}
}
