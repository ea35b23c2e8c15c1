package transport

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
)

// news is a report about another node that accepts no connections.
type news struct {
	node wire.Addr
	why  error
}

func listenForNews(t *testing.T) (*dualConn, <-chan news) {
	t.Helper()
	reports, o := make(chan news, 10), optionsWith(testKeys)
	o.Blocked = func(node wire.Addr, why error) { reports <- news{node, why} }
	p := defaultTimeouts
	p.direct, p.hello, p.redial = 50*time.Millisecond, 100*time.Millisecond, 50*time.Millisecond
	c, err := listen(netip.MustParseAddrPort("127.0.0.1:0"), o, p)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.(*dualConn), reports
}

// Large frames arrive between nodes even if connections are refused, or nobody accepts them. The
// problem is reported once, and so is its end.
func TestLargeFramesWithoutTCP(t *testing.T) {
	for _, silent := range []bool{false, true} {
		alice, reports := listenForNews(t)
		bob := listenHasty(t, defaultTimeouts)
		at := net.TCPAddrFromAddrPort(bob.Local())
		bob.streams.listener.Close()
		var deaf *net.TCPListener
		if silent {
			var err error
			if deaf, err = net.ListenTCP("tcp4", at); err != nil {
				t.Fatal(err)
			}
		}
		for i, size := range []int{20_000, 300_000, basicStreamed} {
			transfer(t, alice, bob, bob.Local(), content(byte(i), size))
		}
		if n := receiving(t, alice, bob, reports); n.node != bob.Local() || n.why == nil {
			t.Errorf("reported %+v", n)
		}
		if s := alice.Stats().Stream; s.Fragmented < 2 || len(s.Blocked) != 1 || s.Blocked[0] != bob.Local() {
			t.Errorf("%+v", s)
		}
		if silent {
			deaf.Close()
		}
		l, err := net.ListenTCP("tcp4", at)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			for {
				c, err := l.AcceptTCP()
				if err != nil {
					return
				}
				bob.streams.admit(c, bob.streams.serveAccepted)
			}
		}()
		if n := receiving(t, alice, bob, reports); n.node != bob.Local() || n.why != nil {
			t.Errorf("reported %+v", n)
		}
		if s := alice.Stats().Stream; len(s.Blocked) != 0 {
			t.Errorf("%+v", s)
		}
	}
}

// receiving waits for news while owners receive. Alice goes on sending, because a node looks again
// for what is wrong only if it has something to send.
func receiving(t *testing.T, alice, bob Conn, reports <-chan news) (n news) {
	t.Helper()
	into, begin := make([]Datagram, 1), time.Now()
	for i := 0; time.Since(begin) < patience; i++ {
		if i%100 == 0 {
			send(t, alice, Datagram{Addr: bob.Local(), Data: content(byte(i/100), 20_000)})
		}
		select {
		case n = <-reports:
			return n
		default:
			_, _ = alice.Recv(into, time.Millisecond)
			_, _ = bob.Recv(into, time.Millisecond)
		}
	}
	return n
}

// lossy loses one datagram of some.
type lossy struct {
	socket
	each, n int
}

func (l *lossy) sendConcurrent(to wire.Addr, data []byte) {
	if l.n++; l.n%l.each != 0 {
		l.socket.sendConcurrent(to, data)
	}
}

// listenPersistent opens a node that does not give a frame up if a busy machine delays an answer.
func listenPersistent(t *testing.T) *dualConn {
	t.Helper()
	p := defaultTimeouts
	p.window = patience
	return listenHasty(t, p)
}

func TestLostFragmentsAreSentAgain(t *testing.T) {
	alice := listenPersistent(t)
	bob := listenHasty(t, defaultTimeouts)
	alice.streams.socket = &lossy{socket: alice.streams.socket, each: 13}
	received := make(chan int)
	go func() {
		for into := make([]Datagram, 1); ; {
			if n, err := bob.Recv(into, patience); err != nil || n == 1 {
				received <- len(into[0].Data)
				return
			}
		}
	}()
	done := make(chan struct{})
	go func() {
		for into := make([]Datagram, 1); ; {
			select {
			case <-done:
				done <- struct{}{}
				return
			default:
				_, _ = alice.Recv(into, time.Millisecond)
			}
		}
	}()
	if err := alice.streams.sendFragments(bob.Local(), content('x', 1<<20)); err != nil {
		t.Error(err)
	}
	done <- struct{}{}
	<-done
	if n := <-received; n != 1<<20 {
		t.Errorf("%d bytes", n)
	}
}

