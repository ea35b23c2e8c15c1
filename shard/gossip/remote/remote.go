// Package remote reads the metadata from the base ports of nodes, and adds entries to it. Commands
// and joining nodes use it. If the cluster has keys, it needs both keys of the key file, or, unless
// encryption is off, the credential of an admin.
//
// A command that is killed while it replaces the plan (plan.go) blocks nobody. Ballots are only in
// memory. Two commands can miss each other if all of their common nodes restart between the rounds.
// A command therefore also looks at the plan again afterwards.
package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/baseport"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn/metadata"
)

const (
	// askEvery is how often a question is retransmitted.
	askEvery = 25 * time.Millisecond
	// patience is how long to wait for the other nodes once the first has answered.
	patience = 500 * time.Millisecond
)

// ErrNoAnswer is an error of [Cluster.Read] and [Cluster.Publish].
var ErrNoAnswer = errors.New("no node answers")

var (
	errNotBootstrapped = errors.New("the cluster is new and does not serve yet: start all of its nodes, each with the list of nodes, not with join alone")
	errDoubtful        = errors.New("the node that answers may have the data directory of another founding of the cluster: ask another one")
	errKey             = errors.New("a node accepts the client key, but not the replica key: use the key file of the nodes")
	errOtherKey        = errors.New("a node answers under another key: use the key file of the nodes")
	errOff             = errors.New("a node whose encryption is off needs the replica key: use the key file of the nodes")
	errDenied          = errors.New("denied: only an admin may plan or change the members of shards: use the key file of the nodes, or the credential of an admin")
	errUnstored        = errors.New("no node has stored the change: look at their disks and logs")
)

