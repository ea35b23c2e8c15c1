package login

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// Errors that say why a client has no login.
var (
	ErrRevoked = errors.New("the credential is revoked: ask an administrator for a new one, see `anode user`")
	ErrNoKey   = errors.New("the cluster has keys, and none is configured: use the key file with its client key, or with a user's credential")
	ErrUnknown = errors.New("a node answers, and does not accept the key: it is neither the client key of this cluster nor the credential of one of its users, see `anode user list`")
)

// Client logs in when a node prompts it to. It has no timer: its owner retransmits its own
// requests, and each answer that asks for a login retries the login. One goroutine at a time may
// use it.
type Client struct {
	env         env.Env
	key, also   wire.Key
	credentials map[wire.Key]*Credential // made when they are needed
	attempts    map[wire.Addr]*attempt   // by base port
	grantedAt   time.Time

	grant  Grant
	cipher *seal.Cipher
}

// attempt is a login at one node.
type attempt struct {
	proof      wire.Op
	sentAt     time.Time
	repeated   bool
	handshakes []*handshake // of key, and later of also
}

// NewClient returns a client with the client keys of a key file. The first may be a credential.
func NewClient(e env.Env, keys wire.Keys) *Client {
	return &Client{env: e, key: keys.Client, also: keys.AcceptOnly.Client, credentials: map[wire.Key]*Credential{}, attempts: map[wire.Addr]*attempt{}}
}

// Use makes a grant the client's login.
func (c *Client) Use(g *Grant) { c.grant, c.cipher = *g, g.Cipher(c.env) }

// Cipher returns a cipher for base ports.
func (g *Grant) Cipher(e env.Env) *seal.Cipher {
	return seal.NewCipher(seal.ForClient(g.Login), e)
}

// Cipher returns the cipher for base ports. It is nil before the first login, and never afterwards.
func (c *Client) Cipher() *seal.Cipher { return c.cipher }

// Err returns the error of a grant for a revoked credential, or nil.
func (g *Grant) Err() error {
	if g.Revoked {
		return fmt.Errorf("user %q: %w", g.User, ErrRevoked)
	}
	return nil
}

// Err returns the likely reason for which a client that was prompted has no login.
func (c *Client) Err() error {
	if c.key.Zero() {
		return ErrNoKey
	}
	return ErrUnknown
}

// Unanswered returns the base port of a node that has lately left several requests unanswered.
func (c *Client) Unanswered(now time.Time) (port wire.Addr, ok bool) {
	for _, port := range slices.SortedFunc(maps.Keys(c.attempts), wire.Addr.Compare) {
		if a := c.attempts[port]; a.repeated && now.Sub(a.sentAt) < 2*times.LoginAgain {
			return port, true
		}
	}
	return port, false
}

// Prompt logs in at the base port of a node that has asked for it. Only this node is sure to give a
// ticket that it can read. proof is that of the client's address, as far as it is known.
func (c *Client) Prompt(conn transport.Sender, now time.Time, port wire.Addr, proof wire.Op) {
	if c.key.Zero() || now.Sub(c.grantedAt) < times.LoginAgain {
		return
	}
	a := c.attempts[port]
	if a == nil {
		a = &attempt{proof: proof}
		if c.attempts[port] = a; len(c.attempts) > 1 {
			return // the login at the other node will probably do
		}
	}
	if now.Sub(a.sentAt) < times.LoginRepeat {
		return
	}
	switch len(a.handshakes) {
	case 0:
		a.handshakes = append(a.handshakes, newHandshake(c.env, c.credential(c.key), a.proof))
	case 1: // the node may have given up the first key
		if !c.also.Zero() && c.grant.Login.Ticket.Credential == 0 {
			a.handshakes = append(a.handshakes, newHandshake(c.env, c.credential(c.also), a.proof))
		}
	}
	a.sentAt, a.repeated = now, !a.sentAt.IsZero()
	for _, h := range a.handshakes {
		h.send(conn, port)
	}
}

func (h *handshake) send(conn transport.Sender, port wire.Addr) {
	_ = conn.Send([]transport.Datagram{{Addr: port, Data: h.request}}) // the next prompt retries it
}

func (c *Client) credential(key wire.Key) *Credential {
	if c.credentials[key] == nil {
		c.credentials[key] = new(NewCredential(key.Bytes()))
	}
	return c.credentials[key]
}

// Concerns reports whether a datagram is one for [Client.Read].
func Concerns(datagram []byte) bool {
	kind := wire.KindOf(datagram)
	return kind == wire.KindLoginReply || kind == wire.KindUnreadable
}

// Answer is what [Client.Read] has found. It may be nothing.
type Answer struct {
	// Grant comes from the base port Port, which has accepted Proof for the client's address. The
	// owner decides whether to use it.
	Grant *Grant
	Port  wire.Addr
	Proof wire.Op
	// Unreadable is the header with which somebody says that it could not read another request.
	Unreadable *wire.Header
}

// Read takes a datagram about logins.
func (c *Client) Read(conn transport.Sender, now time.Time, datagram []byte) Answer {
	f, _, _, err := wire.Parse(datagram)
	if err != nil {
		return Answer{}
	}
	for port, a := range c.attempts {
		for i, h := range a.handshakes {
			switch {
			case h.nonce != f.View:
				continue
			case f.Kind == wire.KindUnreadable && f.Chosen != h.proof:
				a.proof, a.handshakes[i] = f.Chosen, newHandshake(c.env, h.credential, f.Chosen)
				a.handshakes[i].send(conn, port)
			case f.Kind == wire.KindLoginReply:
				if g, ok := h.read(f.Body); ok {
					clear(c.attempts)
					if c.grantedAt = now; c.usable(&g, i > 0) {
						return Answer{Grant: &g, Port: port, Proof: h.proof}
					}
				}
			}
			return Answer{}
		}
	}
	if f.Kind == wire.KindUnreadable {
		return Answer{Unreadable: &f.Header}
	}
	return Answer{}
}

// usable reports whether a grant may become the client's login, or end the client.
func (c *Client) usable(g *Grant, byAlso bool) bool {
	id := g.Login.Ticket.Credential
	switch {
	case byAlso && (g.Revoked || id != 0): // the second key is only ever a client key
		return false
	case g.Revoked:
		return true
	case c.cipher != nil: // the sessions belong to the credential
		return id == c.grant.Login.Ticket.Credential
	}
	// A node that is off prompts nobody. So that was forged.
	return id != 0 || g.Mode != wire.EncryptionOff
}

// Outdates reports whether the header of an Unreadable is about the present login of a cipher, or
// about a request in plaintext if that is nil.
func Outdates(h *wire.Header, c *seal.Cipher) bool { return uint64(h.Op) == c.Keys().Ticket().Random }

// ModeOf returns the mode of the node that has sent an answer from its base port. A Challenge
// repeats no nonce, so it may be old.
func ModeOf(h *wire.Header) wire.Encryption { return wire.Encryption(min(h.Shard, 255)) }

// SetMode is the node's counterpart of [ModeOf].
func SetMode(h *wire.Header, mode wire.Encryption) { h.Shard = wire.ShardID(mode) }
