package netns

import (
	"bytes"
	"errors"
	"math"
	"math/bits"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/offload"
)

const (
	testPort   = 9999
	framesSent = 1000             // frames that are sent for one check
	testKind   = wire.KindRecover // which nodes that are well never send
)

// frameSender is a socket among the clients that sends frames to one in a node's namespace.
type frameSender struct {
	*cluster
	from, at *net.UDPConn
	got      chan arrival
}

type arrival struct {
	frame []byte
	after time.Duration
}

func newFrameSender(c *cluster, node string) *frameSender {
	s := &frameSender{cluster: c, got: make(chan arrival, 8*framesSent)}
	to := &net.UDPAddr{IP: net.ParseIP(c.Nodes()[0].IP), Port: testPort}
	var err error
	c.must(inside(c.state.Config.space(node), func() error { s.at, err = net.ListenUDP("udp4", to); return err }))
	s.from, err = net.DialUDP("udp4", nil, to)
	c.must(err)
	raw, err := s.at.SyscallConn()
	c.must(err)
	c.must(raw.Control(func(fd uintptr) { // beyond the limit of the system: the test may read late
		err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 16<<20)
	}))
	c.must(err)
	c.tb.Cleanup(func() { s.from.Close(); s.at.Close() })
	began := time.Now()
	go func() {
		b := make([]byte, 2048)
		for {
			n, err := s.at.Read(b)
			if err != nil {
				return
			}
			s.got <- arrival{slices.Clone(b[:n]), time.Since(began)}
		}
	}()
	return s
}

func testFrame(kind wire.Kind, op int) []byte {
	f := wire.Frame{Header: wire.Header{Kind: kind, Op: wire.Op(op)}, Body: make([]byte, 100)}
	b, err := f.Append(nil)
	if err != nil {
		panic(err)
	}
	return b
}

// frames are all kinds of them; without ARP, nothing would arrive at all.
func frames() (all []wire.Kind) {
	for k := NoFrame + 1; k != 0; k++ {
		all = append(all, k)
	}
	return all
}

// exchange sends frames, and returns what arrives.
func (s *frameSender) exchange(kind wire.Kind, atLeast int) []arrival {
	s.tb.Helper()
	s.send(kind)
	return s.receive(atLeast)
}

func (s *frameSender) send(kind wire.Kind) {
	s.tb.Helper()
	for i := range framesSent {
		_, err := s.from.Write(testFrame(kind, i))
		s.must(err)
		if i%50 == 49 {
			time.Sleep(time.Millisecond)
		}
	}
}

// receive waits for a number of frames, and then until nothing has arrived for a while.
func (s *frameSender) receive(atLeast int) (got []arrival) {
	for {
		wait := patience
		if len(got) >= atLeast {
			wait = 200 * time.Millisecond
		}
		select {
		case g := <-s.got:
			got = append(got, g)
		case <-time.After(wait):
			return got
		}
	}
}

// ops are those of the frames in the order of their arrival.
func ops(got []arrival) (all []int) {
	for _, g := range got {
		f, _, _, err := wire.Parse(g.frame)
		if err != nil {
			all = append(all, -1)
			continue
		}
		all = append(all, int(f.Op))
	}
	return all
}

// direction is one direction of a member's link.
type direction struct {
	*frameSender
	faults *Faults
	member string
	way    Way
}

// exchange also returns what the faults have done meanwhile.
func (a *direction) exchange() ([]arrival, Count) {
	a.tb.Helper()
	before := a.count()
	a.send(testKind)
	var n Count
	a.eventually("the programs have seen all frames", func() bool {
		after := a.count()
		n = Count{after.Seen - before.Seen, after.Dropped - before.Dropped,
			after.Corrupted - before.Corrupted,
			after.Duplicated - before.Duplicated, after.Replayed - before.Replayed,
			after.Delayed - before.Delayed, after.Failed - before.Failed}
		return n.Seen >= framesSent
	})
	return a.receive(int(framesSent - n.Dropped + n.Duplicated + n.Replayed)), n
}

func (a *direction) count() Count {
	a.tb.Helper()
	n, err := a.faults.Count([]string{a.member}, []Way{a.way}, []wire.Kind{testKind})
	a.must(err)
	return n
}

const (
	faultShare = 0.3
	minDelay   = 20 * time.Millisecond
	maxDelay   = 60 * time.Millisecond
	tolerance  = 0.06 // four deviations of a share of 1,000
)

// outcomes say for each fault how many frames it affected, and whether that fits what arrives.
var outcomes = map[string]struct {
	fault    Fault
	affected func(Count) uint64
	fits     func(got []arrival, affected int) bool
}{
	"drop": {Fault{Drop: faultShare}, func(n Count) uint64 { return n.Dropped },
		func(got []arrival, affected int) bool { return len(got) == framesSent-affected && damaged(got) == 0 }},
	"corrupt": {Fault{Corrupt: faultShare}, func(n Count) uint64 { return n.Corrupted },
		func(got []arrival, affected int) bool { return len(got) == framesSent && flippedBits(got) == affected }},
	"duplicate": {Fault{Duplicate: faultShare}, func(n Count) uint64 { return n.Duplicated },
		func(got []arrival, affected int) bool {
			return len(got) == framesSent+affected && len(intervals(got)) == affected && damaged(got) == 0
		}},
	"replay": {Fault{Replay: faultShare, Min: minDelay, Max: maxDelay}, func(n Count) uint64 { return n.Replayed },
		func(got []arrival, affected int) bool {
			return len(got) == framesSent+affected && len(intervals(got)) == affected && medianInterval(intervals(got)) > minDelay && damaged(got) == 0
		}},
	"delay": {Fault{Delay: faultShare, Min: minDelay, Max: maxDelay}, func(n Count) uint64 { return n.Delayed },
		func(got []arrival, affected int) bool {
			late := reordered(ops(got))
			return len(got) == framesSent && damaged(got) == 0 && late > affected*9/10 && late < framesSent*(1-faultShare)
		}},
}

