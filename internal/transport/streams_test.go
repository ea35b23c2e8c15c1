package transport

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// What strangers do at the port of the streams, and what friends do to each other:
//
//	 stranger ── TCP ──┐
//	                   ├──►  bob (a node)
//	 alice ── streams ─┘
//
// Whatever a stranger does, alice's datagrams come through, and in the end nothing of him is left.

// hasty is a patience that tests can wait for.
var hasty = func() tcpTimeouts {
	p := defaultTimeouts
	p.hello, p.step, p.frame, p.idle = 100*time.Millisecond, 100*time.Millisecond, time.Second, 100*time.Millisecond
	return p
}()

// patient are timeouts that close no slow connection, and send nothing in fragments. With the
// default ones, a Conn on a busy machine may drop a datagram, and the protocols retransmit it. So
// these are for each test that sends only once, or counts connections.
var patient = func() tcpTimeouts {
	p := defaultTimeouts
	p.dial = patience
	p.hello, p.step, p.frame, p.idle, p.direct, p.stuck = time.Hour, time.Hour, time.Hour, time.Hour, time.Hour, time.Hour
	return p
}()

func optionsWith(keys wire.Keys) Options { return Options{Keys: func() wire.Keys { return keys }} }

// listenHasty opens a node.
func listenHasty(t *testing.T, p tcpTimeouts) *dualConn {
	t.Helper()
	c, err := listen(netip.MustParseAddrPort("127.0.0.1:0"), optionsWith(testKeys), p)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.(*dualConn)
}

// openClient opens a client on an address of this host.
func openClient(t *testing.T, ip string) *dualConn {
	t.Helper()
	c, err := open(netip.AddrPortFrom(netip.MustParseAddr(ip), 0), optionsWith(clientKeys), patient)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.(*dualConn)
}

// stranger connects to the port of a node, and says what he has to say.
func stranger(t *testing.T, to Conn, says ...[]byte) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", to.Local().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	for _, b := range says {
		if _, err := c.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// friend opens a connection as a Conn would that has the keys, and leaves the rest to the test.
func friend(t *testing.T, as *dualConn, to Conn, says ...[]byte) net.Conn {
	t.Helper()
	c, err := dialling(as, to)
	for until := time.Now().Add(patience); err != nil; c, err = dialling(as, to) { // a hasty node may hang up
		if time.Now().After(until) {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { c.Close() })
	for _, b := range says {
		if _, err := c.Write(b); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// dialling dials while the owner receives, as owners do.
func dialling(as *dualConn, to Conn) (net.Conn, error) {
	stop, done := make(chan struct{}), make(chan struct{})
	for _, c := range []Conn{as, to} {
		go func() {
			defer func() { done <- struct{}{} }()
			for {
				select {
				case <-stop:
					return
				default:
					_, _ = c.Recv(make([]Datagram, 1), time.Millisecond)
				}
			}
		}()
	}
	c, err := as.streams.dial(to.Local())
	close(stop)
	<-done
	<-done
	if err != nil {
		return nil, err
	}
	return c.conn, nil
}

func length(n uint32) []byte { return binary.LittleEndian.AppendUint32(nil, n) }

// eventually waits until something is so.
func eventually(t *testing.T, what string, so func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !so(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal(what)
		}
	}
}

// expectHangUp waits until the other side closes the connection.
func expectHangUp(t *testing.T, c net.Conn) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(patience))
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("it was not closed")
	}
}

// expectLarge sends a large datagram, again and again as the protocols do, until it is there.
func expectLarge(t *testing.T, from, to *dualConn, mark byte) {
	t.Helper()
	kind := wire.KindAccept
	if to.streams.isClient() {
		kind = wire.KindReadReply
	}
	transfer(t, from, to, to.Local(), contentOf(kind, mark, 300_000))
}

// transfer sends a datagram to an address until it arrives, and returns where it seems to come
// from. Both owners receive meanwhile, as owners do.
func transfer(t *testing.T, from, to *dualConn, at wire.Addr, data []byte) (seen wire.Addr) {
	t.Helper()
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for into := make([]Datagram, 1); ; {
			select {
			case <-stop:
				return
			default:
				_, _ = from.Recv(into, time.Millisecond)
			}
		}
	}()
	defer func() { close(stop); <-done }()
	into := make([]Datagram, 4)
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		send(t, from, Datagram{Addr: at, Data: data})
		for again := time.Now().Add(100 * time.Millisecond); time.Now().Before(again); {
			n, err := to.Recv(into, time.Until(again))
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range into[:n] {
				if bytes.Equal(d.Data, data) {
					return d.Addr
				}
			}
		}
	}
	t.Fatalf("a large datagram does not come through: %+v, %+v", from.Stats().Stream, to.Stats().Stream)
	return seen
}

