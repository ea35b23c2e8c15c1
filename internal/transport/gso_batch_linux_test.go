package transport

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wire"
)

// Whether the system joins packets, delivers them alone, or refuses GSO batches: each arrives by
// itself.
func TestThePacketsOfAGSOBatchArriveAsDatagrams(t *testing.T) {
	for _, how := range []string{"joined", "alone", "refused"} {
		conn, err := ListenUDP(netip.MustParseAddrPort("127.0.0.1:0"), Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		fd := conn.(*udpConn).fd
		(&joining{on: how == "joined"}).apply(fd)
		if how == "refused" {
			_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_NO_CHECK, 1)
		}
		want := []string{"first", "other", "third", "end", "a longer one"}
		if err := conn.Send([]Datagram{{Addr: conn.Local(), Data: []byte("firstotherthirdend"), segment: 5}, {Addr: conn.Local(), Data: []byte(want[4])}}); err != nil {
			t.Fatal(err)
		}
		var got []string
		for in := make([]Datagram, 1); !slices.Contains(got, want[4]); got = append(got, string(in[0].Data)) {
			if n, err := conn.Recv(in, time.Minute); n == 0 {
				t.Fatalf("%s: only %q: %v", how, got, err)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q", how, got)
		}
	}
}

func TestEntriesOfOnePacketAreNotJoinedForLong(t *testing.T) {
	if wrong := joinKinds(); wrong != "" {
		t.Error(wrong)
	}
}

func joinKinds() string {
	var j joining
	for _, step := range []struct {
		kind    wire.Kind
		packets int
		on      bool
	}{{wire.KindAccept, 1, false}, {wire.KindPiece, 1, true}, {wire.KindAccept, 1, true}, {wire.KindSubmit, 4, true}, {wire.KindAccept, 2, false},
		{wire.KindPiece, 1, true}, {wire.KindReadIndexProbe, 2, false}, {wire.KindPiece, 1, true}, {wire.KindPropose, 2, false}} {
		f := wire.Frame{Header: wire.Header{Kind: step.kind}}
		for range joinAfter {
			j.count(slices.Repeat([]Datagram{{Data: f.AppendHeader(nil)}}, step.packets))
		}
		if j.on != step.on {
			return fmt.Sprintf("after %+v: %+v", step, j)
		}
	}
	return ""
}

// The laboratory shows that GRO respects the hop limits.
func TestDatagramsForProgramsAreSeparatedAfterAGSOBatch(t *testing.T) {
	if wrong := separate(); wrong != "" {
		t.Error(wrong)
	}
}

func separate() string {
	var s separating
	hops := func(kind wire.Kind, segment int) int32 {
		var m sendControl
		f := wire.Frame{Header: wire.Header{Kind: kind}}
		if s.control(&Datagram{Data: f.AppendHeader(nil), segment: segment}, false, &m) == nil {
			return usualHops
		}
		return m.hops.limit
	}
	if hops(wire.KindAccept, 0) != usualHops {
		return "a socket without trains pays for control messages"
	}
	for range 100 {
		got := []int32{hops(wire.KindPiece, 9), hops(wire.KindPiece, 9), hops(wire.KindAccept, 0), hops(wire.KindReadIndexProbe, 0), hops(wire.KindReadIndexReply, 0)}
		if slices.Min(got) < usualHops || slices.Max(got) > 255 || len(slices.Compact(slices.Clone(got))) < len(got) {
			return fmt.Sprint("hop limits ", got)
		}
	}
	return ""
}

// gsoBatchesTo is a Sender whose GSO batches reach one port. It notes the sizes of datagrams.
type gsoBatchesTo struct {
	port  uint16
	sizes []int
}

func (s *gsoBatchesTo) GSOBatches(to wire.Addr) bool { return to.Port() == s.port }

func (s *gsoBatchesTo) Send(batch []Datagram) error {
	s.sizes = nil
	for _, d := range batch {
		s.sizes = append(s.sizes, len(d.Data))
	}
	return nil
}

func TestOnlyDestinationsOfGSOBatchesGetLargerDatagrams(t *testing.T) {
	packets := slices.Repeat([]int{1000}, 20)
	for _, c := range []struct {
		port  uint16
		limit int
		kind  wire.Kind
		want  []int
	}{{1, 0, wire.KindSubmit, []int{16000, 4000}}, {2, 0, wire.KindSubmit, packets}, {1, 1100, wire.KindSubmit, packets}, {1, 0, wire.KindAccept, packets}} {
		o, conn := NewOutbox(c.limit), &gsoBatchesTo{port: c.port}
		for range 2 {
			for range 20 {
				f := wire.Frame{Header: wire.Header{Kind: c.kind}, Body: bytes.Repeat([]byte{1}, 1000-wire.HeaderSize)}
				if err := o.Put(netip.MustParseAddrPort("192.0.2.1:1"), &f, wire.Key{}); err != nil {
					t.Fatal(err)
				}
			}
			_ = o.Flush(conn)
		}
		if !slices.Equal(conn.sizes, c.want) {
			t.Errorf("%+v: got %v", c, conn.sizes)
		}
	}
}

// Loopback carries any size, so only the option bounds probes and pieces. What fits is sent whole.
func TestNoPacketExceedsPacketBytes(t *testing.T) {
	const limit = 1300
	local := netip.MustParseAddrPort("127.0.0.1:0")
	from, err := ListenDatagrams(local, Options{PacketBytes: limit})
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	to, err := ListenUDP(local, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer to.Close()
	fits := bytes.Repeat([]byte{1}, limit)
	if err := from.Send([]Datagram{{Addr: to.Local(), Data: make([]byte, 10_000)}, {Addr: to.Local(), Data: fits}}); err != nil {
		t.Fatal(err)
	}
	for in := make([]Datagram, 1); !bytes.Equal(in[0].Data, fits); {
		if n, err := to.Recv(in, time.Minute); n == 0 || len(in[0].Data) > limit {
			t.Fatalf("%d packets of %d bytes: %v", n, len(in[0].Data), err)
		}
	}
}

// silentSocket answers no probes, and notes the sizes of datagrams instead of sending them.
type silentSocket struct {
	socket
	sent gsoBatchesTo
}

func (*silentSocket) Local() wire.Addr                 { return netip.MustParseAddrPort("192.0.2.1:1") }
func (*silentSocket) sendWhole(wire.Addr, []byte) bool { return true }
func (s *silentSocket) Send(batch []Datagram) error    { return s.sent.Send(batch) }

func TestPiecesLeaveOneByOneUntilAGSOBatchHasArrived(t *testing.T) {
	s := &silentSocket{}
	err := newSized(s, &Options{}, false).Send([]Datagram{{Addr: netip.MustParseAddrPort("192.0.2.2:1"), Data: make([]byte, 3000)}})
	if err != nil || len(s.sent.sizes) != 3 {
		t.Errorf("sent %v: %v", s.sent.sizes, err)
	}
}
