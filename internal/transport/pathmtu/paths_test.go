package pathmtu

import (
	"bytes"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
)

var here, there = netip.MustParseAddrPort("192.0.2.1:1"), netip.MustParseAddrPort("192.0.2.2:1")

// link connects a sender with a receiver.
type link struct {
	now              wire.Time
	sender, receiver *Paths
	// route is the largest datagram that the host sends, and carries the largest that arrives.
	route, carries int
	delay          wire.Duration
	loss           float64
	deaf           bool // the receiver answers no probes
	rand           *rand.Rand
	flying         []flight
	sentBytes      int
	changes        []Path
}

type flight struct {
	at   wire.Time
	to   wire.Addr
	data []byte
}

func newLink(route, carries int) *link {
	l := &link{route: route, carries: carries, delay: wire.Millisecond, rand: rand.New(rand.NewPCG(1, 2))}
	cfg := Config{Local: here, Max: 16 << 10, Random: l.rand.Uint64, Send: l.send}
	l.receiver = New(cfg)
	cfg.Changed = func(_ wire.Addr, now Path) { l.changes = append(l.changes, now) }
	l.sender = New(cfg)
	return l
}

func (l *link) send(to wire.Addr, data []byte) bool {
	if len(data) > l.route {
		return false
	}
	l.sentBytes += len(data)
	if len(data) <= l.carries && !l.deaf && l.rand.Float64() >= l.loss {
		l.flying = append(l.flying, flight{l.now.Add(l.delay), to, bytes.Clone(data)})
	}
	return true
}

// busy lets time pass while large datagrams are sent, and returns the sizes that were used.
func (l *link) busy(d wire.Duration) (sizes []int) {
	for end := l.now.Add(d); l.now < end; l.now = l.now.Add(wire.Millisecond) {
		for len(l.flying) > 0 && l.flying[0].at <= l.now {
			f := l.flying[0]
			if l.flying = l.flying[1:]; f.to == there {
				l.receiver.Receive(l.now, here, f.data)
			} else {
				l.sender.Receive(l.now, there, f.data)
			}
		}
		l.sender.Tick(l.now)
		sizes = slices.Compact(append(sizes, l.path().Bytes))
	}
	return sizes
}

func (l *link) path() Path { return l.sender.To(l.now, there, 3000) }

func TestOnlyConfirmedSizesAreUsed(t *testing.T) {
	for name, c := range map[string]struct {
		route, carries int
		want           Path
	}{
		"Ethernet":                   {1472, 1472, Path{1472, true, false}},
		"Ethernet and IPv6":          {1452, 1452, Path{1452, true, false}},
		"jumbo frames":               {8972, 8972, Path{8972, true, false}},
		"jumbo frames on one host":   {8972, 1472, Path{1472, true, true}},
		"no limit on this host":      {MaxCut, 1472, Path{1472, true, true}},
		"a tunnel on the way":        {1472, 1392, Path{1320, true, true}},
		"a tunnel on this host":      {1392, 1392, Path{1320, true, false}},
		"the smallest MTU of IPv6":   {1452, 1232, Path{Safe, true, true}},
		"the smallest MTU of IPv4":   {1472, 548, Path{Floor, true, true}},
		"the smallest MTU, and here": {548, 548, Path{Floor, true, false}},
	} {
		for _, delay := range []wire.Duration{1, 15, 120} {
			l := newLink(c.route, c.carries)
			l.delay = delay * wire.Millisecond
			sizes := l.busy(8 * wire.Second)
			if l.path() != c.want || slices.Max(sizes) > max(Safe, c.carries) {
				t.Errorf("%s, %d ms away: %+v after %v, want %+v", name, delay, l.path(), sizes, c.want)
			}
			if sizes = l.busy(30 * wire.Second); len(sizes) != 1 || (len(l.changes) == 1) != c.want.Narrow {
				t.Errorf("%s, %d ms away: later %v, reported %+v", name, delay, sizes, l.changes)
			}
		}
	}
}

func TestASizeThatStopsWorkingIsGivenUpAndFoundAgain(t *testing.T) {
	for _, local := range []bool{false, true} {
		l := newLink(8972, 8972)
		l.busy(wire.Second)
		if l.carries = 1472; local {
			l.route = 1472
		}
		if sizes := l.busy(600 * wire.Millisecond); l.path().Bytes != 1472 {
			t.Errorf("after the MTU fell: %v", sizes)
		}
		l.route, l.carries = 8972, 8972
		if sizes := l.busy(times.RaiseEvery); l.path() != (Path{8972, true, false}) {
			t.Errorf("after it rose: %v", sizes)
		}
		if want := []Path{{1472, true, true}, {8972, true, false}}; !local && !slices.Equal(l.changes, want) {
			t.Errorf("reported %+v", l.changes)
		}
	}
}

func TestLossAndPausesCostNoSize(t *testing.T) {
	l := newLink(8972, 8972)
	l.busy(wire.Second)
	l.loss = 0.05
	for range 30 {
		l.deaf = !l.deaf
		if sizes := l.busy(wire.Second); !slices.Equal(sizes, []int{8972}) {
			t.Fatal(sizes)
		}
	}
}