func TestHalfOpenConnectionsVanish(t *testing.T) {
	alice, bob := listenHasty(t, defaultTimeouts), listenHasty(t, hasty)
	var silent []net.Conn
	for range 200 {
		silent = append(silent, stranger(t, bob))
	}
	expectLarge(t, alice, bob, 'x')
	for _, c := range silent {
		expectHangUp(t, c)
	}
	eventually(t, "some are not counted", func() bool {
		s := bob.Stats().Stream
		return s.Accepted >= 201 && s.Expired+s.Evicted >= 200
	})
	expectLarge(t, alice, bob, 'y')
}

// Strangers have few places. One more takes the place of another.
func TestStrangersTakeEachOthersPlaces(t *testing.T) {
	bob := listenHasty(t, patient)
	bob.streams.mu.Lock()
	bob.streams.limits[unauthenticated] = minHandshakes
	bob.streams.mu.Unlock()
	for range 200 {
		defer stranger(t, bob).Close()
	}
	eventually(t, "too many stay", func() bool { return bob.Stats().Stream.Evicted == uint64(200-minHandshakes) })
}

func TestGarbageIsRefused(t *testing.T) {
	alice, bob := listenHasty(t, patient), listenHasty(t, patient)
	expectLarge(t, alice, bob, 'x')
	for name, say := range map[string]func() net.Conn{
		"noise":          func() net.Conn { return stranger(t, bob, bytes.Repeat([]byte("GET / HTTP/1.1\r\n"), 10)) },
		"an empty frame": func() net.Conn { return friend(t, alice, bob, length(0)) },
		"too long a frame": func() net.Conn {
			return friend(t, alice, bob, length(MaxStreamed+1))
		},
		"the longest frame": func() net.Conn { return friend(t, alice, bob, length(1<<32-1)) },
	} {
		before := bob.Stats().Stream.Refused
		expectHangUp(t, say())
		eventually(t, name+" is not counted", func() bool { return bob.Stats().Stream.Refused == before+1 })
	}
	eventually(t, "a stranger is still there", func() bool { return bob.Stats().Stream.Open == 1 })
	expectLarge(t, alice, bob, 'y')
}

// A peer that sends a byte now and then is cut off, whether it is authenticated or not.
func TestTrickledBytesAreCutOff(t *testing.T) {
	alice, bob := listenHasty(t, patient), listenHasty(t, hasty)
	for i, open := range []func() net.Conn{
		func() net.Conn { return stranger(t, bob) },
		func() net.Conn { return friend(t, alice, bob) },
		func() net.Conn { return friend(t, alice, bob, length(basicStreamed)) },
	} {
		expired, c := bob.Stats().Stream.Expired, open()
		for begin := time.Now(); bob.Stats().Stream.Expired == expired; time.Sleep(hasty.step) {
			// In the end it fails. A connection whose first byte comes late is closed as idle.
			if _, err := c.Write([]byte{1}); err != nil && bob.Stats().Stream.Expired == expired {
				c = open()
			}
			if time.Since(begin) > patience {
				t.Fatalf("number %d goes on and on", i)
			}
		}
		expectHangUp(t, c)
	}
	expectLarge(t, alice, bob, 'x')
}

// Announcing the largest frame takes next to no memory and room.
func TestAnnouncedFramesTakeNoMemory(t *testing.T) {
	alice, bob := openClient(t, "127.0.0.1"), listenHasty(t, patient)
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	const slow = 50
	for range slow {
		friend(t, alice, bob, length(basicStreamed), []byte("that was all"))
	}
	room := func() int {
		bob.streams.inbox.mu.Lock()
		defer bob.streams.inbox.mu.Unlock()
		return bob.streams.inbox.clients.taken
	}
	eventually(t, "they are not there", func() bool { return room() == slow*firstBytes })
	runtime.ReadMemStats(&after)
	if grown := after.TotalAlloc - before.TotalAlloc; grown > slow*2*firstBytes+(8<<20) {
		t.Errorf("%d bytes of memory", grown)
	}
	bob.streams.mu.Lock()
	for c := range bob.streams.open[fromClient] {
		c.conn.Close()
	}
	bob.streams.mu.Unlock()
	eventually(t, "room is lost", func() bool { return room() == 0 && len(bob.streams.inbox.clients.hosts) == 0 })
}

