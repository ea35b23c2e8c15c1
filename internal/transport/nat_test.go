package transport

import (
	"io"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// router stands between a client and a node, and translates addresses: to the client it is the
// node, and to the node it is the client.
//
//	client ── inside ─ router ─ outside ── node
type router struct {
	t      *testing.T
	node   wire.Addr
	inside Conn
	tcp    net.Listener

	mu      sync.Mutex
	outside Conn
	client  wire.Addr
	conns   int
}

func newRouter(t *testing.T, node wire.Addr) *router {
	r := &router{t: t, node: node}
	for r.tcp == nil { // the port must be free for both
		r.inside = r.socket()
		r.tcp, _ = net.Listen("tcp4", r.inside.Local().String())
	}
	t.Cleanup(func() { r.tcp.Close() })
	r.forget()
	go r.translate(r.inside, func(d *Datagram) (Conn, wire.Addr) {
		r.client = d.Addr
		return r.outside, r.node
	})
	go func() {
		for {
			c, err := r.tcp.Accept()
			if err != nil {
				return
			}
			go r.splice(c)
		}
	}()
	return r
}

func (r *router) socket() Conn {
	c, err := ListenUDP(netip.MustParseAddrPort("127.0.0.1:0"), Options{})
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { c.Close() })
	return c
}

// forget gives the client another outer address, as routers do after a while. Nobody listens at the
// old one.
func (r *router) forget() {
	outside := r.socket()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.outside != nil {
		r.outside.Close()
	}
	r.outside = outside
	go r.translate(outside, func(*Datagram) (Conn, wire.Addr) { return r.inside, r.client })
}

func (r *router) translate(from Conn, to func(*Datagram) (Conn, wire.Addr)) {
	for into := make([]Datagram, 1); ; {
		n, err := from.Recv(into, time.Second)
		if err != nil {
			return
		}
		for _, d := range into[:n] {
			r.mu.Lock()
			conn, addr := to(&d)
			_ = conn.Send([]Datagram{{Addr: addr, Data: d.Data}})
			r.mu.Unlock()
		}
	}
}

func (r *router) splice(c net.Conn) {
	defer c.Close()
	node, err := net.Dial("tcp4", r.node.String())
	if err != nil {
		return
	}
	defer node.Close()
	r.mu.Lock()
	r.conns++
	r.mu.Unlock()
	go func() {
		_, _ = io.Copy(node, c)
		node.Close()
	}()
	_, _ = io.Copy(c, node)
}

// Behind a router that translates addresses a client sends and receives large datagrams as
// elsewhere, also when the router begins to use another address for it.
func TestLargeDatagramsBehindNAT(t *testing.T) {
	bob := listenHasty(t, patient)
	r := newRouter(t, bob.Local())
	p := patient
	p.check = 20 * time.Millisecond
	c, err := open(netip.MustParseAddrPort("127.0.0.1:0"), optionsWith(clientKeys), p)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	client := c.(*dualConn)
	at := r.inside.Local()
	for round := range byte(3) {
		seen := transfer(t, client, bob, at, contentOf(wire.KindSubmit, round, 1<<20))
		if seen != r.outside.Local() {
			t.Errorf("seen as %v, answers go to %v", seen, r.outside.Local())
		}
		for _, size := range []int{100, 30_000, 1 << 20} {
			if from := transfer(t, bob, client, seen, contentOf(wire.KindReadReply, round, size)); from != at {
				t.Errorf("%d bytes from %v", size, from)
			}
		}
		r.forget()
		time.Sleep(p.check)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.conns != 3 {
		t.Errorf("%d connections for 3 addresses", r.conns)
	}
}
