// Package baseport is the client of the nodes' base ports, for the SDK, commands and joining nodes.
// It resolves addresses, proves its own, logs in, and returns authentic answers. It has no timer
// and no receive loop: the caller chooses whom to ask, receives, and retransmits its questions.
//
// A client begins in plaintext, with a question that contains no data. It logs in when a node says
// that its encryption is not off, or that it cannot read a request. After a login it sends nothing
// in plaintext, and believes nothing that arrives so.
package baseport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"

	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

var (
	// ErrOtherKey means that an answer is not authentic under the client's keys.
	ErrOtherKey = errors.New("a server answered under another key: configure the cluster's client key")
	// ErrNotBootstrapped means that some nodes of the cluster have never run, or that none has
	// data.
	ErrNotBootstrapped = errors.New("the cluster is new and does not serve yet, or its nodes lack their volumes: start all of its nodes; `anode health` on a node says what is missing")

	errNoLogin = errors.New("the cluster encrypts, and no node has answered the login")
)

// Client talks to base ports through a connection. One goroutine at a time may use it.
type Client struct {
	env   env.Env
	conn  transport.Conn
	out   *transport.Outbox
	keys  wire.Keys
	login *login.Client
	// asNode is nil without the replica key. With it, the client needs no login.
	asNode *seal.Cipher
	ports  map[wire.Addr]*port // those that were asked or added
	proof  wire.Op             // the latest one from any node
	nonce  wire.View           // of the latest question
	// See [Client.Follow].
	following bool
	bootstrap uint64
}

// port is what the client knows about a port of a node. For that of a replica, only base is used.
type port struct {
	base  wire.Addr
	proof wire.Op // of the client's address, see [wire.AddressProofs]
	mode  wire.Encryption
	// foreign is for the login that a node of another bootstrap has given here, or nil. That node
	// may have other keys than the client's cluster, so its login serves only to ask it.
	foreign *seal.Cipher
}

// New returns a client with the keys of a key file. The client key may be a credential.
func New(conn transport.Conn, keys wire.Keys) *Client {
	e := env.Of(conn)
	return &Client{env: e, conn: conn, out: transport.NewOutbox(0), keys: keys, login: login.NewClient(e, keys),
		asNode: seal.NewCipher(seal.ForNode(keys, wire.EncryptionOn), e), ports: map[wire.Addr]*port{}}
}

// Follow says that the caller has found its cluster, whose bootstrap number may still be 0. If that
// begins to encrypt later, the client goes on in plaintext until it has a login.
func (c *Client) Follow(bootstrap uint64) { c.following, c.bootstrap = true, bootstrap }

// Proof returns the latest proof of the client's address. Replicas accept it, too.
func (c *Client) Proof() wire.Op { return c.proof }

// Login returns the keys of the present login, or nil.
func (c *Client) Login() *seal.Keys { return c.login.Cipher().Keys() }

// LoginFailure returns an error if a node asks for a login and does not answer it.
func (c *Client) LoginFailure() error {
	if addr, ok := c.login.Unanswered(c.env.Now()); ok {
		return fmt.Errorf("%v: %w", addr, login.ErrUnknown)
	}
	return nil
}

// AddPort says which node has a port, like [transport.ClientConn.AddPort].
func (c *Client) AddPort(base, addr wire.Addr) {
	c.port(addr).base = base
	if tunnels, ok := c.conn.(*transport.ClientConn); ok {
		tunnels.AddPort(base, addr)
	}
}

// KeepPorts forgets all ports but the wanted ones.
func (c *Client) KeepPorts(wanted map[wire.Addr]bool) {
	maps.DeleteFunc(c.ports, func(addr wire.Addr, _ *port) bool { return !wanted[addr] })
	if tunnels, ok := c.conn.(*transport.ClientConn); ok {
		tunnels.KeepPorts(wanted)
	}
}

func (c *Client) port(addr wire.Addr) *port {
	if c.ports[addr] == nil {
		c.ports[addr] = &port{base: addr, proof: c.proof}
	}
	return c.ports[addr]
}

// Ask sends questions in one datagram, with the proof of the client's address. A node answers only
// the last one that it knows.
func (c *Client) Ask(to wire.Addr, questions ...wire.Frame) error {
	return c.send(to, c.port(to).proof, questions...)
}

