package doctor

import (
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/hosts"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/volatile"
)

// Machine gives the checks access to a machine. [This] is the real one.
type Machine struct {
	// Root is the root directory.
	Root    fs.FS
	Release string // of the kernel
	// Load loads the programs into the kernel and unloads them.
	Load func() error
	// Prove attaches them to an interface and waits for a packet.
	Prove func(device string, r bpf.AttachMode, peers []netip.Addr) error
	// Bind opens a UDP port and closes it.
	Bind func(netip.AddrPort) error
	// ProbePath finds out which datagrams reach a node.
	ProbePath func(from netip.Addr, to netip.AddrPort) (transport.Path, error)
	// Route returns the way to an address. Policies returns the networks that IPsec policies for
	// an address of this host cover.
	Route    func(from, to netip.Addr) (Route, error)
	Policies func(self netip.Addr) ([]netip.Prefix, error)
	// BootTime reads CLOCK_BOOTTIME, which offloads use. SinceStart reads CLOCK_MONOTONIC, which is
	// never ahead of it.
	BootTime, SinceStart func() (time.Duration, error)
	Devices              func() []string
	Device               func(name string) (Device, error)
	Sleep                func(time.Duration)
	// Sync times synced writes in a directory. Free returns how many bytes a file system has room
	// for.
	Sync func(dir string) ([]time.Duration, error)
	// Volatile is [volatile.Kind].
	Volatile func(dir string) string
	Free     func(path string) (int64, error)
	// Pin tests whether the kernel can store entries in a directory.
	Pin func(dir string) error
}

// Device is a network interface.
type Device struct {
	Name         string
	Up, Loopback bool
	Ethernet     bool // packets have an Ethernet header, unlike those of most tunnels
	MTU          int
	Networks     []netip.Prefix // the addresses that a node can have, with their networks
	Driver       string         // empty if unknown
	// Offloads of the card, by their names in ethtool -k. Unknown ones are missing.
	Offloads map[string]bool
	// HashedByAddress has the flows for which the card chooses a queue without regard to ports, by
	// their names in ethtool -n: udp4 and udp6.
	HashedByAddress []string
}

// This returns the machine that the process runs on.
func This() *Machine {
	return &Machine{
		Root: os.DirFS("/"), Release: release(), Load: bpf.Probe, Bind: bind, ProbePath: probePath,
		Prove:    func(device string, r bpf.AttachMode, peers []netip.Addr) error { return bpf.Prove(device, r, peers...) },
		BootTime: bootTime, SinceStart: sinceStart,
		Devices: devices, Device: device, Sleep: time.Sleep, Sync: timeSyncs, Volatile: volatile.Kind, Free: free, Pin: bpf.CheckPins,
		Route: route, Policies: policies,
	}
}

func bind(at netip.AddrPort) error {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return err
	}
	defer conn.Close()
	listener, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at))
	if err != nil {
		return err
	}
	return listener.Close()
}

func devices() (names []string) {
	all, _ := net.Interfaces() // if that fails, looking up one interface reports the error
	for i := range all {
		names = append(names, all[i].Name)
	}
	return names
}

func device(name string) (Device, error) {
	i, err := net.InterfaceByName(name)
	if err != nil {
		return Device{}, err
	}
	addrs, err := i.Addrs()
	if err != nil {
		return Device{}, fmt.Errorf("its addresses: %w", err)
	}
	d := Device{Name: name, Up: i.Flags&net.FlagUp != 0, Loopback: i.Flags&net.FlagLoopback != 0,
		Ethernet: len(i.HardwareAddr) == 6 || i.Flags&net.FlagLoopback != 0, MTU: i.MTU,
		Driver: driver(name), Offloads: offloads(name), HashedByAddress: hashedByAddress(name)}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil && hosts.Check(p.Addr()) == nil {
			d.Networks = append(d.Networks, p)
		}
	}
	return d, nil
}

// read returns the content of a file without surrounding white space, or nothing if the file does
// not exist.
func (m *Machine) read(path string) string {
	b, err := fs.ReadFile(m.Root, path)
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(b))
}

// field returns the first word after a name at the start of a line of a file, or nothing.
func (m *Machine) field(path, name string) (word string) {
	_, rest, _ := strings.Cut("\n"+m.read(path), "\n"+name)
	_, _ = fmt.Sscanln(rest, &word) // it complains of further words
	return word
}