// Each fault affects the share, the kind and the direction that it was set for and nothing else,
// and counts what it did.
func TestFaultsDoWhatTheySay(t *testing.T) {
	c := start(t, Config{Offload: offload.Off})
	f, err := c.Faults(1)
	c.must(err)
	t.Cleanup(func() { c.must(f.Close()) })
	s := newFrameSender(c, "n0")
	others := slices.DeleteFunc(frames(), func(k wire.Kind) bool { return k == testKind })
	for name, a := range map[string]*direction{"from": {s, f, Clients, From}, "to": {s, f, "n0", To}} {
		t.Run(name, func(t *testing.T) {
			all := Fault{Drop: 1, Corrupt: 1, Duplicate: 1, Replay: 1, Delay: 1, Max: time.Second}
			c.must(f.Clear())
			c.must(f.Set([]string{"n1", "n2"}, nil, nil, all))
			c.must(f.Set([]string{a.member}, []Way{a.way ^ 1}, frames(), all))
			c.must(f.Set([]string{a.member}, []Way{a.way}, others, all))
			if got, n := a.exchange(); len(got) != framesSent || n != (Count{Seen: framesSent}) || flippedBits(got) != 0 {
				t.Errorf("rules for others: %d arrive of %d, %+v", len(got), framesSent, n)
			}
			for name, o := range outcomes {
				c.must(f.Clear())
				c.must(f.Set([]string{a.member}, []Way{a.way}, []wire.Kind{testKind}, o.fault))
				got, n := a.exchange()
				affected := o.affected(n)
				if share := float64(affected) / framesSent; math.Abs(share-faultShare) > tolerance || n.Seen != framesSent || n.Failed != 0 || !o.fits(got, int(affected)) {
					t.Errorf("%s: %d of %d arrive, %d of them damaged, %d twice, %d late: %+v",
						name, len(got), framesSent, damaged(got), len(intervals(got)), reordered(ops(got)), n)
				}
			}
		})
	}
}

// damaged counts frames that differ from those that were sent.
func damaged(got []arrival) (n int) {
	for i, op := range ops(got) {
		if op < 0 || !bytes.Equal(got[i].frame, testFrame(testKind, op)) {
			n++
		}
	}
	return n
}

// flippedBits counts in how many bits frames differ from those that were sent, if all arrive and in
// order.
func flippedBits(got []arrival) (n int) {
	for op, g := range got {
		want := testFrame(testKind, op)
		if len(g.frame) != len(want) {
			return -1
		}
		for i := range want {
			n += bits.OnesCount8(want[i] ^ g.frame[i])
		}
	}
	return n
}

// intervals is the time between the first and the second arrival of each frame that came twice.
func intervals(got []arrival) (all []time.Duration) {
	first := map[int]time.Duration{}
	for i, op := range ops(got) {
		if at, ok := first[op]; ok {
			all = append(all, got[i].after-at)
			continue
		}
		first[op] = got[i].after
	}
	return all
}

// medianInterval returns the median, because what this process reads late seems to have come late.
func medianInterval(all []time.Duration) time.Duration {
	slices.Sort(all)
	return all[len(all)/2]
}

// reordered counts those that arrived after a later one.
func reordered(order []int) (n int) {
	highest := -1
	for _, op := range order {
		if op < highest {
			n++
		}
		highest = max(highest, op)
	}
	return n
}

// With the same seed the same packets are affected, and with another one others.
func TestFaultsFollowTheirSeed(t *testing.T) {
	c := start(t, Config{Offload: offload.Off})
	s := newFrameSender(c, "n0")
	arrived := func(seed uint64) []int {
		t.Helper()
		f, err := c.Faults(seed)
		c.must(err)
		defer f.Close()
		c.must(f.Set([]string{"n0"}, []Way{To}, []wire.Kind{testKind}, Fault{Drop: 0.5}))
		got, _ := (&direction{s, f, "n0", To}).exchange()
		return ops(got)
	}
	a, b, other := arrived(1), arrived(1), arrived(2)
	if !slices.Equal(a, b) || slices.Equal(a, other) {
		t.Errorf("%d, %d and %d arrive with the seeds 1, 1 and 2", len(a), len(b), len(other))
	}
}

func TestBadFaultsAreRefused(t *testing.T) {
	f := &Faults{members: []string{"n0", Clients}, room: &room{}}
	for name, err := range map[string]error{
		"member": f.Set([]string{"n9"}, nil, nil, Fault{}),
		"share":  f.Set(nil, nil, nil, Fault{Drop: 1.5}),
		"order":  f.Set(nil, nil, nil, Fault{Delay: 1, Min: 2, Max: 1}),
		"long":   f.Set(nil, nil, nil, Fault{Delay: 1, Max: 2 * maxWait}),
		"stream": f.Set(nil, nil, []wire.Kind{NoFrame}, Fault{Corrupt: 1}),
	} {
		if !errors.Is(err, ErrConfig) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
