package offloadtest

import (
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
)

// card is a network card whose driver resets the link when native XDP is attached or detached. It
// consists of a tap device in the host, one at the switch, and a relay between them.
type card struct {
	resets    atomic.Int32
	native    atomic.Bool
	downUntil atomic.Int64
	// losesReplies: replies of native XDP do not leave.
	losesReplies atomic.Bool
}

// resetTime is longer than one test of an attach mode waits for a packet.
const resetTime = 3500 * time.Millisecond

// openTap creates a device in a namespace. It ends with the file.
func openTap(space, name string, kind uint16) (f *os.File, err error) {
	create := func() error {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		request, err := unix.NewIfreq(name)
		if err == nil {
			request.SetUint16(kind | unix.IFF_NO_PI)
			err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request)
		}
		f = os.NewFile(uintptr(fd), name)
		return err
	}
	if space == "" {
		err = create()
		return f, err
	}
	err = inside(space, create)
	return f, err
}

// plug replaces the interface of a node by a card.
func (s *site) plug(node int) *card {
	c, port := &card{}, s.Nodes()[node].Name
	s.ip(s.space(node), "link del eth0")
	near, err := openTap(s.space(node), "eth0", unix.IFF_TAP)
	s.must(err)
	far, err := openTap(s.hub(), port, unix.IFF_TAP)
	s.must(err)
	s.ip(s.hub(), "link set %s master br0 up", port)
	s.ip(s.space(node), "addr add %v/24 dev eth0\nlink set eth0 up", s.addr(node))
	s.refresh()
	var host *netlink.Handle
	s.must(inside(s.space(node), func() (err error) {
		host, err = netlink.NewHandle(unix.NETLINK_ROUTE)
		return err
	}))

	var relays sync.WaitGroup
	var driver sync.Mutex
	relay := func(from, to *os.File) {
		b := make([]byte, 1<<16)
		for {
			n, err := from.Read(b)
			if err != nil {
				return
			}
			driver.Lock()
			if l, err := host.LinkByName("eth0"); err == nil {
				c.note(l.Attrs().Xdp != nil && l.Attrs().Xdp.Attached)
			}
			driver.Unlock()
			if time.Now().UnixNano() > c.downUntil.Load() && !(from == near && c.loses(b[:n])) {
				_, _ = to.Write(b[:n])
			}
		}
	}
	relays.Go(func() { relay(near, far) })
	relays.Go(func() { relay(far, near) })
	s.t.Cleanup(func() {
		_ = errors.Join(near.Close(), far.Close())
		relays.Wait()
		host.Close()
	})
	return c
}

func (c *card) note(native bool) {
	if c.native.Swap(native) != native && c.resets.Add(1) == 1 { // the second would only take time
		c.downUntil.Store(time.Now().Add(resetTime).UnixNano())
	}
}

// loses reports whether a packet is a reply that the card loses. Those of the process have no
// kind that the programs send, or the mark of a question or an answer.
func (c *card) loses(packet []byte) bool {
	const headers = 14 + 20 + 8
	if !c.native.Load() || !c.losesReplies.Load() || len(packet) < headers {
		return false
	}
	f, _, _, err := wire.Parse(packet[headers:])
	return err == nil && (f.Kind == wire.KindAccepted || f.Kind == wire.KindReadIndexReply && f.Chosen>>61&3 == 0)
}

func TestSlowCardThatResetsItsLink(t *testing.T) {
	onSite(t, netns.Plain, func(s *site, leader int, followers []int) {
		node := followers[0]
		attached := func(mode string) {
			s.await(node, mode, func(n *admin.NodeStatus) bool { return n.Offload.AttachMode == mode })
			s.works(leader, followers...)
		}
		c := s.plug(node)
		attached("tcx")
		if n := c.resets.Load(); n != 0 {
			t.Fatalf("without native-xdp the link was reset %d times", n)
		}

		t.Log("native XDP is asked for")
		s.must(s.Kill(t.Context(), node))
		config, err := os.ReadFile(s.ConfigFile(node))
		s.must(err)
		config = []byte(strings.Replace(string(config), "offload: on", "offload: auto", 1) + "native-xdp: true\n")
		s.must(os.WriteFile(s.ConfigFile(node), config, 0o600))
		s.must(s.Start(node))
		s.await(node, "it takes part", func(n *admin.NodeStatus) bool {
			if n.Normal && n.Offload.AttachMode != "native XDP" {
				t.Fatalf("the node takes part before native XDP is attached: %+v", n.Offload)
			}
			return n.Normal
		})
		attached("native XDP")
		if n := c.resets.Load(); n != 1 {
			t.Fatalf("the link was reset %d times", n)
		}

		t.Log("the card loses its replies")
		c.losesReplies.Store(true)
		s.logs(node, "the replies of the programs do not arrive")
		attached("tcx")
		if n := c.resets.Load(); n != 2 {
			t.Errorf("the link was reset %d times", n)
		}
	})
}

// The programs cannot read the packets of WireGuard and other tunnels, although they can be
// attached there and see them.
func TestSlowTunnelIsNotAttached(t *testing.T) {
	tunnel, err := openTap("", "tun7", unix.IFF_TUN)
	if err != nil {
		t.Fatal(err)
	}
	defer tunnel.Close()
	if out, err := exec.Command("sh", "-c", "ip addr add 10.78.0.1/24 dev tun7 && ip link set tun7 up").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	d, err := offload.Use(netip.MustParseAddrPort("10.78.0.1:7000"), []netip.Addr{netip.MustParseAddr("10.78.0.2")})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Leave()
	<-d.Tried()
	if s := d.State(); s.AttachMode != "" || !s.Settled || !strings.Contains(s.Why, "tun7: its packets have no Ethernet header") {
		t.Errorf("%+v", s)
	}
}
