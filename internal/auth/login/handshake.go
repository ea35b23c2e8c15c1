package login

import (
	"bytes"
	"encoding/binary"

	"github.com/flynn/noise"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

// Both frames are alone in their datagrams, and have no MAC. Header.View is a nonce that the reply
// repeats, and Header.Chosen is the proof of the client's address.
//
//	Login       ID 8 | ephemeral key 32 | zeros, encrypted   | tag 16
//	LoginReply         ephemeral key 32 | a grant, encrypted | tag 16
//	grant       revoked 1 | mode 1 | bootstrap number 8 | ticket and keys | name of the user
const (
	idBytes, keyBytes, tagBytes = 8, 32, 16
	grantHead                   = 10 + seal.LoginBytes
	// paddingBytes has room for every grant, so that no reply is larger than its request.
	paddingBytes = 256
	requestBytes = idBytes + keyBytes + paddingBytes + tagBytes
)

var suite = noise.NewCipherSuite(noise.DH25519, noise.CipherAESGCM, noise.HashSHA256)

// Grant is the answer to a login.
type Grant struct {
	// Login is zero if the credential is revoked.
	Login   seal.Login
	Revoked bool
	User    string
	// Mode is that of the node, and Bootstrap its bootstrap number, or 0 if it has none yet.
	Mode      wire.Encryption
	Bootstrap uint64
}

func (g *Grant) encode() []byte {
	b := []byte{0, byte(g.Mode)}
	if g.Revoked {
		b[0] = 1
	}
	b = g.Login.Append(binary.LittleEndian.AppendUint64(b, g.Bootstrap))
	return append(b, g.User[:min(len(g.User), paddingBytes-grantHead)]...)
}

func parseGrant(b []byte) (g Grant, ok bool) {
	if len(b) < grantHead {
		return g, false
	}
	g = Grant{Revoked: b[0] != 0, Mode: wire.Encryption(b[1]), Bootstrap: binary.LittleEndian.Uint64(b[2:]), User: string(b[grantHead:])}
	g.Login, ok = seal.ParseLogin(b[grantHead-seal.LoginBytes : grantHead])
	return g, ok || g.Revoked
}

// begin returns the state of one end. The prologue has the proof, so that a recorded request is of
// no use from another address, or minutes later.
func begin(cfg noise.Config, id wire.CredentialID, psk *[32]byte, proof wire.Op) *noise.HandshakeState {
	le := binary.LittleEndian
	cfg.Prologue = le.AppendUint64(le.AppendUint64([]byte("anode login 1"), uint64(id)), uint64(proof))
	cfg.CipherSuite, cfg.Pattern, cfg.PresharedKey = suite, noise.HandshakeKN, psk[:]
	state, err := noise.NewHandshakeState(cfg)
	if err != nil {
		panic(err) // the key has the right size
	}
	return state
}

// handshake is the client's end of one login.
type handshake struct {
	credential *Credential
	nonce      wire.View
	proof      wire.Op
	ephemeral  [keyBytes]byte
	request    []byte // the encoded frame
	state      *noise.HandshakeState
}

func newHandshake(e env.Env, c *Credential, proof wire.Op) *handshake {
	h := &handshake{credential: c, nonce: wire.View(e.Random()), proof: proof, ephemeral: env.Secret(e)}
	h.write()
	return h
}

// write makes the request. It is the same each time.
func (h *handshake) write() {
	c := h.credential
	static := noise.DHKey{Private: c.private[:], Public: c.PublicKey[:]}
	h.state = begin(noise.Config{Initiator: true, StaticKeypair: static, Random: bytes.NewReader(h.ephemeral[:])}, c.ID, &c.PSK, h.proof)
	body, _, _, err := h.state.WriteMessage(binary.LittleEndian.AppendUint64(nil, uint64(c.ID)), make([]byte, paddingBytes))
	if err != nil {
		panic(err) // it is the first message, and small
	}
	h.request = encode(wire.Header{Kind: wire.KindLogin, View: h.nonce, Chosen: h.proof, Sender: wire.ClientSender}, body)
}

// read returns the grant in the body of a reply. A forged reply does not spoil the true one.
func (h *handshake) read(body []byte) (Grant, bool) {
	payload, _, _, err := h.state.ReadMessage(nil, body)
	g, ok := parseGrant(payload)
	if err != nil || !ok {
		h.write() // package noise does not undo every failure
	}
	return g, err == nil && ok
}

// Request is the node's end of one login.
type Request struct {
	// ID is that of the credential. Nothing is proved before [Request.Verify].
	ID     wire.CredentialID
	header wire.Header
	noise  []byte
	state  *noise.HandshakeState
}

// ParseRequest reads a frame of [wire.KindLogin]. The result refers to its body until it is
// verified.
func ParseRequest(f *wire.Frame) (r Request, ok bool) {
	if len(f.Body) != requestBytes {
		return r, false
	}
	return Request{ID: wire.CredentialID(binary.LittleEndian.Uint64(f.Body)), header: f.Header, noise: f.Body[idBytes:]}, true
}

// Verify reports whether the sender has the pre-shared key of a record. It only hashes, so it is
// cheap beside [Request.Answer].
func (r *Request) Verify(record *perm.Record) bool {
	public := record.PublicKey
	r.state = begin(noise.Config{PeerStatic: public[:]}, r.ID, &record.PSK, r.header.Chosen)
	_, _, _, err := r.state.ReadMessage(nil, r.noise)
	r.noise = nil
	return err == nil
}

// Answer returns the reply to a verified request. Only the holder of the credential can read it. It
// fails if a public key is invalid.
func (r *Request) Answer(g *Grant) (datagram []byte, ok bool) {
	body, _, _, err := r.state.WriteMessage(nil, g.encode())
	if err != nil {
		return nil, false
	}
	return encode(wire.Header{Kind: wire.KindLoginReply, View: r.header.View, Chosen: r.header.Chosen}, body), true
}

func encode(h wire.Header, body []byte) []byte {
	f := wire.Frame{Header: h, Body: body}
	return append(f.AppendHeader(nil), body...)
}