// An owner that takes nothing holds up those who send, and nothing grows.
func TestAnInboxIsBounded(t *testing.T) {
	alice, bob := listenHasty(t, patient), listenHasty(t, patient)
	const each = 4 << 20
	sent := 0
	for ; alice.Stats().SendDrops == 0; time.Sleep(time.Millisecond) {
		data := content(0, each)
		binary.LittleEndian.PutUint32(data, uint32(sent))
		send(t, alice, Datagram{Addr: bob.Local(), Data: data})
		if sent++; sent > 1000 {
			t.Fatal("4 GB have gone nowhere")
		}
	}
	bob.streams.inbox.mu.Lock()
	taken := bob.streams.inbox.nodes.taken
	bob.streams.inbox.mu.Unlock()
	if queued := alice.Stats().Stream.QueuedBytes; taken > nodeInboxBytes+basicStreamed || queued > maxPeerBytes {
		t.Errorf("%d bytes received, %d queued", taken, queued)
	}
	for i, d := range collect(t, bob, sent-1) { // what waited comes in order, and whole
		if len(d.Data) != each || binary.LittleEndian.Uint32(d.Data) != uint32(i) {
			t.Fatalf("number %d of %d bytes came when %d was due", binary.LittleEndian.Uint32(d.Data), len(d.Data), i)
		}
	}
}

// A frame that is sent again differs in what is known to be chosen, or in a proof, and in its MAC.
func TestWhatWaitsAlreadyIsNotQueuedTwice(t *testing.T) {
	alice := listenHasty(t, patient)
	deaf, err := net.Listen("tcp", "127.0.0.1:0") // takes the connection and reads nothing
	if err != nil {
		t.Fatal(err)
	}
	defer deaf.Close()
	to := netip.MustParseAddrPort(deaf.Addr().String())
	for i := range 5 {
		f := wire.Frame{Header: wire.Header{Kind: wire.KindAccept, Op: 7, Chosen: wire.Op(i)}, Body: make([]byte, wire.BasicStreamBody)}
		data, err := f.Append(nil)
		if err != nil {
			t.Fatal(err)
		}
		testKeys.Replica.Seal(data)
		send(t, alice, Datagram{Addr: to, Data: data})
	}
	if s := alice.Stats().Stream; s.QueuedBytes != wire.HeaderSize+wire.BasicStreamBody || s.SendDrops != 4 {
		t.Errorf("%+v", s)
	}
}

// A client's connection carries both directions; nodes send on connections that they have opened,
// and on no others.
func TestWhoSendsOnWhichConnection(t *testing.T) {
	alice, bob, client := listenHasty(t, patient), listenHasty(t, patient), openClient(t, "127.0.0.1")
	for i := range byte(3) {
		expectLarge(t, client, bob, i)
		expectLarge(t, bob, client, i)
	}
	if c, b := client.Stats().Stream, bob.Stats().Stream; c.Dialed != 1 || b.Dialed != 0 || c.Open != 1 || b.Open != 1 {
		t.Errorf("client %+v, bob %+v", c, b)
	}
	for i := range byte(3) {
		expectLarge(t, alice, bob, i)
		expectLarge(t, bob, alice, i)
	}
	if a, b := alice.Stats().Stream, bob.Stats().Stream; a.Dialed != 1 || b.Dialed != 1 || a.Open != 2 || b.Open != 3 {
		t.Errorf("alice %+v, bob %+v", a, b)
	}
}

// The first large answer finds a client that has not opened a connection yet.
func TestALargeAnswerToAClientWithoutAConnection(t *testing.T) {
	bob, client := listenHasty(t, patient), openClient(t, "0.0.0.0")
	send(t, client, Datagram{Addr: bob.Local(), Data: []byte("small")})
	at := collect(t, bob, 1)[0].Addr
	if from := transfer(t, bob, client, at, contentOf(wire.KindReadReply, 'x', 200_000)); from != bob.Local() {
		t.Errorf("from %v", from)
	}
	if from := transfer(t, client, bob, bob.Local(), content('y', 200_000)); from != at {
		t.Errorf("large datagrams come from %v, small ones from %v", from, at)
	}
	if s := client.Stats().Stream; s.Dialed != 1 {
		t.Errorf("%+v", s)
	}
}

func TestConnectionsThatRestAreClosed(t *testing.T) {
	alice, bob := listenHasty(t, hasty), listenHasty(t, hasty)
	expectLarge(t, alice, bob, 'x')
	eventually(t, "they are still there", func() bool { return alice.Stats().Stream.Open+bob.Stats().Stream.Open == 0 })
	eventually(t, "something is remembered", func() bool {
		alice.streams.mu.Lock()
		defer alice.streams.mu.Unlock()
		return len(alice.streams.peers)+len(alice.streams.requests) == 0
	})
	expectLarge(t, bob, alice, 'y')
}

// One direction alone keeps a connection open, for the side that only sends, too.
func TestConnectionsInUseAreNotClosed(t *testing.T) {
	p := hasty
	for p.idle = 300 * time.Millisecond; ; p.idle *= 2 { // a busy machine may not use it for so long
		alice, bob := listenHasty(t, p), listenHasty(t, p)
		for begin := time.Now(); time.Since(begin) < 4*p.idle; time.Sleep(p.idle / 10) {
			expectLarge(t, alice, bob, 'x')
		}
		s := alice.Stats().Stream
		if s.Dialed == 1 {
			return
		}
		if p.idle > 5*time.Second {
			t.Fatalf("%+v", s)
		}
	}
}

