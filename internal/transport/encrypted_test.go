package transport

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

var (
	nodeSecrets = seal.ForNode(bothKeys, wire.EncryptionRequired).Bootstrapped(9)
	// userKeys are what a user has in place of the client key.
	userKeys = wire.Keys{Client: wire.NewKey([wire.KeySize]byte{77})}
)

// loggedIn returns the keys of a client with that credential.
func loggedIn(id wire.CredentialID) *seal.Keys {
	l, _ := nodeSecrets.Issue(id, clientKey, 1<<40)
	return seal.ForClient(l).Bootstrapped(9)
}

func encrypting(keys *seal.Keys) *Outbox {
	o := NewOutbox(0)
	o.SetCipher(seal.NewCipher(keys, nil))
	return o
}

// encryptionRules has the check for each mutant. A check returns what is wrong, or "".
var encryptionRules = map[string]func(*testing.T) string{
	"client-believes-clear":   clearIsBelieved,
	"packed-by-clear-size":    packedWrong,
	"unreadable-is-packed":    packedWrong,
	"invitation-for-any-user": invitationIsBorrowed,
	"tunnel-needs-only-an-id": strangerOpensTunnel,
	"tunnel-for-unknown-id":   strangerOpensTunnel,
}

func TestRulesOfEncryption(t *testing.T) {
	for name, wrong := range encryptionRules {
		if how := wrong(t); how != "" {
			t.Errorf("%s: %s", name, how)
		}
	}
}

// clearIsBelieved shows a reply in plaintext, which any holder of the client key can make, to a
// client that has logged in. A node takes both forms.
func clearIsBelieved(t *testing.T) string {
	takes := func(keys *seal.Keys, kind wire.Kind) bool {
		good, _ := EachWith(sealed(t, kind, bothKeys.For(kind)), bothKeys, seal.NewCipher(keys, nil), func(wire.Frame) {})
		return good == 1
	}
	if takes(loggedIn(0), wire.KindReadReply) {
		return "a client believes a reply in clear after its login"
	}
	if !takes(nodeSecrets, wire.KindAccept) || !takes(nodeSecrets, wire.KindRead) {
		return "a node refuses a frame in clear"
	}
	return ""
}

// packedWrong fills datagrams with replies for two logins at one address.
func packedWrong(t *testing.T) string {
	o, c := encrypting(nodeSecrets), &tape{}
	const half = LimitBytes/2 - seal.ClientOverhead
	for i, size := range []int{half, half, half, half + 1, wire.HeaderSize, wire.HeaderSize} {
		f := frame(wire.KindReadReply, wire.Op(i), size)
		if f.Ticket = loggedIn(wire.CredentialID(i % 2)).Ticket(); i == 4 {
			f.Kind, f.Ticket = wire.KindUnreadable, wire.Ticket{}
		}
		put(t, o, red, f)
	}
	_ = o.Flush(c)
	var got string
	for _, d := range c.sent {
		_, bad := EachWith(d.Data, bothKeys, seal.NewCipher(nodeSecrets, nil), func(f wire.Frame) {
			got += fmt.Sprintf("%d/%d ", f.Op, uint64(f.Ticket.Credential))
		})
		if got += "| "; bad != RejectNone || len(d.Data) > LimitBytes {
			return fmt.Sprintf("a datagram of %d bytes: %v", len(d.Data), bad)
		}
	}
	if got != "0/0 1/1 | 2/0 | 3/1 | 4/0 | 5/1 | " {
		return got
	}
	return ""
}

func TestTheLargestBodyIsEncryptedOnceForAll(t *testing.T) {
	o, c := encrypting(nodeSecrets), &tape{}
	f := frame(wire.KindEntries, 1, wire.HeaderSize+wire.MaxStreamBody)
	if err := o.PutAll([]wire.Addr{red, green}, f, replicaKey); err != nil {
		t.Fatal(err)
	}
	_ = o.Flush(c)
	if len(c.sent) != 2 || !bytes.Equal(c.sent[0].Data, c.sent[1].Data) || len(c.sent[0].Data) > MaxStreamed {
		t.Fatalf("%d datagrams", len(c.sent))
	}
	if _, bad := Each(c.sent[0].Data, bothKeys, func(wire.Frame) {}); bad != RejectMAC {
		t.Errorf("without a cipher: %v", bad)
	}
	var body []byte
	if _, bad := EachWith(c.sent[0].Data, bothKeys, seal.NewCipher(nodeSecrets, nil), func(f wire.Frame) { body = f.Body }); !bytes.Equal(body, f.Body) {
		t.Errorf("%d bytes have arrived: %v", len(body), bad)
	}
}

