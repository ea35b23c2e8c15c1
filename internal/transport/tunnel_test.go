package transport

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

var tunnelKeys = wire.Keys{Replica: wire.NewKey([wire.KeySize]byte{7}), Client: wire.NewKey([wire.KeySize]byte{8})}

// calm are timeouts that end no connection on a busy machine.
var calm = func() tcpTimeouts {
	p := defaultTimeouts
	p.dial, p.hello, p.step, p.frame, p.dead, p.idle = time.Hour, time.Hour, time.Hour, time.Hour, time.Hour, time.Hour
	p.reopen, p.room, p.silent, p.probe = time.Millisecond, time.Millisecond, 10*time.Millisecond, 10*time.Millisecond
	return p
}()

// gatewayNode is a gateway with the ports of two replicas.
type gatewayNode struct {
	*Gateway
	addr  wire.Addr
	ports [2]*gatewayPort
}

func startGateway(t *testing.T, p tcpTimeouts) *gatewayNode {
	g, err := listenGateway(address("127.0.0.1", nil), tunnelKeys, p)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(g.Close)
	n := &gatewayNode{Gateway: g, addr: netip.MustParseAddrPort(g.listener.Addr().String())}
	g.base = n.addr.Port()
	for i := range n.ports {
		conn, err := Listen(address("127.0.0.1", nil), optionsWith(tunnelKeys))
		if err != nil {
			t.Fatal(err)
		}
		n.ports[i] = g.Attach(conn).(*gatewayPort)
		t.Cleanup(func() { n.ports[i].Close() })
	}
	return n
}

func (n *gatewayNode) client(t *testing.T, udp *dualConn, p tcpTimeouts) *ClientConn {
	c := newClientConn(udp, tunnelKeys, p)
	t.Cleanup(func() { c.Close() })
	c.heard = true
	for _, port := range n.ports {
		c.AddPort(n.addr, port.Local())
	}
	return c
}