// Cluster says how to reach a cluster.
type Cluster struct {
	// Servers are some nodes, as host:port. One that answers is enough.
	Servers []string
	// Keys are those of the key file. Without a replica key, the client key is used to log in.
	Keys wire.Keys
	// Transport is as for [baseport.Open]. The default is udp, which a node needs anyway.
	Transport string
	// LookUp is that of a [baseport.Resolver].
	LookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Presence says whether a node has answered.
type Presence uint8

// The presences.
const (
	// Silent: it has not. Perhaps another node has answered at its address.
	Silent Presence = iota
	// Answers: it has answered under its name. After [Cluster.Publish], it has the entries on disk.
	Answers
)

// State is what the nodes have answered.
type State struct {
	// Metadata has the entries of all answers.
	Metadata metadata.Metadata
	// Nodes lacks those that are silent.
	Nodes map[string]Presence
	// Encryption is the weakest mode of the nodes that have given their metadata.
	Encryption wire.Encryption

	ballot metadata.Ballot // the highest one in the answers
}

// Read asks the servers, and then all nodes of the metadata. It waits for a first answer until the
// context ends, and half a second more if some node is silent, or a second by TCP.
func (c Cluster) Read(ctx context.Context) (State, error) {
	return c.Publish(ctx, &metadata.Metadata{})
}

// Publish gives the nodes metadata that was read and then changed. It succeeds if at least one
// node has synced its entries, or later ones; this node tells the others. It waits like
// [Cluster.Read]. For a new plan, use [Cluster.ReplacePlan].
func (c Cluster) Publish(ctx context.Context, entries *metadata.Metadata) (State, error) {
	return c.exchange(ctx, &metadata.News{Metadata: *entries})
}

// exchange sends a question to all nodes, and collects the answers.
func (c Cluster) exchange(ctx context.Context, question *metadata.News) (State, error) {
	first, other, err := baseport.Resolver{LookUp: c.LookUp}.Servers(ctx, c.Servers)
	if err != nil {
		return State{}, err
	}
	entries, body := &question.Metadata, wire.AppendValue(nil, question)
	if limit := wire.MaxBody - seal.ClientOverhead; len(body) > limit {
		return State{}, fmt.Errorf("the directory would take %d bytes, more than the %d of one frame: use shorter names, or fewer replicas", len(body), limit)
	}
	c.Transport = cmp.Or(c.Transport, "udp")
	// A name can have both address families, and nodes listen at one. So the families take turns.
	for turn := patience; ; turn *= 2 {
		v := visit{Cluster: c, entries: entries, body: body, state: State{Metadata: entries.Clone(), Nodes: map[string]Presence{}}}
		v.needsQuorum = question.Ballot != metadata.Ballot{}
		if len(other) > 0 {
			v.turnEnds = time.Now().Add(turn)
		}
		if err := v.run(ctx, first); err == nil || v.why != nil || len(other) == 0 || ctx.Err() != nil {
			return v.state, err
		}
		if v.base == nil { // this machine lacks the family
			first = nil
		}
		first, other = other, first
	}
}

// visit is one round of questions.
type visit struct {
	Cluster
	entries  *metadata.Metadata
	body     []byte // of the question, with the entries
	state    State
	base     *baseport.Client
	turnEnds time.Time // if nothing is heard; zero for never
	targets  []*target
	added    []metadata.Node // the entries from which there are targets
	// answeredAt is when the first node gave its metadata.
	answeredAt time.Time
	// why is the likely reason for which no node has given its metadata. It is nil while nothing
	// is heard.
	why error
	// needsQuorum: the visit waits for most nodes of shard 0 until its context ends.
	needsQuorum bool
}

// target is an address to ask. A greeting brings the cluster ID and a proof of the sender's
// address. The question for the metadata needs both.
type target struct {
	addr      wire.Addr
	name      string // empty for a server
	nonce     wire.Op
	challenge *wire.Header // nil until the greeting is answered
	askAt     time.Time
	done      bool
}

func (v *visit) add(name string, addr wire.Addr) {
	switch addr.Addr() { // these stand for this machine, which answers from loopback
	case netip.IPv4Unspecified():
		addr = netip.AddrPortFrom(netip.MustParseAddr("127.0.0.1"), addr.Port())
	case netip.IPv6Unspecified():
		addr = netip.AddrPortFrom(netip.IPv6Loopback(), addr.Port())
	}
	v.targets = append(v.targets, &target{addr: addr, name: name, nonce: wire.Op(rand.Uint64() | 1)})
}

// Split reads the address of a base port, which is host:port.
func Split(address string) (host string, port uint16, err error) {
	host, digits, err := net.SplitHostPort(address)
	number, bad := strconv.ParseUint(digits, 10, 16)
	if err != nil || bad != nil || host == "" || number == 0 {
		return "", 0, fmt.Errorf("the address %q is not host:port, such as 10.0.0.1:7000", address)
	}
	return host, uint16(number), nil
}

// addNodes adds the nodes of the metadata that are not asked yet.
func (v *visit) addNodes(ctx context.Context) {
	for _, n := range v.state.Metadata.Nodes {
		if n.Removed || slices.Contains(v.added, n) {
			continue
		}
		v.added = append(v.added, n)
		if !n.IP.IsValid() {
			limited, cancel := context.WithTimeout(ctx, patience)
			addr, _ := baseport.Resolver{LookUp: v.LookUp}.Node(limited, n.Host, n.Port, hosts.FamilyOf(v.targets[0].addr.Addr())) // it counts as silent
			n.IP = addr.Addr()
			cancel()
		}
		if n.IP.IsValid() && v.reaches(n.IP) {
			v.add(n.Name, n.Addr())
		}
	}
}

// reaches reports whether an address of the metadata means the same here. That of another
// machine's loopback does not.
func (v *visit) reaches(ip netip.Addr) bool {
	first := v.targets[0].addr.Addr()
	return ip.Is4() == first.Is4() && (!ip.IsLoopback() || first.IsLoopback())
}

func (v *visit) run(ctx context.Context, servers []wire.Addr) error {
	// A base port has no streams, so the largest metadata must travel as a datagram.
	conn, err := baseport.Open(v.Transport, servers[0], v.Keys, transport.Options{DatagramBytes: transport.MaxDatagram})
	if err != nil {
		return err
	}
	defer conn.Close()
	v.base = baseport.New(conn, v.Keys)
	for _, addr := range servers {
		v.add("", addr)
	}
	for in := make([]transport.Datagram, 16); ctx.Err() == nil && !v.over(conn); {
		v.addNodes(ctx)
		v.ask()
		n, err := conn.Recv(in, askEvery)
		if err != nil {
			v.why = err
			return err
		}
		for i := 0; i < n && !v.refused(); i++ {
			v.receive(v.base.Read(&in[i]))
		}
	}
	return v.failure()
}

// refused reports whether no node will ever give its metadata.
func (v *visit) refused() bool {
	return errors.Is(v.why, errDenied) || errors.Is(v.why, login.ErrRevoked)
}

func (v *visit) failure() error {
	switch {
	case !v.answeredAt.IsZero():
		return nil
	case v.why == nil:
		return fmt.Errorf("%w at %s by %s: check the address, the firewall and the key file",
			ErrNoAnswer, strings.Join(v.Servers, ", "), strings.Replace(strings.ToUpper(v.Transport), "AUTO", "UDP or TCP", 1))
	case errors.Is(v.why, baseport.ErrOtherKey):
		return errOtherKey
	}
	return v.why
}

// over reports whether no more answers are to be awaited.
func (v *visit) over(conn transport.Conn) bool {
	wait := patience
	if conn.Stats().Stream.Dialed > 0 { // the fallback to TCP and its handshakes take time
		wait *= 2
	}
	switch {
	case v.refused():
		return true
	case v.why == nil:
		return !v.turnEnds.IsZero() && time.Now().After(v.turnEnds)
	case v.answeredAt.IsZero():
		return false
	case v.needsQuorum && v.state.checkQuorum() != nil:
		return false
	}
	return time.Since(v.answeredAt) > wait || !slices.ContainsFunc(v.state.Metadata.Nodes, func(n metadata.Node) bool {
		return !n.Removed && v.state.Nodes[n.Name] == Silent
	})
}

// ask sends the questions that are due. What is lost is asked again, and other addresses may have a
// route, so it ignores errors.
func (v *visit) ask() {
	kind, now := wire.KindBootstrap, time.Now()
	if v.base.Login() != nil {
		kind = wire.KindMetadata
	}
	for _, t := range v.targets {
		switch {
		case t.done || now.Before(t.askAt):
			continue
		case t.challenge == nil:
			_ = v.base.Greet(t.addr)
		default:
			_ = v.base.Ask(t.addr, wire.Frame{Header: wire.Header{Kind: kind, Cluster: t.challenge.Cluster, Op: t.nonce}, Body: v.body})
		}
		t.askAt = now.Add(askEvery)
	}
}

func (v *visit) receive(a baseport.Answer) {
	v.why = cmp.Or(a.Err, v.why)
	for _, t := range v.targets {
		if a.LoggedIn {
			t.askAt, v.why = time.Time{}, errKey
		}
		for _, f := range a.Frames {
			switch {
			case f.Kind == wire.KindChallenge && t.challenge == nil && t.addr == a.From:
				t.challenge, t.askAt, v.why = &f.Header, time.Time{}, cmp.Or(v.why, errKey)
			case f.Op != t.nonce:
			case f.Kind == wire.KindBootstrapReply:
				v.answered(t, &f, uint64(f.Chosen))
			case f.Kind != wire.KindMetadataReply:
			case len(f.Body) > 0:
				v.answered(t, &f, uint64(f.View))
			case login.ModeOf(&f.Header) == wire.EncryptionOff:
				v.why = errOff
			default:
				v.why = errDenied
			}
		}
	}
}

func (v *visit) answered(t *target, reply *wire.Frame, bootstrap uint64) {
	// A node that joins takes this mode. The Challenge may have been recorded, or forged with the
	// client key.
	mode := login.ModeOf(&reply.Header)
	known, got := &v.state.Metadata, metadata.ReadNews(reply.Body)
	switch {
	case got.Proof != 0: // the proof was too old, or for the other transport
		t.challenge = nil
	case bootstrap == 0:
		v.why = errNotBootstrapped
	case got.Doubtful && known.Bootstrap == 0, known.Bootstrap != 0 && bootstrap != known.Bootstrap:
		v.why = errDoubtful
	case got.Metadata.Complete() && got.Metadata.Bootstrap == bootstrap:
		if known.Bootstrap == 0 {
			*known = got.Metadata.Clone()
		}
		known.Merge(&got.Metadata)
		v.state.ballot = v.state.ballot.Max(got.Ballot)
		if got.Metadata.Merge(v.entries) {
			v.why = errUnstored
			return
		}
		if t.done = true; v.answeredAt.IsZero() {
			v.answeredAt, v.state.Encryption = time.Now(), mode
		}
		v.state.Encryption = min(v.state.Encryption, mode)
		if holder, _ := known.Node(got.Name); holder.Disk == got.Disk {
			v.state.Nodes[got.Name] = Answers
		}
	}
}

// WeakerError says that a node would send or serve in plaintext what all nodes of its cluster
// encrypt.
type WeakerError struct{ Own, Cluster wire.Encryption }

func (e *WeakerError) Error() string {
	return fmt.Sprintf("the cluster has encryption: %v, and this node has %v: set encryption: %[1]v, or --encryption %[1]v", e.Cluster, e.Own)
}