// A node that restarts while it receives a frame has lost the beginning. The sender gives up, and
// the protocols send the frame again.
func TestFragmentsToANodeThatRestarts(t *testing.T) {
	alice, bob := listenPersistent(t), listenHasty(t, defaultTimeouts)
	result := make(chan error, 1)
	go func() { result <- alice.streams.sendFragments(bob.Local(), content('x', 1<<20)) }()
	into, restarted := make([]Datagram, 1), false
	for begin := time.Now(); time.Since(begin) < patience; {
		select {
		case err := <-result:
			if !restarted || !errors.Is(err, errForgotten) {
				t.Errorf("restarted %v, %v", restarted, err)
			}
			return
		default:
			_, _ = alice.Recv(into, time.Millisecond)
			_, _ = bob.Recv(into, time.Millisecond)
		}
		// A late copy of the first fragment would begin the frame again, so some windows go first.
		if a := bob.streams.fragments.arriving[alice.Local()]; !restarted && a != nil && a.arrived > maxWindow {
			bob.streams.forget(alice.Local())
			restarted = true
		}
	}
	t.Error("the sender goes on")
}

// Hardly anything is sent to a node that is down, and the frame that it was sending itself is
// dropped.
func TestFragmentsAndDeadNodes(t *testing.T) {
	alice, bob := listenHasty(t, defaultTimeouts), listenHasty(t, defaultTimeouts)
	gone := netip.MustParseAddrPort("127.9.9.9:9")
	if err := alice.streams.sendFragments(gone, content('x', 1<<20)); err == nil || alice.Stats().SentBytes > 100_000 {
		t.Errorf("%v, %d bytes", err, alice.Stats().SentBytes)
	}
	begin := fragmentOf(7, 1<<20, 0, make([]byte, 1000))
	if n := bob.streams.assemble(gone, begin); n != 1000 {
		t.Errorf("%d bytes have arrived", n)
	}
	for _, bad := range [][]byte{
		nil, begin[:fragmentHeader-1], fragmentOf(7, 1<<20, 500, begin), fragmentOf(7, 1<<20, 2000, begin),
		fragmentOf(7, 1<<20, 1000, make([]byte, 1<<20)), fragmentOf(8, MaxStreamed+1, 0, begin), fragmentOf(7, 1<<20, 1000, nil),
	} {
		bob.streams.assemble(gone, bad)
	}
	if n := bob.streams.assemble(gone, fragmentOf(7, 1<<20, 1000, nil)); n != 1000 {
		t.Errorf("%d bytes have arrived after nonsense", n)
	}
	bob.streams.fragments.arriving[gone].lastAt = time.Now().Add(-2 * times.Assembly)
	if _, err := bob.Recv(make([]Datagram, 1), 0); err != nil {
		t.Fatal(err)
	}
	bob.streams.inbox.mu.Lock()
	defer bob.streams.inbox.mu.Unlock()
	if n := bob.streams.inbox.nodes.taken; n != 0 || len(bob.streams.fragments.arriving) != 0 {
		t.Errorf("%d bytes stay", n)
	}
}

// counting counts what is sent.
type counting struct {
	socket
	bytes int
}

func (c *counting) sendConcurrent(_ wire.Addr, data []byte) { c.bytes += len(data) }

// frameOf encodes a frame, if it is one for the streams.
func frameOf(kind byte, op, chosen uint64, body []byte) []byte {
	f := wire.Frame{Header: wire.Header{Kind: wire.Kind(kind), Op: wire.Op(op), Chosen: wire.Op(chosen)}, Body: body}
	if !f.Kind.OfTransport() || len(body) > wire.MaxBody {
		return nil
	}
	raw, err := f.Append(nil)
	if err != nil {
		return nil
	}
	return raw
}
