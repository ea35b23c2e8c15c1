package seal

import (
	"bytes"
	"reflect"

	"github.com/anodekv/anode/internal/wire"
)

const bootstrap = 99

func key(b byte) wire.Key { return wire.NewKey([wire.KeySize]byte{b}) }

var (
	file = wire.Keys{Replica: key(1), Client: key(2)}
	// base are the keys of a node's base port, and ports those of its replicas.
	base  = ForNode(file, wire.EncryptionRequired)
	ports = base.Bootstrapped(bootstrap)
	alice = issue(base, 7, file.Client, 0x1122334455667788)
)

func issue(k *Keys, id wire.CredentialID, client wire.Key, random uint64) Login {
	l, ok := k.Issue(id, client, random)
	if !ok {
		panic("the node does not accept the client key")
	}
	return l
}

func newNode() *Cipher          { return NewCipher(ports, nil) }
func newClient(l Login) *Cipher { return NewCipher(ForClient(l).Bootstrapped(bootstrap), nil) }

// frame returns a frame with size bytes after its readable head. It has alice's ticket unless it is
// for a node.
func frame(kind wire.Kind, size int) wire.Frame {
	f := wire.Frame{Header: wire.Header{Kind: kind, Cluster: 1, Shard: 2, View: 3, Op: 4, Chosen: 5}}
	f.Body = append(make([]byte, clearBytes(kind)), bytes.Repeat([]byte("hello"), size/5+1)[:size]...)
	if !kind.FromReplica() {
		f.Ticket = alice.Ticket
	}
	return f
}

// forms has a kind for each form and direction of frames.
var forms = []wire.Kind{wire.KindEntries, wire.KindAccept, wire.KindRead, wire.KindReadReply, wire.KindPropose, wire.KindNoted, wire.KindConnect}

// ends returns new ciphers for the sender and the receiver of a kind.
func ends(kind wire.Kind) (from, to *Cipher) {
	switch {
	case kind.FromReplica():
		return newNode(), newNode()
	case kind.ToClient():
		return newNode(), newClient(alice)
	}
	return newClient(alice), newNode()
}

func encrypt(c *Cipher, f wire.Frame) []byte {
	return must(c.Sender(&f)).Append(nil, &f, file.Replica)
}

// open decrypts a copy of an encoded frame.
func open(c *Cipher, raw []byte) (wire.Frame, bool) {
	f, raw, _, err := wire.Parse(bytes.Clone(raw))
	ok := err == nil && c.Open(&f, raw)
	return f, ok
}

// arrives reports whether a frame decrypts to what was sent.
func arrives(from, to *Cipher, f wire.Frame) bool {
	got, ok := open(to, encrypt(from, f))
	return ok && same(got, f)
}

func same(got, sent wire.Frame) bool {
	got.MAC = 0
	return reflect.DeepEqual(got, sent)
}

func parse(raw []byte) wire.Frame {
	f, _, _, err := wire.Parse(raw)
	return must(f, err)
}

func envelope(raw []byte) Envelope {
	e, _ := EnvelopeOf(new(parse(raw)))
	return e
}