// connect opens a connection from a host, without a handshake.
func (n *gatewayNode) connect(t *testing.T, host string) net.Conn {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(host)}}
	conn, err := d.Dial("tcp", n.addr.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// mute opens a tunnel that nobody reads, and returns its address at the node.
func (n *gatewayNode) mute(t *testing.T, host string) (net.Conn, wire.Addr) {
	conn := n.connect(t, host)
	if err := n.newConn(conn, dialed, n.addr).hello(wire.KindClientHello, &identity{}); err != nil {
		t.Fatal(err)
	}
	from := wire.Tunneled(netip.MustParseAddrPort(conn.LocalAddr().String()))
	eventually(t, "the tunnel is open", func() bool { return n.has(from) })
	return conn, from
}

func (n *gatewayNode) has(client wire.Addr) bool { return n.find(client) != nil }

// exchange sends a request and its answer, and returns the client's address at the node.
func exchange(t *testing.T, c, port Conn, size int) wire.Addr {
	t.Helper()
	request, answer := contentOf(wire.KindRead, 1, size), contentOf(wire.KindReadReply, 2, size)
	send(t, c, Datagram{Addr: port.Local(), Data: request})
	got := collect(t, port, 1)[0]
	send(t, port, Datagram{Addr: got.Addr, Data: answer})
	back := collect(t, c, 1)[0]
	if !bytes.Equal(got.Data, request) || !bytes.Equal(back.Data, answer) || back.Addr != port.Local() {
		t.Fatalf("of %d bytes, %d arrived, and %d came back from %v", size, len(got.Data), len(back.Data), back.Addr)
	}
	return got.Addr
}

func TestOneTunnelServesAllPorts(t *testing.T) {
	n := startGateway(t, calm)
	c := n.client(t, nil, calm)
	for i, size := range []int{wire.HeaderSize, smallBytes, smallBytes + 1, chunkBytes - int(tunnelFormat), chunkBytes, 100_000, MaxStreamed, 100} {
		if from := exchange(t, c, n.ports[i%2], size); wire.HostOf(from) != n.addr.Addr() {
			t.Fatalf("%v counts for host %v", from, wire.HostOf(from))
		}
	}
	if dialed := c.Stats().Stream.Dialed; dialed != 1 {
		t.Errorf("%d connections", dialed)
	}
}

func TestTunnelCarriesOnlyRequestsForThisNode(t *testing.T) {
	n, other := startGateway(t, calm), startGateway(t, calm).ports[0].Local()
	c := n.client(t, nil, calm)
	c.AddPort(n.addr, other)
	send(t, c, Datagram{Addr: other, Data: contentOf(wire.KindRead, 0, 50_000)})
	for _, kind := range []wire.Kind{wire.KindAccept, wire.KindPropose, wire.KindConnect, wire.KindReadReply} {
		send(t, c, Datagram{Addr: n.ports[0].Local(), Data: contentOf(kind, 0, 100)})
	}
	exchange(t, c, n.ports[0], 200)
	if s := n.Stats(); s.RecvDrops != 5 {
		t.Errorf("%+v", s)
	}
}

func TestOnlyTheBasePortTakesCommands(t *testing.T) {
	if !passes(0, wire.KindBootstrap, MaxDatagram) {
		t.Error("the largest directory does not reach the base port")
	}
	if passes(1, wire.KindBootstrap, 100) || passes(0, wire.KindRecords, 100) || passes(0, wire.KindMetadata, MaxDatagram+1) {
		t.Error("a tunnel carries more than commands need")
	}
}

func TestGatewayRefusesIntruders(t *testing.T) {
	n := startGateway(t, calm)
	for _, keys := range []wire.Keys{{}, {Client: tunnelKeys.Replica}} {
		c := newTunnels(keys, calm).newConn(n.connect(t, "127.0.0.1"), dialed, n.addr)
		if err := c.hello(wire.KindClientHello, &identity{}); err == nil {
			t.Error("a wrong key is welcome")
		}
	}
	_, _ = n.connect(t, "127.0.0.1").Write(hello(tunnelKeys, wire.KindClientHello, 1, identity{})) // a replay
	conn, _ := n.mute(t, "127.0.0.1")
	_, _ = conn.Write(append(length(MaxStreamed+1), 0, 0))
	eventually(t, "all are refused", func() bool { s := n.Stats(); return s.Refused == 4 && s.Open == 0 })
}

// Connections without a key do not displace tunnels, and a host with many displaces only its own.
func TestGatewayBoundsConnections(t *testing.T) {
	n := startGateway(t, calm)
	n.mu.Lock()
	n.limits[fromClient], n.limits[unauthenticated] = 4, 4
	n.mu.Unlock()
	_, modest := n.mute(t, "127.0.0.2")
	for range 10 {
		n.mute(t, "127.0.0.3")
	}
	for range 10 {
		n.connect(t, "127.0.0.2")
	}
	eventually(t, "the others are evicted", func() bool { return n.Stats().Evicted == 7+6 })
	if s := n.Stats(); !n.has(modest) || s.Open != 4 {
		t.Errorf("%+v", s)
	}
}

// Clients that do not read stop neither the replica nor other clients, and take bounded memory.
func TestTheSlowClientsOfAGateway(t *testing.T) {
	n := startGateway(t, calm)
	port, answer := n.ports[0], contentOf(wire.KindReadReply, 0, 1<<20)
	var conns []net.Conn
	for range 3 {
		conn, from := n.mute(t, "127.0.0.1")
		conns = append(conns, conn)
		for i := range 32 {
			answer[wire.HeaderSize] = byte(i)
			send(t, port, Datagram{Addr: from, Data: answer})
		}
		for range 2000 {
			send(t, port, Datagram{Addr: from, Data: answer[:1000]})
		}
		if own, host := n.find(from).own.bytes(), n.find(from).host.bytes(); own > maxPeerBytes+len(answer) || host > maxClientBytes/2+len(answer) {
			t.Fatalf("%d bytes wait for the client, and %d for its host", own, host)
		}
		if port.HasRoom(from, len(answer)) {
			t.Error("further answers are made")
		}
	}
	exchange(t, n.client(t, nil, calm), port, 2000)
	if _, elsewhere := n.mute(t, "127.0.0.2"); !port.HasRoom(elsewhere, 8<<20) {
		t.Error("another host gets no large answer")
	}
	for _, conn := range conns {
		conn.Close()
	}
	eventually(t, "the memory is free", func() bool { return n.Stats().QueuedBytes == 0 })
}

func TestStoppedReplicaDoesNotStopItsTunnel(t *testing.T) {
	n := startGateway(t, calm)
	conn, _ := n.mute(t, "127.0.0.1")
	write := func(port, size, times int) {
		prefix := binary.LittleEndian.AppendUint16(length(uint32(size)), n.ports[port].offset)
		if _, err := conn.Write(bytes.Repeat(append(prefix, contentOf(wire.KindRead, 0, size)...), times)); err != nil {
			t.Fatal(err)
		}
	}
	write(0, 100, memoryQueueDatagrams+1)
	write(0, 1<<20, 20)
	write(1, 100, 1)
	collect(t, n.ports[1], 1)
	if s := n.Stats(); s.RecvDrops < 2 {
		t.Errorf("%+v", s)
	}
}

// A NAT that forgets a connection tells nobody. The client misses the keepalives.
func TestDeadTunnelIsReplaced(t *testing.T) {
	p := calm
	p.keepalive, p.dead = time.Hour, 20*time.Millisecond
	n := startGateway(t, p)
	c := n.client(t, nil, p)
	eventually(t, "the client connects again", func() bool {
		send(t, c, Datagram{Addr: n.ports[0].Local(), Data: contentOf(wire.KindRead, 0, 100)})
		return c.Stats().Stream.Dialed > 1
	})
	p.keepalive = time.Millisecond
	conn, _ := startGateway(t, p).mute(t, "127.0.0.1")
	_ = conn.SetReadDeadline(time.Now().Add(patience))
	if _, err := io.ReadFull(conn, make([]byte, 3*int(tunnelFormat))); err != nil {
		t.Errorf("no keepalives: %v", err)
	}
}

// firewalled is a socket whose probes can be dropped.
type firewalled struct {
	socket
	drops atomic.Bool
}

func (f *firewalled) sendConcurrent(to wire.Addr, data []byte) {
	if !f.drops.Load() {
		f.socket.sendConcurrent(to, data)
	}
}

// A request without an answer is no reason to leave UDP, and neither is a node without a gateway,
// such as an older version or one that is down.
func TestFallbackNeedsLostProbesAndATunnel(t *testing.T) {
	for _, c := range []struct{ drops, gateway bool }{{false, true}, {true, false}, {true, true}} {
		n, p := startGateway(t, calm), calm
		if !c.gateway {
			n.Close()
		}
		if !c.drops {
			p.silent = patience
		}
		udp, err := ListenUDP(address("127.0.0.1", nil), Options{})
		if err != nil {
			t.Fatal(err)
		}
		wall := &firewalled{socket: udp.(socket)}
		wall.drops.Store(c.drops)
		client := n.client(t, newDual(wall, nil, optionsWith(tunnelKeys), defaultTimeouts), p)
		for _, conn := range []Conn{client, n.ports[0]} {
			go func() {
				for err := error(nil); err == nil; {
					_, err = conn.Recv(make([]Datagram, 4), patience)
				}
			}()
		}
		port := client.ports[n.ports[0].Local()]
		port.unanswered = time.Now().Add(-time.Hour)
		if client.suspect(port); client.Tunneled() != (c.drops && c.gateway) {
			t.Errorf("%+v: the client uses a tunnel: %v", c, client.Tunneled())
		}
	}
}

// The replica that does not answer by UDP has left its node. The other one decides then.
func TestAFallbackEndsWithItsPorts(t *testing.T) {
	for _, kept := range []int{0, 1} {
		n := startGateway(t, calm)
		udp, err := ListenUDP(address("127.0.0.1", nil), Options{})
		if err != nil {
			t.Fatal(err)
		}
		client := n.client(t, newDual(udp.(socket), nil, optionsWith(tunnelKeys), defaultTimeouts), calm)
		for _, conn := range []Conn{client, n.ports[1]} {
			go func() {
				for err := error(nil); err == nil; {
					_, err = conn.Recv(make([]Datagram, 4), patience)
				}
			}()
		}
		client.mu.Lock()
		client.fallBack(client.ports[n.ports[0].Local()])
		client.mu.Unlock()
		if time.Sleep(5 * calm.probe); !client.Tunneled() {
			t.Fatal("the silent port is reached by UDP")
		}
		client.KeepPorts(map[wire.Addr]bool{n.addr: true, n.ports[1].Local(): kept == 1})
		for deadline := time.Now().Add(patience); client.Tunneled(); time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("with %d other ports the client still uses a tunnel", kept)
			}
		}
	}
}
