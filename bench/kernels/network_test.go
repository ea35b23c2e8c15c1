//go:build kernels && linux

package kernels

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// ip runs commands of the program ip in a namespace. An empty name is the test's own.
func ip(t *testing.T, in string, commands ...string) {
	t.Helper()
	cmd := exec.Command("ip", "-batch", "-")
	if in != "" {
		cmd = exec.Command("ip", "-netns", in, "-batch", "-")
	}
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ip %q: %v: %s", commands, err, out)
	}
}

// ipv4 and ipv6 return the address of a host on the bridge. The hosts 1 and 2 are n1 and n2.
func ipv4(host int) string { return fmt.Sprintf("10.9.0.%d", host) }
func ipv6(host int) string { return fmt.Sprintf("fd09::%d", host) }

// wire creates the bridge, which also has the client's addresses, and the hosts n1 and n2.
func wire(t *testing.T) {
	up := func(in, device string, host int) {
		ip(t, in, "link set lo up", "link set "+device+" up",
			"address add "+ipv4(host)+"/24 dev "+device, "address add "+ipv6(host)+"/64 nodad dev "+device)
	}
	// Without an address of its own, a bridge takes the lowest one of its ports.
	ip(t, "", "link add bridge0 address 02:09:00:00:00:64 type bridge mcast_snooping 0")
	up("", "bridge0", 100)
	for i, host := range []string{"n1", "n2"} {
		ip(t, "", "netns add "+host, "link add "+host+" type veth peer name eth0 netns "+host, "link set "+host+" master bridge0 up")
		up(host, "eth0", i+1)
	}
}

const (
	trunkCard = "eth2"
	// espKey is an AES key of 16 bytes and a salt of 4, for ESP with AES-GCM (RFC 4106).
	espKey = "sixteen bytes...salt"
	// Offsets in an Ethernet frame: of its type, of an IPv4 header, and of that header's payload.
	typeAt, ipAt, payloadAt = 12, 14, 34
)

// vlanTag is the header of VLAN 100.
var vlanTag = []byte{0x81, 0x00, 0, 100}

// trunk is a switch port that carries only VLAN 100, and decrypts ESP for the hosts behind it. It
// is in user space, because the kernel that runs the tests may lack VLANs and ESP.
type trunk struct {
	card *os.File // qemu's end
	// ciphered and clear count the guest's frames to n2 that contain the test's value: those inside
	// ESP, and the others.
	ciphered, clear atomic.Int64
}

func newTrunk(t *testing.T) *trunk {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	must(t, err)
	request, err := unix.NewIfreq(trunkCard)
	must(t, err)
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	must(t, unix.IoctlIfreq(fd, unix.TUNSETIFF, request))
	ip(t, "", "link set "+trunkCard+" master bridge0 up")
	block, err := aes.NewCipher([]byte(espKey[:16]))
	must(t, err)
	gcm, err := cipher.NewGCM(block)
	must(t, err)

	p := &trunk{card: os.NewFile(uintptr(pair[0]), "card")}
	cable, tap := os.NewFile(uintptr(pair[1]), "cable"), os.NewFile(uintptr(fd), "tap")
	go relay(tap, cable, func(frame []byte) []byte { return slices.Insert(frame, typeAt, vlanTag...) })
	go relay(cable, tap, func(frame []byte) []byte {
		if !bytes.HasPrefix(frame[typeAt:], vlanTag) {
			return nil
		}
		return p.inspect(gcm, slices.Delete(frame, typeAt, typeAt+len(vlanTag)))
	})
	return p
}

// relay copies frames until the process ends. Where change returns nil, the frame is dropped.
func relay(from, to *os.File, change func([]byte) []byte) {
	buffer := make([]byte, 1<<16)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if frame := change(buffer[:n]); frame != nil {
			_, _ = to.Write(frame) // a network may lose frames
		}
	}
}

// inspect counts a frame to n2, and decrypts it if it is ESP.
func (p *trunk) inspect(gcm cipher.AEAD, frame []byte) []byte {
	if len(frame) < payloadAt || binary.BigEndian.Uint16(frame[typeAt:]) != unix.ETH_P_IP ||
		netip.AddrFrom4([4]byte(frame[payloadAt-4:])).String() != ipv4(2) {
		return frame
	}
	count := &p.clear
	if frame[ipAt+9] == unix.IPPROTO_ESP {
		count, frame = &p.ciphered, decrypt(gcm, frame)
	}
	if bytes.Contains(frame, []byte(value)) {
		count.Add(1)
	}
	return frame
}

// decrypt turns ESP in transport mode into a plain packet. It returns nil if that fails.
func decrypt(gcm cipher.AEAD, frame []byte) []byte {
	// ESP has 8 bytes of header and 8 of IV. Its text ends with padding, its size and a protocol.
	header, esp := frame[ipAt:payloadAt], frame[payloadAt:]
	if len(esp) < 16 {
		return nil
	}
	text, err := gcm.Open(nil, append([]byte(espKey[16:]), esp[8:16]...), esp[16:], esp[:8])
	if err != nil {
		return nil
	}
	header[9], header[10], header[11] = text[len(text)-1], 0, 0
	text = text[:len(text)-2-int(text[len(text)-2])]
	binary.BigEndian.PutUint16(header[2:], uint16(len(header)+len(text)))
	sum := 0
	for word := range slices.Chunk(header, 2) {
		sum += int(binary.BigEndian.Uint16(word))
	}
	binary.BigEndian.PutUint16(header[10:], ^uint16((sum-1)%0xffff+1))
	return append(frame[:payloadAt], text...)
}
