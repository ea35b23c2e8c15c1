// Package remote reads the directory from the base ports of nodes, and adds facts to it. Commands
// and joining nodes use it. It needs UDP. If the cluster has keys, it needs both keys of the key
// file, or, unless encryption is off, the credential of an admin.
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

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/login"
	"github.com/anodekv/anode/internal/seal"
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
)

const (
	// askEvery is how often a question is repeated.
	askEvery = 25 * time.Millisecond
	// patience is how long to wait for the other nodes once the first has answered.
	patience = 500 * time.Millisecond
)

// Errors of [Cluster.Read] and [Cluster.Publish].
var (
	ErrOld      = errors.New("the nodes that answer run a version whose members cannot change: upgrade all nodes")
	ErrNoAnswer = errors.New("no node answers")

	errUnfounded = errors.New("the cluster is new and does not serve yet: start all of its nodes")
	errDoubtful  = errors.New("the node that answers may have the data directory of another founding of the cluster: ask another one")
	errKey       = errors.New("a node accepts the client key, but not the replica key: use the key file of the nodes")
	errOtherKey  = errors.New("a node answers under another key: use the key file of the nodes")
	errDenied    = errors.New("denied: only an admin may plan or change the members of shards: use the key file of the nodes, or the credential of an admin")
	errUnstored  = errors.New("no node has stored the change: look at their disks and logs")
)