// Greet asks for a Challenge, which has the cluster's ID. It sends no proof, because the node would
// then report the holder of a replica key as a client that does not encrypt.
func (c *Client) Greet(to wire.Addr) error {
	return c.send(to, 0, wire.Frame{Header: wire.Header{Kind: wire.KindTopology, Sender: wire.ClientSender}})
}

func (c *Client) send(to wire.Addr, proof wire.Op, questions ...wire.Frame) error {
	p := c.port(to)
	c.out.SetCipher(cmp.Or(p.foreign, c.login.Cipher()))
	if c.asNode != nil && p.mode != wire.EncryptionOff {
		c.out.SetCipher(c.asNode)
	}
	for _, f := range questions {
		f.Chosen, c.nonce = proof, f.View
		if err := c.out.Put(to, &f, c.keys.For(f.Kind)); err != nil {
			return err
		}
	}
	return c.out.Flush(c.conn)
}

// Answer is what a datagram has brought. It may be nothing.
type Answer struct {
	From wire.Addr
	// Frames are authentic, but may be old: the caller checks their nonces.
	Frames []wire.Frame
	// Again says that From has given a proof or a login, and will now answer the last question.
	// LoggedIn says that the result of [Client.Login] has changed.
	Again, LoggedIn bool
	// Err says why questions may stay unanswered. Only [login.ErrRevoked] is certain and final.
	Err error
}

// Read takes a datagram from a base port, or one for which [login.Concerns] is true. It decrypts
// the datagram in place.
func (c *Client) Read(in *transport.Datagram) Answer {
	if login.Concerns(in.Data) {
		return c.readLogin(in)
	}
	a, p := Answer{From: in.Addr}, cmp.Or(c.ports[in.Addr], &port{})
	_, bad := transport.EachWith(in.Data, c.keys, cmp.Or(c.asNode, p.foreign, c.login.Cipher()), func(f wire.Frame) {
		p.mode = login.ModeOf(&f.Header)
		if f.Kind == wire.KindChallenge || f.Kind == wire.KindTopologyReply {
			if f.Ticket.Plaintext() && p.mode != wire.EncryptionOff && c.asNode == nil {
				c.login.Prompt(c.conn, c.env.Now(), in.Addr, f.Chosen)
				if !c.following {
					a.Err = errNoLogin
					return
				}
			}
			a.Again = a.Again || f.Kind == wire.KindChallenge && f.Chosen != p.proof
			p.proof, c.proof = f.Chosen, f.Chosen
		}
		a.Frames = append(a.Frames, f)
	})
	if bad == transport.RejectMAC && c.Login() == nil { // otherwise it may be a late answer in plaintext
		a.Err = ErrOtherKey
	}
	return a
}

func (c *Client) readLogin(in *transport.Datagram) Answer {
	got := c.login.Read(c.conn, c.env.Now(), in.Data)
	if got.Unreadable != nil {
		return Answer{From: in.Addr, Err: c.unreadable(in.Addr, got.Unreadable)}
	}
	g := got.Grant
	if g == nil {
		return Answer{}
	}
	p, own := c.port(got.Port), c.bootstrap == 0 || g.Bootstrap == c.bootstrap
	switch {
	case g.Revoked && own:
		return Answer{From: got.Port, Err: g.Err()}
	case g.Revoked:
		return Answer{}
	case own:
		c.login.Use(g)
		p.foreign, c.proof = nil, got.Proof
	default:
		p.foreign = g.Cipher(c.env)
	}
	p.proof = got.Proof
	return Answer{From: got.Port, Again: true, LoggedIn: own}
}

// unreadable logs in at a node that could not read a request. Anybody can forge such a header, so
// it must come from a known port, or repeat the nonce: a node may have several addresses.
func (c *Client) unreadable(from wire.Addr, h *wire.Header) error {
	p := c.ports[from]
	if p == nil && h.View != 0 && h.View == c.nonce {
		p = &port{base: from}
	}
	switch {
	case p == nil || !login.Outdates(h, cmp.Or(p.foreign, c.login.Cipher())):
		return nil
	case c.asNode != nil:
		return ErrOtherKey
	}
	c.login.Prompt(c.conn, c.env.Now(), p.base, cmp.Or(h.Chosen, c.proof)) // a replica sends no proof
	return c.login.Err()
}
