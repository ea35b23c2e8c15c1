package transport

import (
	"net/netip"
	"testing"
	"time"
)

// yields returns how often a socket has waited in the poller for its own event.
func yields(t *testing.T, c *udpConn) uint64 {
	event := c.recv.yielder.event
	if event == nil {
		return 0
	}
	var count [8]byte
	if _, err := event.Read(count[:]); err != nil {
		t.Fatal(err)
	}
	return uint64(count[0])
}

// A client whose answers are always there at once yields to the poller. A node does not.
func TestABusyClientYields(t *testing.T) {
	local := netip.MustParseAddrPort("127.0.0.1:0")
	for _, client := range []bool{true, false} {
		open, want := ListenDatagrams, uint64(0)
		if client {
			open, want = Open, 5
		}
		conn, err := open(local, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		sized, ok := conn.(*sizedConn)
		if !ok {
			sized = conn.(*dualConn).sizedConn
		}
		udp, in := sized.socket.(*udpConn), make([]Datagram, 1)
		for range 5*maxStreak + 1 { // all are queued before the first receive
			if err := udp.Send([]Datagram{{Addr: udp.local, Data: []byte("an answer")}}); err != nil {
				t.Fatal(err)
			}
		}
		for range 5*maxStreak + 1 {
			if n, err := udp.Recv(in, time.Minute); n != 1 || err != nil {
				t.Fatalf("received %d datagrams: %v", n, err)
			}
		}
		if got := yields(t, udp); got > want || got < min(want, 1) {
			t.Errorf("a client: %v; %d yields, want %d", client, got, want)
		}
	}
}
