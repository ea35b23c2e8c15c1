package conn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/baseport"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// RecvBatch bounds the datagrams that are received at once.
const RecvBatch = 64

// Options are the checked settings of a connection. client.Config describes most of them.
type Options struct {
	Servers       []string
	Keys          wire.Keys
	Cluster       uint64
	Transport     string
	CloseWait     time.Duration
	DatagramBytes int
	Conn          transport.Conn
	// Monitor means that no loop will start. A cluster without a bootstrap number will do then.
	Monitor bool
}

// Discovery is what [Discover] has found. [Start] or a monitor takes it over.
type Discovery struct {
	Socket    transport.Conn
	Base      *baseport.Client
	Nonce     wire.View // of the request; the answer repeats it
	Known     txn.TopologyReply
	Digest    uint64       // of Known
	Bootstrap uint64       // of the cluster that has answered
	Family    hosts.Family // of the nodes

	cfg Options
	// bootstrapped are the keys for frames of this cluster, which are derived from those of cfg.
	// They are known when the topology is. Connections read them, too.
	bootstrapped atomic.Pointer[wire.Keys]
	ports        basePorts     // of the nodes
	addrs        [][]wire.Addr // by shard and replica
	sized        bool          // the size of datagrams was chosen for these addresses
	// mode is that of the node that has answered.
	mode wire.Encryption
	// heard: a server has sent something. answeredByIPv6: the topology came over IPv6.
	heard, answeredByIPv6 bool
}

// Env returns the process in which the client runs.
func (d *Discovery) Env() env.Env { return env.Of(d.cfg.Conn) }

// Resolver returns the name service of that process.
func (d *Discovery) Resolver() baseport.Resolver { return baseport.Resolver{Env: d.Env()} }

// Discover learns the topology and the address family of the nodes. For a client it also resolves
// the addresses of the replicas. If it fails, it closes the socket.
func Discover(ctx context.Context, o Options) (*Discovery, error) {
	d := &Discovery{cfg: o, Socket: o.Conn}
	d.Nonce = wire.View(d.Env().Random())
	if err := d.run(ctx); err != nil {
		if d.Socket != nil {
			_ = d.Socket.Close()
		}
		return nil, err
	}
	return d, nil
}

func (d *Discovery) run(ctx context.Context) error {
	if err := d.askServers(ctx); err != nil {
		return err
	}
	d.Family = d.findFamily(ctx)
	if d.cfg.Monitor {
		return nil
	}
	if err := d.resolveNodes(ctx); err != nil {
		return err
	}
	if d.sized = d.cfg.Conn == nil && d.cfg.DatagramBytes == 0; d.sized {
		d.cfg.DatagramBytes = transport.BytesTo(slices.Concat(d.addrs...))
	}
	return nil
}

// askServers opens the connection, unless there is one, and asks the servers for the topology.
func (d *Discovery) askServers(ctx context.Context) error {
	servers, other, err := d.Resolver().Servers(ctx, d.cfg.Servers)
	if err != nil {
		return err
	}
	if d.Socket != nil {
		d.Base = baseport.New(d.Socket, d.cfg.Keys)
		return d.ask(ctx, append(servers, other...))
	}
	if err := d.open(servers[0]); err != nil {
		return err
	}
	if len(other) > 0 {
		return d.askEither(ctx, servers, other)
	}
	return d.ask(ctx, servers)
}

// frameKeys returns the keys for frames of the cluster. They are not used before the topology is
// known.
func (d *Discovery) frameKeys() wire.Keys {
	if k := d.bootstrapped.Load(); k != nil {
		return *k
	}
	return d.cfg.Keys
}

// ask requests the topology from all servers until one sends a valid one.
func (d *Discovery) ask(ctx context.Context, servers []wire.Addr) error {
	stop := d.Env().AfterFunc(ctx, d.Socket.Wake)
	defer stop()
	var last error
	in := make([]transport.Datagram, RecvBatch)
	var askAt time.Time
	for resolveAt := d.Env().Now().Add(times.ResolveAgain); ctx.Err() == nil; {
		if d.Env().Now().After(resolveAt) {
			servers = d.withMoved(ctx, servers)
			resolveAt = d.Env().Now().Add(times.ResolveAgain)
		}
		if now := d.Env().Now(); !now.Before(askAt) {
			for _, to := range servers {
				last = cmp.Or(d.Base.Ask(to, TopologyRequest(d.Nonce, 0, 0)), last)
			}
			askAt = now.Add(times.DiscoveryRetry)
		}
		n, err := d.Socket.Recv(in, env.Until(d.Env(), askAt))
		if err != nil {
			return err
		}
		for i := range in[:n] {
			switch found, err := d.read(&in[i]); {
			case found:
				return nil
			case errors.Is(err, login.ErrRevoked):
				return err
			case err != nil:
				last = err
			}
		}
	}
	return cmp.Or(last, d.noAnswer())
}

