package netns

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wire"
)

// wired returns a lab that has its network and no processes.
func wired(t *testing.T, n Network) *cluster {
	t.Helper()
	c := &cluster{newLab(Config{Name: testName(), Nodes: 3, Network: n}), t}
	t.Cleanup(func() { c.must(Down(context.Background(), c.state.Config.Name)) })
	c.must(c.state.wire(t.Context()))
	return c
}

func (c *cluster) in(member string, f func() error) {
	c.tb.Helper()
	c.must(inside(c.state.Config.space(member), f))
}

func (c *cluster) addr(member string) netip.AddrPort {
	return netip.AddrPortFrom(c.state.hosts()[slices.Index(c.members(), member)].addr, 0)
}

// udpPath is a pair of sockets at two members.
type udpPath struct {
	*cluster
	from, to *net.UDPConn
}

func (c *cluster) path(from, to string) *udpPath {
	p := &udpPath{cluster: c}
	c.in(to, func() (err error) {
		p.to, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(c.addr(to)))
		return err
	})
	c.in(from, func() (err error) {
		p.from, err = net.DialUDP("udp", net.UDPAddrFromAddrPort(c.addr(from)), p.to.LocalAddr().(*net.UDPAddr))
		return err
	})
	c.tb.Cleanup(func() { p.from.Close(); p.to.Close() })
	return p
}

func (p *udpPath) send(b []byte) {
	p.tb.Helper()
	_, err := p.from.Write(b)
	p.must(err)
}

// next returns the next datagram, or nil if none arrives in time.
func (p *udpPath) next(limit time.Duration) []byte {
	p.tb.Helper()
	b := make([]byte, maxPacket)
	p.must(p.to.SetReadDeadline(time.Now().Add(limit)))
	n, err := p.to.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	p.must(err)
	return b[:n]
}

// carries reports whether a datagram arrives. It is lost if a small one that follows it arrives
// alone. An ICMP error would fail the second write.
func (p *udpPath) carries(b []byte) bool {
	p.tb.Helper()
	p.send(b)
	p.send([]byte{0})
	first := p.next(patience)
	if first == nil {
		p.tb.Fatal("a datagram of one byte is lost")
	}
	if len(first) > 1 {
		return p.next(patience) != nil
	}
	return p.next(50*time.Millisecond) != nil // it may have been overtaken
}

func (p *udpPath) option(level, name, value int) {
	raw, err := p.from.SyscallConn()
	p.must(err)
	p.must(raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, name, value) }))
	p.must(err)
}

// stream sends a megabyte by TCP.
func (c *cluster) stream(from, to string) {
	c.tb.Helper()
	const size = 1 << 20
	var l *net.TCPListener
	var out net.Conn
	c.in(to, func() (err error) { l, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(c.addr(to))); return err })
	defer l.Close()
	c.in(from, func() (err error) { out, err = net.DialTimeout("tcp", l.Addr().String(), patience); return err })
	defer out.Close()
	go func() { _, _ = out.Write(make([]byte, size)) }() // the reader notices
	in, err := l.Accept()
	c.must(err)
	defer in.Close()
	c.must(in.SetDeadline(time.Now().Add(patience)))
	_, err = io.ReadFull(in, make([]byte, size))
	c.must(err)
}

// Every network carries TCP and small datagrams, and has cuts and faults by the kind of frame.
func TestEveryNetworkCarriesTCPAndHasFaults(t *testing.T) {
	for _, n := range Networks() {
		t.Run(n.String(), func(t *testing.T) {
			t.Parallel()
			c := wired(t, n)
			c.stream("n0", "n1")
			c.stream("n1", "n0")
			c.must(c.BlockTCP(t.Context(), "n0"))
			c.stream(Clients, "n0")
			p := c.path("n0", "n1")
			p.send(make([]byte, 1200))
			if got := p.next(patience); len(got) != 1200 {
				t.Fatalf("%d of 1,200 bytes arrive", len(got))
			}
			c.must(c.Cut(t.Context(), []string{"n0"}, []string{"n1"}))
			p.send(make([]byte, 100))
			if p.next(50*time.Millisecond) != nil {
				t.Error("a datagram passes a cut")
			}
			c.must(c.Heal(t.Context()))
			f, err := c.Faults(1)
			c.must(err)
			defer f.Close()
			c.must(f.Set([]string{"n1"}, []Way{To}, []wire.Kind{testKind}, Fault{Drop: 1}))
			if p.carries(testFrame(testKind, 1)) {
				t.Error("a frame passes a fault that drops its kind")
			}
		})
	}
}

func TestNetworksLoseLargeDatagrams(t *testing.T) {
	const headers = 28
	for _, tc := range []struct {
		network  Network
		from, to string
		// arrives and lost are sizes of IP packets before fragmentation.
		arrives, lost int
	}{
		{Plain, "n0", "n1", 16000, 0},
		{IPv6, "n0", "n1", 16000, 0},
		{SmallMTU, "n0", "n1", 1280, 1281},
		{SmallMTU, "n1", Clients, 1280, 3000},
		{NoFragments, "n0", "n1", 1500, 1501},
		{MixedMTU, "n0", "n1", 1500, 1505}, // a port has room for a VLAN tag
		{MixedMTU, "n1", "n0", 16000, 0},
		{SmallSwitch, "n1", "n2", 1500, 1501},
	} {
		t.Run(tc.network.String(), func(t *testing.T) {
			t.Parallel()
			p := wired(t, tc.network).path(tc.from, tc.to)
			if !p.carries(make([]byte, tc.arrives-headers)) {
				t.Errorf("%d bytes are lost", tc.arrives)
			}
			if tc.lost > 0 && p.carries(make([]byte, tc.lost-headers)) {
				t.Errorf("%d bytes arrive", tc.lost)
			}
		})
	}
}