func listenForUsers(t *testing.T) *dualConn {
	o := optionsWith(bothKeys)
	o.Secrets = func() *seal.Keys { return nodeSecrets }
	node, err := listen(address("127.0.0.1", nil), o, defaultTimeouts)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	return node.(*dualConn)
}

// carry retransmits a frame until its body arrives. Both owners receive meanwhile.
func carry(t *testing.T, from, to Conn, sender, receiver *seal.Keys, f *wire.Frame) {
	t.Helper()
	o, cipher, in := encrypting(sender), seal.NewCipher(receiver, nil), make([]Datagram, 4)
	arrived, sentAt := false, time.Time{}
	eventually(t, f.Kind.String()+" does not arrive", func() bool {
		if time.Since(sentAt) > 100*time.Millisecond {
			sentAt = time.Now()
			put(t, o, to.Local(), f)
			_ = o.Flush(struct{ Conn }{from}) // a program may wrap its Conn
		}
		_, _ = from.Recv(in, 0)
		n, _ := to.Recv(in, 0)
		for _, d := range in[:n] {
			EachWith(d.Data, wire.Keys{}, cipher, func(got wire.Frame) { arrived = arrived || bytes.Equal(got.Body, f.Body) })
		}
		return arrived
	})
}

func TestAUserOpensStreamsWithoutTheClientKey(t *testing.T) {
	user := loggedIn(7)
	// After a small request, the node has to ask for a stream.
	for _, size := range []int{100, 100_000} {
		node := listenForUsers(t)
		client, err := Open(address("127.0.0.1", nil), optionsWith(userKeys))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close() })
		carry(t, client, node, user, nodeSecrets, frame(wire.KindSubmit, 1, size))
		reply := frame(wire.KindReadReply, 2, 100_000)
		reply.Ticket = user.Ticket()
		carry(t, node, client, nodeSecrets, user, reply)
	}
}

// invitationIsBorrowed shows an invitation, which travels in plaintext, under another credential.
func invitationIsBorrowed(t *testing.T) string {
	s := listenForUsers(t).streams
	who := s.invitation(red, 7)
	for id, want := range map[wire.CredentialID]connClass{7: fromClient, 8: unauthenticated, 0: unauthenticated} {
		hello := wire.Frame{Header: wire.Header{Kind: wire.KindClientHello}, Body: who[:], Ticket: loggedIn(id).Ticket()}
		if _, class := s.identify(&hello, green); class != want {
			return fmt.Sprintf("credential %v with an invitation for 7: class %v", id, class)
		}
	}
	return ""
}

// strangerOpensTunnel opens tunnels with a user's credential, and with only parts of one.
func strangerOpensTunnel(t *testing.T) string {
	n := startGateway(t, calm)
	id, psk := seal.Identity(userKeys.Client.Bytes())
	n.SetUsers(func(asked wire.CredentialID) ([32]byte, bool) {
		if asked != id {
			return [32]byte{}, false
		}
		return psk, true
	})
	client := newClientConn(nil, userKeys, calm)
	defer client.Close()
	if err := client.newConn(n.connect(t, "127.0.0.1"), dialed, n.addr).hello(wire.KindClientHello, &identity{}); err != nil {
		return "a user gets no tunnel: " + err.Error()
	}
	for what, claimed := range map[string]wire.CredentialID{"the ID of a user": id, "an unknown ID": id + 1} {
		conn, in := intruder(t, gatewayAt{addr: n.addr}, func(number uint64) []byte {
			f := wire.Frame{Header: wire.Header{Kind: wire.KindClientHello, Op: wire.Op(number)}, Body: make([]byte, identityBytes)}
			binary.LittleEndian.PutUint64(f.Body, uint64(claimed))
			binary.LittleEndian.PutUint64(f.Body[8:], userMAC(&f, seal.TunnelKey([32]byte{})))
			return sealWith(&f, userKeys.Client)
		})
		if conn.Close(); in {
			return what + " opens a tunnel without its secret"
		}
	}
	return ""
}

// gatewayAt has only the address of a Conn.
type gatewayAt struct {
	Conn
	addr wire.Addr
}

func (g gatewayAt) Local() wire.Addr { return g.addr }