// TopologyRequest returns the question of a client to a base port. With the bootstrap number and
// the digest of an earlier answer, only a change is answered with a body.
func TopologyRequest(nonce wire.View, bootstrap, digest uint64) wire.Frame {
	return wire.Frame{
		Header: wire.Header{Kind: wire.KindTopology, View: nonce, Op: wire.Op(bootstrap), Sender: wire.ClientSender, Incarnation: wire.FollowsSlots},
		Body:   txn.TopologyRequestBody.Append(nil, &txn.TopologyRequest{Known: digest}),
	}
}

// read looks for a valid topology in a datagram. The error says why Open would fail now.
func (d *Discovery) read(in *transport.Datagram) (found bool, err error) {
	d.heard = true
	a := d.Base.Read(in)
	if a.Again {
		_ = d.Base.Ask(a.From, TopologyRequest(d.Nonce, 0, 0)) // it is retransmitted
	}
	if a.LoggedIn {
		return false, ErrNoAnswer
	}
	for _, f := range a.Frames {
		if f.Kind != wire.KindTopologyReply || f.View != d.Nonce {
			continue
		}
		if f.Incarnation != 0 && !d.cfg.Monitor {
			return false, errOutvoted
		}
		d.answeredByIPv6, d.mode = a.From.Addr().Unmap().Is6(), login.ModeOf(&f.Header)
		err := d.accept(uint64(f.Op), f.Body)
		return err == nil, err
	}
	return false, a.Err
}

// errOutvoted means that a node differs from the majority of the nodes.
var errOutvoted = errors.New("the node that has answered has the data directory of another founding of the cluster than most nodes: ask another one; `anode status` says more")

func (d *Discovery) accept(bootstrap uint64, body []byte) error {
	if bootstrap == 0 && !d.cfg.Monitor {
		return baseport.ErrNotBootstrapped
	}
	var r txn.TopologyReply
	if err := txn.TopologyReplyBody.Decode(body, &r); err != nil {
		return err
	}
	if err := r.Topology.Validate(); err != nil {
		return fmt.Errorf("a server sent an invalid topology: %w", err)
	}
	if m := r.Topology.Map; m.Version == topology.ReshardedVersion && (r.Bootstrapped == 0 || r.Bootstrapped > m.Shards) {
		return fmt.Errorf("a server sent an invalid topology: it has %d shards, and was founded with %d", m.Shards, r.Bootstrapped)
	}
	r.Slots, _ = slots.Entries{}.With(r.Slots...) // only valid ones
	if d.cfg.Cluster != 0 && r.Topology.Cluster != d.cfg.Cluster {
		return fmt.Errorf("a server belongs to cluster %d, not %d", r.Topology.Cluster, d.cfg.Cluster)
	}
	d.Bootstrap = bootstrap
	d.Base.Follow(bootstrap)
	keys := d.cfg.Keys.Bootstrapped(bootstrap)
	d.Known, d.Digest = r, txn.TopologyDigest(body)
	d.bootstrapped.Store(&keys)
	return nil
}

// resolveNodes resolves the addresses of all nodes. If a name cannot be resolved, because its host
// is down for instance, the address is invalid. resolveNodes fails if it can resolve no name.
func (d *Discovery) resolveNodes(ctx context.Context) (err error) {
	d.ports.setNodes(&d.Known.Topology)
	known, some := map[string]netip.Addr{}, false
	for _, n := range d.ports {
		ip, tried := known[n.host]
		if !tried {
			addr, failed := d.Resolver().Node(ctx, n.host, n.port, d.Family)
			ip, err = addr.Addr(), cmp.Or(failed, err)
			known[n.host] = ip
		}
		n.addr, some = netip.AddrPortFrom(ip, n.port), some || ip.IsValid()
	}
	if !some {
		return err
	}
	d.addrs = d.ports.replicas(&d.Known.Topology)
	d.ports.announce(d.Base, &d.Known.Topology, d.addrs)
	return nil
}

