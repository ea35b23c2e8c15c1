//go:build linux

package bpf

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bpf/hostile"
	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
)

// family translates the addresses and packets of a test, which are written for IPv4.
type family struct {
	name     string
	addr     func(wire.Addr) wire.Addr
	packet   func([]byte) []byte
	attacker func(seed uint64) *hostile.Attacker
	udpAt    int
}

var (
	ipv4     = &family{"IPv4", func(a wire.Addr) wire.Addr { return a }, func(p []byte) []byte { return p }, hostile.New, 34}
	ipv6     = &family{"IPv6", hostile.Addr6, hostile.IPv6, hostile.NewIPv6, 54}
	families = []*family{ipv4, ipv6}
)

func familyOf(packet []byte) *family {
	if binary.BigEndian.Uint16(packet[12:]) == unix.ETH_P_IPV6 {
		return ipv6
	}
	return ipv4
}

func (f *family) config(c Config) Config {
	c.Members = slices.Clone(c.Members)
	for i := range c.Members {
		c.Members[i].Addr = f.addr(c.Members[i].Addr)
	}
	return c
}

// addresses returns source and destination of a packet.
func (f *family) addresses(p []byte) []byte {
	return p[f.udpAt-2*f.addr(clientAddr).Addr().BitLen()/8 : f.udpAt]
}

// openOnLoopback opens a slot for Program.Run. The machine need not have the address.
func openOnLoopback(k *Kernel, key Key) (*Slot, error) {
	return k.openAt(key, &net.Interface{Index: loopback, Name: "lo", Flags: net.FlagLoopback})
}

func (f *family) open(t *testing.T, k *Kernel, addr wire.Addr, shard wire.ShardID) *Slot {
	t.Helper()
	s, err := openOnLoopback(k, Key{f.addr(addr), shard})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// The hooks store an entry of any size over IPv6, and reply with a valid checksum.
func TestEntriesOverIPv6(t *testing.T) {
	k := loadKernelFor(t, Options{LogSlots: 64})
	s, c := ipv6.open(t, k, replicaAddr(1), testShard), ipv6.config(testConfig(3, 1))
	if err := s.Arm(c, 0); err != nil {
		t.Fatal(err)
	}
	leader, self, op := c.Members[0].Addr, c.Members[1].Addr, wire.Op(0)
	for _, h := range hooks {
		for _, size := range []int{0, 1, 1388, MaxBody, MaxBody + 1, 2900} {
			op++
			body := slices.Repeat([]byte{byte(op)}, size)
			v, out := h.run(t, k, packet(leader, self, accept(c, testShard, op, body)))
			if want := packet(self, leader, accepted(c, testShard, 1, op)); v != model.Answer || !slices.Equal(out, want) {
				t.Errorf("%s, %d bytes: verdict %d\nout  %x\nwant %x", h.name, size, v, out, want)
			}
			var stored []byte
			if n := s.Drain(func(f wire.Frame) { stored = slices.Clone(f.Body) }); n != 1 || !slices.Equal(stored, body) {
				t.Errorf("%s, %d bytes: stored %d entries, %x", h.name, size, n, stored)
			}
		}
	}
}

func TestShardsOfBothFamiliesAreRefused(t *testing.T) {
	k := loadKernelFor(t, Options{LogSlots: 1})
	for i, f := range families {
		s := f.open(t, k, replicaAddr(1), testShard)
		for _, addr := range []wire.Addr{families[1-i].addr(replicaAddr(2)), netip.MustParseAddrPort("[fe80::1%lo]:7100")} {
			c := f.config(testConfig(3, 1))
			c.Members[2].Addr = addr
			if err := s.Arm(c, 0); !errors.Is(err, ErrConfig) {
				t.Errorf("%s with a member at %v: %v", f.name, addr, err)
			}
		}
	}
}

// After a crash, a newer or an older version reads the pinned maps. So these numbers never change.
func TestLayoutOfPinnedMaps(t *testing.T) {
	var control kernelControl
	var config kernelConfig
	got := []uintptr{
		unsafe.Sizeof(control), unsafe.Offsetof(control.State), unsafe.Offsetof(control.Proposals),
		unsafe.Offsetof(control.ProposalsReleased), unsafe.Sizeof(config), unsafe.Offsetof(config.View),
		configsPerSlot, unsafe.Sizeof(kernelRecord{}),
	}
	if want := []uintptr{448, 0, 16, 72, 176, 8, 4, 1472}; !slices.Equal(got, want) {
		t.Errorf("sizes and offsets are %d, want %d", got, want)
	}
}

// watchChecksums checks the UDP checksum of every packet that passes an interface until the test
// ends. A veth leaves it to the receiver's trust, while a card would complete it. So the field must
// hold the complete checksum, or the sum of the pseudo header.
func watchChecksums(t *testing.T, f *family, ifindex int) {
	all := binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		unavailable(t, err)
	}
	err = errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 4<<20),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: ifindex}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		defer func() { _ = unix.Close(fd) }()
		seen := 0
		for b := make([]byte, 2048); ; {
			n, err := unix.Read(fd, b)
			if err != nil {
				break
			}
			if n < f.udpAt+8+wire.HeaderSize || binary.LittleEndian.Uint32(b[f.udpAt+8:]) != wire.Magic {
				continue
			}
			seen++
			udp := b[f.udpAt:n]
			pseudo := sum(f.addresses(b)) + unix.IPPROTO_UDP + uint32(len(udp))
			if binary.BigEndian.Uint16(udp[6:]) != fold(pseudo) && fold(pseudo+sum(udp)) != 0xffff {
				t.Errorf("wrong checksum in %x", b[:n])
				return
			}
		}
		if seen < 100 {
			t.Errorf("saw %d frames", seen)
		}
	})
}