func TestAPeerThatWasStartedAgainIsFound(t *testing.T) {
	alice, bob, client := listenHasty(t, defaultTimeouts), listenHasty(t, defaultTimeouts), openClient(t, "127.0.0.1")
	expectLarge(t, alice, bob, 'x')
	expectLarge(t, client, bob, 'x')
	at := bob.Local()
	bob.Close()
	for range 3 {
		send(t, alice, Datagram{Addr: at, Data: content(0, 100_000)}) // into nothing
	}
	again, err := listen(at, optionsWith(testKeys), defaultTimeouts)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	bob = again.(*dualConn)
	expectLarge(t, alice, bob, 'y')
	expectLarge(t, bob, alice, 'z')
	expectLarge(t, bob, client, 'y')
	expectLarge(t, client, bob, 'z')
}

// Addresses where nobody is do not hold up the others.
func TestTheDeadDoNotHoldUpTheLiving(t *testing.T) {
	alice, bob := listenHasty(t, defaultTimeouts), listenHasty(t, defaultTimeouts)
	for i := range byte(100) {
		send(t, alice, Datagram{Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 9, 9, i}), 9), Data: content(0, 100_000)})
	}
	expectLarge(t, alice, bob, 'x')
	eventually(t, "something waits for the dead", func() bool {
		s := alice.Stats().Stream
		return s.QueuedBytes == 0 && s.SendDrops >= 100 && s.DialErrors >= 100 && len(s.Blocked) == 0
	})
}

// Closing ends everything that is under way, at once.
func TestCloseInTheMiddleOfEverything(t *testing.T) {
	deaf, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer deaf.Close()
	for range 3 {
		alice, bob, client := listenHasty(t, patient), listenHasty(t, patient), openClient(t, "127.0.0.1")
		friend(t, alice, bob, length(basicStreamed))
		for _, to := range []Conn{alice, bob} {
			for _, from := range []Conn{alice, bob, client} {
				send(t, from, Datagram{Addr: to.Local(), Data: content(0, basicStreamed)})
			}
		}
		send(t, alice, Datagram{Addr: netip.MustParseAddrPort(deaf.Addr().String()), Data: content(0, basicStreamed)})
		send(t, alice, Datagram{Addr: client.Local(), Data: contentOf(wire.KindReadReply, 0, basicStreamed)})
		expectQuick(t, "closing", func() {
			var wg sync.WaitGroup
			for _, c := range []Conn{alice, bob, alice, client} {
				wg.Go(func() { c.Close() })
			}
			wg.Wait()
		})
	}
}

// Many at once, in both directions, while a stranger makes noise.
func TestManyStreamsAtOnce(t *testing.T) {
	hub := listenHasty(t, patient)
	stop := make(chan struct{})
	var noise, wg sync.WaitGroup
	noise.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
				if c, err := net.Dial("tcp", hub.Local().String()); err == nil {
					_, _ = io.WriteString(c, "noise, noise, noise, noise, noise, noise, noise")
					c.Close()
				}
			}
		}
	})
	wg.Go(func() { // the hub sends everything back
		into := make([]Datagram, 8)
		for {
			select {
			case <-stop:
				return
			default:
			}
			n, err := hub.Recv(into, 10*time.Millisecond)
			if err != nil {
				t.Error(err)
				return
			}
			for _, d := range into[:n] {
				d.Data[5] = byte(wire.KindReadReply)
			}
			if err := hub.Send(into[:n]); err != nil {
				t.Error(err)
			}
		}
	})
	var clients sync.WaitGroup
	for i := range byte(8) {
		c := openClient(t, "127.0.0.1")
		clients.Go(func() {
			for round := range byte(20) {
				echo(t, c, hub.Local(), 10*i+round, 100_000+1000*int(round))
			}
		})
	}
	clients.Wait()
	close(stop)
	wg.Wait()
	noise.Wait()
}

// echo sends a request until it comes back.
func echo(t *testing.T, c Conn, to wire.Addr, mark byte, size int) {
	into := make([]Datagram, 4)
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		if err := c.Send([]Datagram{{Addr: to, Data: contentOf(wire.KindSubmit, mark, size)}}); err != nil {
			t.Error(err)
			return
		}
		n, err := c.Recv(into, 200*time.Millisecond)
		if err != nil {
			t.Error(err)
			return
		}
		for _, back := range into[:n] {
			if back.Addr == to && bytes.Equal(back.Data, contentOf(wire.KindReadReply, mark, size)) {
				return
			}
		}
	}
	t.Error("no echo")
}
