package transport

import (
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// hello is what opens a connection, sealed under the key of its kind in keys.
func hello(keys wire.Keys, kind wire.Kind, number uint64, who identity) []byte {
	f := wire.Frame{Header: wire.Header{Kind: kind, Op: wire.Op(number), Chosen: 5}, Body: who[:]}
	raw, err := f.Append(nil)
	if err != nil {
		panic(err)
	}
	keys.For(kind).Seal(raw)
	return raw
}

// replica is what a replica says about itself.
func replica(own, dialled wire.Addr) (who identity) {
	putAddr(who[:], own)
	putAddr(who[addrBytes:], dialled)
	return who
}

// intruder opens a connection to a node, and answers its challenge in a way of his own. He reports
// whether the node has accepted him.
func intruder(t *testing.T, to Conn, answer func(number uint64) []byte) (c net.Conn, in bool) {
	t.Helper()
	c = stranger(t, to)
	var b [challengeBytes]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Write(answer(binary.LittleEndian.Uint64(b[8:]))); err != nil {
		t.Fatal(err)
	}
	_ = c.SetReadDeadline(time.Now().Add(patience))
	n, err := io.ReadFull(c, make([]byte, wire.HeaderSize))
	return c, n > 0 && err == nil
}

// Any process on the host of a client or a node can open a connection from the address of that
// host. Without the key it gets nothing, and data for the client or the node still arrives there.
func TestNobodyTakesOverAConnection(t *testing.T) {
	alice, bob, client := listenHasty(t, patient), listenHasty(t, patient), openClient(t, "127.0.0.1")
	expectLarge(t, client, bob, 'x')
	expectLarge(t, alice, bob, 'x')
	invitation := bob.streams.invitation(client.Local(), 0)
	other := wire.Keys{Replica: wire.NewKey([16]byte{8}), Client: wire.NewKey([16]byte{9})}
	elsewhere := netip.MustParseAddrPort("127.0.0.2:7")
	var old, forged identity
	old = invitation
	binary.LittleEndian.PutUint64(old[addrBytes:], 1<<63)
	forged = invitation
	putAddr(forged[:], alice.Local())
	for name, answer := range map[string]func(uint64) []byte{
		"a client's hello under another key": func(n uint64) []byte { return hello(other, wire.KindClientHello, n, invitation) },
		"a client's hello under no key":      func(n uint64) []byte { return hello(wire.Keys{}, wire.KindClientHello, n, invitation) },
		"a recorded hello":                   func(uint64) []byte { return hello(testKeys, wire.KindClientHello, 77, invitation) },
		"an old invitation":                  func(n uint64) []byte { return hello(testKeys, wire.KindClientHello, n, old) },
		"an invitation of another address":   func(n uint64) []byte { return hello(testKeys, wire.KindClientHello, n, forged) },
		"a replica's hello under the client's key": func(n uint64) []byte {
			return hello(wire.Keys{Replica: testKeys.Client}, wire.KindHello, n, replica(alice.Local(), bob.Local()))
		},
		"a replica's hello from another host": func(n uint64) []byte {
			return hello(testKeys, wire.KindHello, n, replica(elsewhere, bob.Local()))
		},
		"a replica's hello for another node": func(n uint64) []byte {
			return hello(testKeys, wire.KindHello, n, replica(alice.Local(), elsewhere))
		},
		"another frame": func(n uint64) []byte { return hello(testKeys, wire.KindAccept, n, invitation) },
	} {
		if _, in := intruder(t, bob, answer); in {
			t.Errorf("%s is believed", name)
		}
		expectLarge(t, bob, client, 'y')
		expectLarge(t, bob, alice, 'y')
	}
	if s := bob.Stats().Stream; s.Refused != 9 || client.Stats().Stream.Dialed != 1 {
		t.Errorf("%+v", s)
	}
}

// A process that takes over the port of a node that is down gets no data, because a node must prove
// itself, too.
func TestWhoPretendsToBeANodeIsSentNothing(t *testing.T) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	alice, heard := listenHasty(t, hasty), make(chan int, 1)
	go func() {
		defer close(heard)
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		var b [helloBytes]byte
		copy(b[:], challengeMagic[:])
		b[4] = helloVersion
		_, _ = c.Write(b[:challengeBytes])
		_, _ = io.ReadFull(c, b[:])
		_, _ = c.Write(hello(wire.Keys{}, wire.KindWelcome, 1, identity{})[:wire.HeaderSize])
		n, _ := io.Copy(io.Discard, c)
		heard <- int(n)
	}()
	send(t, alice, Datagram{Addr: netip.MustParseAddrPort(l.Addr().String()), Data: content('x', 100_000)})
	if n := <-heard; n != 0 {
		t.Errorf("%d bytes", n)
	}
}

// Keys are changed on one node after the other. The old key is accepted as long as it is
// configured.
func TestConnectionsWhileKeysAreChanged(t *testing.T) {
	next := wire.Keys{Replica: wire.NewKey([16]byte{3}), Client: wire.NewKey([16]byte{4})}
	next.AcceptOnly = wire.AcceptOnlyKeys{Replica: testKeys.Replica, Client: testKeys.Client}
	was := testKeys
	was.AcceptOnly = wire.AcceptOnlyKeys{Replica: next.Replica, Client: next.Client}
	open := func(keys wire.Keys) *dualConn {
		c, err := listen(netip.MustParseAddrPort("127.0.0.1:0"), optionsWith(keys), patient)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c.(*dualConn)
	}
	alice, bob := open(was), open(next)
	expectLarge(t, alice, bob, 'x')
	expectLarge(t, bob, alice, 'x')
	if a, b := alice.Stats().Stream, bob.Stats().Stream; a.Dialed != 1 || b.Dialed != 1 {
		t.Errorf("%+v, %+v", a, b)
	}
}

// Twelve slow connections of strangers, and twelve of somebody with the client key, once stopped
// all writes for nine seconds.
func TestThatSlowConnectionsDelayNobody(t *testing.T) {
	alice, bob, client, slow := listenHasty(t, patient), listenHasty(t, patient), openClient(t, "127.0.0.1"), openClient(t, "127.0.0.1")
	for range 12 {
		stranger(t, bob)
		friend(t, slow, bob, length(basicStreamed), make([]byte, 1000))
	}
	expectNoDelay(t, alice, bob, client)
}

// It does not help either to send nearly all of a frame. One host has at most half of the clients'
// room, and clients use none of the nodes' room.
func TestOneHostDoesNotUseUpTheRoom(t *testing.T) {
	alice, bob, client, slow := listenHasty(t, patient), listenHasty(t, patient), openClient(t, "127.0.0.1"), openClient(t, "127.0.0.2")
	for range 4 {
		c := friend(t, slow, bob, length(basicStreamed))
		go func() { _, _ = c.Write(make([]byte, basicStreamed-1)) }()
	}
	eventually(t, "the room is not used", func() bool {
		bob.streams.inbox.mu.Lock()
		defer bob.streams.inbox.mu.Unlock()
		return bob.streams.inbox.clients.taken >= clientInboxBytes/2
	})
	expectNoDelay(t, alice, bob, client)
}

func expectNoDelay(t *testing.T, alice, bob, client *dualConn) {
	t.Helper()
	for _, from := range []*dualConn{alice, client} {
		transfer(t, from, bob, bob.Local(), content('x', 8<<20))
	}
}
