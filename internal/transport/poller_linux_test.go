package transport

import (
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// A Poller reports datagrams and streamed frames of each Conn, and ends its wait for them.
func TestPollerReportsTheConnAtWhichSomethingArrives(t *testing.T) {
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	var conns [3]Conn
	var arrived [3]atomic.Bool
	for i := range conns {
		if conns[i], err = Listen(netip.MustParseAddrPort("127.0.0.1:0"), Options{}); err != nil {
			t.Fatal(err)
		}
		defer conns[i].Close()
	}
	for i := range 2 {
		polled, err := p.Add(conns[i], func() { arrived[i].Store(true) })
		if err != nil {
			t.Fatal(err)
		}
		defer polled.Remove()
	}
	sender := conns[2]
	go func() { // it answers probes and handshakes
		for in, err := make([]Datagram, 8), error(nil); err == nil; {
			_, err = sender.Recv(in, time.Hour)
		}
	}()
	in := make([]Datagram, 8)
	for i, body := range []int{10, 1 << 20} {
		if err := sender.Send([]Datagram{{Addr: conns[i].Local(), Data: shardFrame(wire.KindAccept, 0, body)}}); err != nil {
			t.Fatal(err)
		}
		for n := 0; n == 0; {
			p.Wait(time.Hour)
			if arrived[i].Swap(false) {
				n, _ = conns[i].Recv(in, 0)
			}
		}
		if len(in[0].Data) != wire.HeaderSize+body || arrived[1-i].Load() {
			t.Errorf("Conn %d gets %d bytes, and the other one is reported: %v", i, len(in[0].Data), arrived[1-i].Load())
		}
	}
	go p.Wake()
	p.Wait(time.Hour)
	p.Wait(time.Millisecond)
}