// Cluster says how to reach a cluster.
type Cluster struct {
	// Servers are some nodes, as host:port. One that answers is enough.
	Servers []string
	// Keys are those of the key file. Without a replica key, the client key is used to log in.
	Keys wire.Keys
	// LookUp is that of a [hosts.Resolver].
	LookUp func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Presence says whether a node has answered.
type Presence uint8

// The presences.
const (
	// Silent: it has not. Perhaps another node has answered at its address.
	Silent Presence = iota
	// Old: a version without facts about nodes has answered at its address.
	Old
	// Answers: it has answered under its name. After [Cluster.Publish], it has the facts on disk.
	Answers
)

// State is what the nodes have answered.
type State struct {
	// Directory has the facts of all answers.
	Directory directory.Directory
	// Nodes lacks those that are silent.
	Nodes map[string]Presence
	// Encryption is the weakest mode of the nodes that have given their directory.
	Encryption wire.Encryption
}

// Read asks the servers, and then all nodes of the directory. It waits for a first answer until the
// context ends, and half a second more if some node is silent.
func (c Cluster) Read(ctx context.Context) (State, error) {
	return c.Publish(ctx, &directory.Directory{})
}

// Publish gives the nodes a directory that was read and then changed. It succeeds if at least one
// node has synced its facts, or later ones; this node tells the others. It waits like
// [Cluster.Read]. The caller sees in the result whether another plan has won.
func (c Cluster) Publish(ctx context.Context, facts *directory.Directory) (State, error) {
	v := visit{Cluster: c, facts: facts, state: State{Directory: facts.Clone(), Nodes: map[string]Presence{}}, resolver: hosts.Resolver{LookUp: c.LookUp},
		login: login.NewClient(c.Keys), asNode: seal.NewCipher(seal.ForNode(c.Keys, wire.EncryptionOn), nil)}
	if err := v.addServers(ctx); err != nil {
		return State{}, err
	}
	local := netip.IPv6Unspecified()
	if v.targets[0].addr.Addr().Is4() {
		local = netip.IPv4Unspecified()
	}
	conn, err := transport.ListenDatagrams(netip.AddrPortFrom(local, 0), transport.Options{})
	if err != nil {
		return State{}, err
	}
	defer conn.Close()
	if err := v.run(ctx, conn); err != nil {
		return State{}, err
	}
	return v.state, nil
}

// visit is one round of questions.
type visit struct {
	Cluster
	facts    *directory.Directory
	state    State
	resolver hosts.Resolver
	// asNode is nil without the replica key. Then the visit logs in, if it can.
	asNode  *seal.Cipher
	login   *login.Client
	targets []*target
	added   []directory.Node // the facts from which there are targets
	// answeredAt is when the first node gave its directory, and oldAt when the first old one
	// answered.
	answeredAt, oldAt time.Time
	// why is the likely reason for which no node has given its directory.
	why error
	// refused is why no node ever will.
	refused error
}

// target is an address to ask. A question for the topology brings the cluster ID and a proof of the
// sender's address. The question for the directory needs both.
type target struct {
	addr    wire.Addr
	name    string // empty for a server
	nonce   wire.Op
	cluster wire.ClusterID
	proof   wire.Op
	mode    wire.Encryption
	askAt   time.Time
	done    bool
}

func (v *visit) add(name string, addr wire.Addr) {
	v.targets = append(v.targets, &target{addr: addr, name: name, nonce: wire.Op(rand.Uint64() | 1)})
}

func (v *visit) addServers(ctx context.Context) error {
	var names []string
	var ports []uint16
	for _, server := range v.Servers {
		host, port, err := Split(server)
		if err != nil {
			return err
		}
		names, ports = append(names, host), append(ports, port)
	}
	why := errors.New("no server is named")
	for i, found := range v.resolver.Resolve(ctx, names) {
		if found.Err != nil {
			why = fmt.Errorf("resolve %s: %w", names[i], found.Err)
			continue
		}
		v.add("", netip.AddrPortFrom(found.Addr, ports[i]))
	}
	if len(v.targets) == 0 {
		return why
	}
	return nil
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

// addNodes adds the nodes of the directory that are not asked yet.
func (v *visit) addNodes(ctx context.Context) {
	for _, n := range v.state.Directory.Nodes {
		if n.Removed || slices.Contains(v.added, n) {
			continue
		}
		v.added = append(v.added, n)
		if !n.IP.IsValid() {
			limited, cancel := context.WithTimeout(ctx, patience)
			n.IP = v.resolver.Resolve(limited, []string{n.Host})[0].Addr
			cancel()
		}
		if n.IP.IsValid() && v.reaches(n.IP) {
			v.add(n.Name, n.Addr())
		}
	}
}

// reaches reports whether an address of the directory means the same here. That of another
// machine's loopback does not.
func (v *visit) reaches(ip netip.Addr) bool {
	first := v.targets[0].addr.Addr()
	return ip.Is4() == first.Is4() && (!ip.IsLoopback() || first.IsLoopback())
}

func (v *visit) run(ctx context.Context, conn transport.Conn) error {
	out, in := transport.NewOutbox(transport.LimitBytes), make([]transport.Datagram, 16)
	for ctx.Err() == nil && v.refused == nil && !v.over() {
		v.addNodes(ctx)
		for _, t := range v.targets {
			if now := time.Now(); !t.done && !now.Before(t.askAt) {
				t.askAt = now.Add(askEvery)
				f := v.question(t)
				if limit := wire.MaxBody - seal.ClientOverhead; len(f.Body) > limit {
					return fmt.Errorf("the directory would take %d bytes, more than the %d of one frame: use shorter names, or fewer replicas", len(f.Body), limit)
				}
				if out.SetCipher(v.login.Cipher()); v.asNode != nil && t.mode != wire.EncryptionOff {
					out.SetCipher(v.asNode)
				}
				_ = out.Put(t.addr, &f, v.Keys.For(f.Kind)) // what is lost is asked again
				_ = out.Flush(conn)                         // the other addresses may have a route
			}
		}
		n, err := conn.Recv(in, askEvery)
		if err != nil {
			return err
		}
		for _, d := range in[:n] {
			v.read(conn, &d)
		}
	}
	switch {
	case !v.answeredAt.IsZero():
		return nil
	case v.refused != nil:
		return v.refused
	case !v.oldAt.IsZero():
		return ErrOld
	case v.why != nil:
		return v.why
	}
	return fmt.Errorf("%w at %s by UDP: check the address, the firewall and the key file", ErrNoAnswer, strings.Join(v.Servers, ", "))
}

// over reports whether no more answers are to be awaited.
func (v *visit) over() bool {
	if v.answeredAt.IsZero() {
		return !v.oldAt.IsZero() && time.Since(v.oldAt) > patience
	}
	return time.Since(v.answeredAt) > patience || !slices.ContainsFunc(v.state.Directory.Nodes, func(n directory.Node) bool {
		return !n.Removed && v.state.Nodes[n.Name] == Silent
	})
}

func (v *visit) question(t *target) wire.Frame {
	if t.proof == 0 {
		return wire.Frame{Header: wire.Header{Kind: wire.KindTopology, Sender: wire.ClientSender}}
	}
	kind := wire.KindFounding
	if v.login.Cipher() != nil {
		kind = wire.KindDirectory
	}
	return wire.Frame{
		Header: wire.Header{Kind: kind, Cluster: t.cluster, Op: t.nonce, Chosen: t.proof},
		Body:   wire.AppendValue(nil, &directory.News{Directory: *v.facts}),
	}
}

func (v *visit) read(conn transport.Conn, d *transport.Datagram) {
	if login.Concerns(d.Data) {
		v.readLogin(conn, d)
		return
	}
	_, bad := transport.EachWith(d.Data, v.Keys, cmp.Or(v.asNode, v.login.Cipher()), func(f wire.Frame) {
		if f.Kind == wire.KindChallenge && f.Ticket.Clear() && v.asNode == nil && login.ModeOf(&f.Header) != wire.EncryptionOff {
			v.login.Prompt(conn, time.Now(), d.Addr, f.Chosen)
		} else {
			v.receive(d.Addr, &f)
		}
	})
	if bad == transport.RejectMAC && v.login.Cipher() == nil {
		v.why = errOtherKey
	}
}

func (v *visit) readLogin(conn transport.Conn, d *transport.Datagram) {
	switch a := v.login.Read(conn, time.Now(), d.Data); {
	case a.Grant != nil && a.Grant.Revoked:
		v.refused = a.Grant.Err()
	case a.Grant != nil:
		v.login.Use(a.Grant)
		for _, t := range v.targets {
			t.askAt = time.Time{}
		}
	case a.Unreadable == nil || !slices.ContainsFunc(v.targets, func(t *target) bool { return t.at(d.Addr) }):
	case v.asNode != nil:
		v.why = errOtherKey
	case login.Outdates(a.Unreadable, v.login.Cipher()):
		v.why = v.login.Err()
		v.login.Prompt(conn, time.Now(), d.Addr, a.Unreadable.Chosen)
	}
}

// at reports whether an answer from an address can be the target's.
func (t *target) at(from wire.Addr) bool {
	return t.addr == from || t.addr.Addr().IsUnspecified() && t.addr.Port() == from.Port()
}

func (v *visit) receive(from wire.Addr, f *wire.Frame) {
	for _, t := range v.targets {
		switch {
		case f.Kind == wire.KindChallenge && t.proof == 0 && t.at(from):
			t.cluster, t.proof, t.mode, t.askAt = f.Cluster, f.Chosen, login.ModeOf(&f.Header), time.Time{}
			if v.why == nil {
				v.why = errKey
			}
		case f.Kind == wire.KindFoundingReply && f.Op == t.nonce:
			v.answered(t, f, uint64(f.Chosen))
		case f.Kind != wire.KindDirectoryReply || f.Op != t.nonce:
		case len(f.Body) > 0:
			v.answered(t, f, uint64(f.View))
		case t.mode == wire.EncryptionOff:
			v.why = errKey
		default:
			v.refused = errDenied
		}
	}
}

func (v *visit) answered(t *target, reply *wire.Frame, founding uint64) {
	// A node that joins takes this mode. The Challenge may have been recorded, or forged with the
	// client key.
	t.mode = login.ModeOf(&reply.Header)
	known, got := &v.state.Directory, directory.ReadNews(reply.Body)
	switch {
	case got.Proof != 0:
		t.proof = got.Proof
	case founding == 0:
		v.why = errUnfounded
	case got.Doubtful && known.Founding == 0, known.Founding != 0 && founding != known.Founding:
		v.why = errDoubtful
	case got.Name == "":
		if t.done = true; v.oldAt.IsZero() {
			v.oldAt = time.Now()
		}
		if t.name != "" && v.state.Nodes[t.name] == Silent {
			v.state.Nodes[t.name] = Old
		}
	case got.Directory.Complete() && got.Directory.Founding == founding:
		if known.Founding == 0 {
			*known = got.Directory.Clone()
		}
		known.Merge(&got.Directory)
		if got.Directory.Merge(v.facts) {
			v.why = errUnstored
			return
		}
		if t.done = true; v.answeredAt.IsZero() {
			v.answeredAt, v.state.Encryption = time.Now(), t.mode
		}
		v.state.Encryption = min(v.state.Encryption, t.mode)
		if holder, _ := known.Node(got.Name); holder.Disk == got.Disk {
			v.state.Nodes[got.Name] = Answers
		}
	}
}