// withMoved adds the present addresses of the servers to those that have not answered, if they are
// of the same family. The nodes may have moved since the names were resolved.
func (d *Discovery) withMoved(ctx context.Context, asked []wire.Addr) []wire.Addr {
	ctx, cancel := d.Env().WithTimeout(ctx, times.ResolveAgain/4)
	defer cancel()
	first, other, _ := d.Resolver().Servers(ctx, d.cfg.Servers) // the known addresses stay
	for _, addr := range append(first, other...) {
		if addr.Addr().Is4() == asked[0].Addr().Is4() && !slices.Contains(asked, addr) {
			asked = append(slices.Clip(asked), addr)
		}
	}
	return asked
}

// hostNames returns the hosts of the nodes, as they are written.
func (d *Discovery) hostNames() (all []string) {
	for _, n := range d.Known.Topology.Nodes {
		all = append(all, n.Host)
	}
	return all
}

// findFamily returns the family at which the nodes listen, once one has answered. The other end of
// a tunnel may be a proxy, so there the client chooses as the nodes do.
func (d *Discovery) findFamily(ctx context.Context) hosts.Family {
	switch written, _ := hosts.Written(d.hostNames()); {
	case written != 0:
		return written
	case !d.answeredByIPv6:
		return hosts.IPv4
	case !tunneled(d.Socket):
		return hosts.IPv6
	}
	ctx, cancel := d.Env().WithTimeout(ctx, times.FamilyWait)
	defer cancel()
	for _, found := range new(hosts.Resolver).Resolve(ctx, d.hostNames()) {
		if found.Err == nil {
			return hosts.FamilyOf(found.Addr)
		}
	}
	return hosts.IPv6
}

// askEither asks for the topology at addresses of both families, because a name can have both and
// nodes listen at one. The connection is open for the first. If the other one answers first,
// askEither replaces the connection.
func (d *Discovery) askEither(ctx context.Context, first, other []wire.Addr) error {
	race, end := context.WithCancel(ctx)
	defer end()
	scout := &Discovery{cfg: d.cfg, Nonce: d.Nonce}
	var otherErr error
	scouted := make(chan struct{})
	d.Env().Go(func() {
		defer close(scouted)
		otherErr = scout.askLater(race, other)
		if otherErr == nil || errors.Is(otherErr, login.ErrRevoked) {
			end()
		}
	})
	err := d.ask(race, first)
	end()
	env.Await(d.Env(), scouted)
	switch {
	case err == nil:
		return nil
	case otherErr != nil && scout.heard && !d.heard:
		return otherErr
	case otherErr != nil:
		return err
	}
	if written, _ := hosts.Written(scout.hostNames()); written == hosts.FamilyOf(first[0].Addr()) {
		return d.ask(ctx, first) // a proxy has answered
	}
	_ = d.Socket.Close() // it has carried nothing but questions
	if err := d.open(other[0]); err != nil {
		return err
	}
	return d.ask(ctx, other)
}

// askLater asks for the topology after the head start, on a connection that it closes again.
func (d *Discovery) askLater(ctx context.Context, servers []wire.Addr) error {
	if !env.Sleep(ctx, d.Env(), times.OtherFamilyAfter) {
		return ctx.Err()
	}
	if err := d.open(servers[0]); err != nil {
		return err
	}
	defer d.Socket.Close()
	return d.ask(ctx, servers)
}

// open opens a connection that can reach a server.
func (d *Discovery) open(server wire.Addr) (err error) {
	o := transport.Options{DatagramBytes: d.cfg.DatagramBytes, PacketBytes: d.cfg.DatagramBytes, Keys: d.frameKeys}
	d.Socket, err = baseport.Open(d.cfg.Transport, server, d.cfg.Keys, o)
	d.Base = baseport.New(d.Socket, d.cfg.Keys)
	return err
}

// noAnswer returns the error for servers that do not answer. Without UDP the reason is known.
func (d *Discovery) noAnswer() error {
	if c, ok := d.Socket.(*transport.ClientConn); ok && c.Tunneled() {
		if why := c.Failure(); why != nil {
			return fmt.Errorf("%w (%v)", ErrNoAnswer, why)
		}
	}
	return ErrNoAnswer
}

// ErrNoAnswer means that no node has answered before a context ended.
var ErrNoAnswer = errors.New("no server answered: check the addresses, that the servers run, and that the key is theirs")