func TestNetworksJudgeGSOBySegments(t *testing.T) {
	for _, n := range []Network{SmallSwitch, MixedMTU} {
		p := wired(t, n).path("n0", "n1")
		p.option(unix.SOL_UDP, unix.UDP_SEGMENT, 3000)
		if p.carries(make([]byte, 6000)) {
			t.Errorf("%v: segments of 3,000 bytes arrive", n)
		}
		p.option(unix.SOL_UDP, unix.UDP_SEGMENT, 1000)
		if !p.carries(make([]byte, 6000)) {
			t.Errorf("%v: segments of 1,000 bytes are lost", n)
		}
	}
}

func TestJumboNetworkNeedsNoFragments(t *testing.T) {
	p := wired(t, Jumbo).path(Clients, "n1")
	p.option(unix.IPPROTO_IP, unix.IP_MTU_DISCOVER, unix.IP_PMTUDISC_DO)
	if !p.carries(make([]byte, jumboMTU-28)) {
		t.Error("a jumbo frame is lost")
	}
}

func TestRoutedNetworksHaveOneHop(t *testing.T) {
	for n, device := range map[Network]string{Routed: "eth0", AddressOnLo: "lo"} {
		c := wired(t, n)
		for ttl, want := range map[int]bool{1: false, 2: true} {
			p := c.path("n0", "n1")
			p.option(unix.IPPROTO_IP, unix.IP_TTL, ttl)
			p.send([]byte{1})
			if got := p.next(map[bool]time.Duration{true: patience, false: 50 * time.Millisecond}[want]); (got != nil) != want {
				t.Errorf("%v: with a TTL of %d, %v arrives", n, ttl, got)
			}
		}
		if got := c.addrs("n0", device); !slices.Contains(got, c.addr("n0").Addr()) {
			t.Errorf("%v: %s has %v, and the node is at %s", n, device, got, c.Nodes()[0].IP)
		}
	}
}

func (c *cluster) addrs(member, name string) (all []netip.Addr) {
	c.in(member, func() error {
		device, err := net.InterfaceByName(name)
		if err != nil {
			return err
		}
		addrs, err := device.Addrs()
		for _, a := range addrs {
			all = append(all, netip.MustParsePrefix(a.String()).Addr())
		}
		return err
	})
	return all
}

func TestIPv6NetworkHasNoIPv4(t *testing.T) {
	c := wired(t, IPv6)
	for _, m := range c.members() {
		if got := c.addrs(m, "eth0"); slices.ContainsFunc(got, netip.Addr.Is4) || !slices.Contains(got, c.addr(m).Addr()) {
			t.Errorf("%s has %v", m, got)
		}
	}
}

func TestReorderingNetworkLosesNothing(t *testing.T) {
	const burst = 20
	c := wired(t, Reordering)
	p := c.path("n0", "n1")
	late := 0
	c.eventually("datagrams are overtaken", func() bool {
		for i := range burst {
			p.send([]byte{byte(i)})
		}
		var order []int
		for range burst {
			b := p.next(patience)
			if b == nil {
				t.Fatalf("only %v arrive", order)
			}
			order = append(order, int(b[0]))
		}
		late += reordered(order)
		return late >= burst
	})
}

func TestOtherTCProgramEndsBothChains(t *testing.T) {
	wired(t, OtherTC).in("n2", func() error {
		device, err := net.InterfaceByName("eth0")
		if err != nil {
			return err
		}
		for _, where := range []ebpf.AttachType{ebpf.AttachTCXIngress, ebpf.AttachTCXEgress} {
			chain, err := link.QueryPrograms(link.QueryOptions{Target: device.Index, Attach: where})
			if err != nil || len(chain.Programs) != 1 {
				return errors.Join(err, errors.New("there is not one program at "+where.String()))
			}
			p, err := ebpf.NewProgramFromID(chain.Programs[0].ID)
			if err != nil {
				return err
			}
			verdict, _, err := p.Test(make([]byte, 64))
			if err := errors.Join(err, p.Close()); err != nil {
				return err
			}
			if verdict != 0 {
				t.Errorf("%v: the verdict is %d, want TCX_PASS", where, int32(verdict))
			}
		}
		return nil
	})
}

func TestBadNetworksAreRefused(t *testing.T) {
	for _, cfg := range []Config{{Network: "token-ring"}, {Network: Routed, Loopback: true}} {
		cfg.Replicas, cfg.Shards = 3, 1
		if err := cfg.check(); !errors.Is(err, ErrConfig) {
			t.Errorf("%v: %v", cfg.Network, err)
		}
	}
}