// The peer may be silent from the start, or fall silent later.
func TestAPeerThatAnswersNoProbeGetsWholeDatagrams(t *testing.T) {
	l := newLink(8972, 1472)
	for range 2 {
		l.deaf = true
		l.busy(times.KnownSilentAfter + wire.Second)
		l.sentBytes = 0
		if sizes := l.busy(5 * wire.Second); slices.Min(sizes) < MaxCut || l.sentBytes > 1000 {
			t.Errorf("while it is silent: %v, and %d bytes of probes", sizes, l.sentBytes)
		}
		l.deaf = false
		if sizes := l.busy(2 * wire.Second); l.path().Bytes != 1472 {
			t.Errorf("when it answers: %v", sizes)
		}
	}
}

func TestOnlyTheAnswerToAProbeConfirms(t *testing.T) {
	l := newLink(8972, 1472)
	l.path()
	guess := wire.Frame{Header: wire.Header{Kind: wire.KindPathReply, Op: 7, Chosen: 1, View: 8972}}
	if l.sender.Receive(l.now, there, guess.AppendHeader(nil)); l.path().Bytes != Safe {
		t.Error(l.path())
	}
}

func TestUnusedPathsAreForgotten(t *testing.T) {
	l := newLink(1472, 0)
	for i := range 3 * maxPaths {
		l.sender.To(l.now, netip.AddrPortFrom(there.Addr(), uint16(i)), 3000)
	}
	l.sender.Tick(l.now.Add(2 * times.RaiseEvery))
	if s := l.sender; len(s.recent)+len(s.older) > 2*maxPaths || len(s.probing) > 0 || s.Due() != Never {
		t.Errorf("%d and %d paths, %d are probed", len(s.recent), len(s.older), len(s.probing))
	}
}

func TestPiecesAreJoinedInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := newLink(0, 0)
		limit := rapid.IntRange(Floor, 9000).Draw(t, "limit")
		var sent, pieces [][]byte
		for range 3 {
			data := make([]byte, rapid.IntRange(limit+1, MaxCut).Draw(t, "size"))
			for i := range data {
				data[i] = byte(l.rand.Uint32())
			}
			sent, pieces = append(sent, data), slices.AppendSeq(pieces, l.sender.Cut(data, limit, new([]byte)))
		}
		for _, piece := range rapid.Permutation(append(pieces, pieces[0])).Draw(t, "order") {
			if len(piece) > limit || !Ours(piece) {
				t.Fatalf("a piece of %d bytes", len(piece))
			}
			if joined := l.receiver.Receive(0, here, piece); joined != nil {
				i := slices.IndexFunc(sent, func(data []byte) bool { return bytes.Equal(data, joined) })
				if i < 0 {
					t.Fatal("this datagram was not sent, or arrives twice")
				}
				sent = slices.Delete(sent, i, i+1)
			}
		}
		if len(sent) > 0 {
			t.Fatalf("%d datagrams are missing", len(sent))
		}
	})
}

func TestIncompleteDatagramsTakeBoundedMemory(t *testing.T) {
	l := newLink(0, 0)
	for i := range 4 * maxJoining {
		first := slices.Collect(l.sender.Cut(make([]byte, Safe+i*60), Safe-1, new([]byte)))[0]
		l.receiver.Receive(0, here, first)
		if j := &l.receiver.joiner; len(j.joining) > maxJoining || j.bytes > maxJoiningBytes {
			t.Fatalf("%d datagrams of %d bytes", len(j.joining), j.bytes)
		}
	}
}

// Whatever arrives, a joined datagram has only bytes that were received, and no answer is larger
// than its question.
func FuzzReceive(f *testing.F) {
	f.Add(byte(wire.KindPiece), uint64(5), uint64(2), uint32(0), uint32(1), uint16(3), uint16(2))
	f.Add(byte(wire.KindPiece), uint64(9), uint64(2), uint32(0), uint32(1), uint16(1), uint16(1))
	f.Add(byte(wire.KindPathProbe), uint64(9000), uint64(0), uint32(0), uint32(0), uint16(0), uint16(0))
	f.Fuzz(func(t *testing.T, kind byte, size, count uint64, i, j uint32, m, n uint16) {
		l := newLink(MaxCut, MaxCut)
		for _, piece := range [][2]int{{int(i), int(m)}, {int(j), int(n)}} {
			frame := wire.Frame{
				Header: wire.Header{Kind: wire.Kind(kind), View: wire.View(size), Chosen: wire.Op(count), Incarnation: wire.Incarnation(piece[0])},
				Body:   bytes.Repeat([]byte{1}, piece[1]),
			}
			l.sentBytes = 0
			joined := l.receiver.Receive(0, here, append(frame.AppendHeader(nil), frame.Body...))
			if bytes.Count(joined, []byte{1}) != len(joined) || len(joined) > int(m)+int(n) || l.sentBytes > frame.Size() {
				t.Fatalf("joined %v, answered with %d bytes", joined, l.sentBytes)
			}
		}
	})
}
