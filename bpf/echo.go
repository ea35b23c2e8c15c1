//go:build linux

package bpf

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/anodekv/anode/internal/hostnet"
	"github.com/anodekv/anode/internal/wire"
)

const (
	// echoPatience bounds a test.
	echoPatience = 3 * time.Second
	// echoEvery is the time between two attempts. A few packets may be lost while a program is
	// attached.
	echoEvery = 50 * time.Millisecond
	// discardPort is the destination of packets to other machines: the discard service (RFC 863),
	// which usually does not run.
	discardPort = 9
)

// Prove loads the programs, attaches them to an interface, waits until they see a packet, and
// unloads them. Peers are addresses of other machines on the interface; without any, Prove takes
// the addresses in the neighbour table. It returns within four seconds, with [ErrUnproven],
// [ErrPermission] or [ErrUnsupported] if it fails.
func Prove(device string, r AttachMode, peers ...netip.Addr) (err error) {
	ifi, err := net.InterfaceByName(device)
	if err != nil {
		return fmt.Errorf("bpf: prove %v on %s: %w", r, device, err)
	}
	if err := unfit(ifi, r); err != nil {
		return err // before the interface is changed
	}
	k, err := Load(Options{LogSlots: 1})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, k.Close()) }()
	if _, err := k.Attach(ifi.Index, r); err != nil {
		return err
	}
	return k.Prove(ifi.Index, r, peers...)
}

// Prove tests that the attached programs see packets. An attachment that succeeds does not show it:
// with some devices and virtual machines no packet ever reaches the programs.
//
// On a loopback the test is complete: it sends an entry to a slot, which is stored and
// acknowledged. On other interfaces it needs a packet from another machine. It sends a datagram,
// which the other machine answers by ARP or ICMP, whether or not a node runs there. This shows that
// packets arrive, not that replies leave. On a veth replies of native XDP can be lost, see
// [NativeXDP], so that mode is refused there.
func (k *Kernel) Prove(ifindex int, r AttachMode, peers ...netip.Addr) error {
	ifi, err := net.InterfaceByIndex(ifindex)
	if err != nil {
		return fmt.Errorf("bpf: prove %v: %w", r, err)
	}
	if err := unfit(ifi, r); err != nil {
		return err
	}
	if ifi.Flags&net.FlagLoopback != 0 {
		err = k.proveLoopback()
	} else {
		err = k.proveIngress(ifi, peers)
	}
	if err != nil {
		return fmt.Errorf("%v on %s: %w", r, ifi.Name, err)
	}
	return nil
}

// Unfit returns why an attach mode cannot work on an interface, or nil. It attaches nothing and
// sends nothing. The error is [ErrUnproven] or [ErrUnsupported].
func Unfit(ifindex int, r AttachMode) error {
	ifi, err := net.InterfaceByIndex(ifindex)
	if err != nil {
		return fmt.Errorf("bpf: look at the interface for %v: %w", r, err)
	}
	return unfit(ifi, r)
}

func unfit(ifi *net.Interface, r AttachMode) error {
	switch {
	case ifi.Flags&net.FlagUp == 0:
		return fmt.Errorf("%v on %s: %w: the interface is down", r, ifi.Name, ErrUnproven)
	case len(ifi.HardwareAddr) != 6 && ifi.Flags&net.FlagLoopback == 0:
		return fmt.Errorf("%v on %s: %w: its packets have no Ethernet header", r, ifi.Name, ErrUnsupported)
	case r == NativeXDP && ifi.Flags&net.FlagLoopback != 0:
		return fmt.Errorf("%v on %s: %w: a loopback has no driver", r, ifi.Name, ErrUnsupported)
	case r == NativeXDP && hostnet.Driver(ifi.Name) == "veth":
		return fmt.Errorf("%v on %s: %w: a veth loses the replies of native XDP unless its other end has an XDP program, too; "+
			"use tcx", r, ifi.Name, ErrUnproven)
	}
	return nil
}

// proveIngress makes other machines send packets and waits until the programs count one.
func (k *Kernel) proveIngress(ifi *net.Interface, peers []netip.Addr) error {
	if len(peers) == 0 {
		table, err := hostnet.Neighbours(ifi.Index)
		if err != nil {
			return fmt.Errorf("bpf: %w", err)
		}
		for addr := range table {
			if addr.Is6() && addr.IsLinkLocalUnicast() {
				addr = addr.WithZone(ifi.Name)
			}
			peers = append(peers, addr)
		}
	}
	if len(peers) == 0 {
		return fmt.Errorf("%w: no other machine is known on this network; start the machine of another member, or ping it", ErrUnproven)
	}
	before, err := k.seen()
	if err != nil {
		return err
	}
	for until := time.Now().Add(echoPatience); time.Now().Before(until); {
		for _, p := range peers {
			poke(p)
		}
		time.Sleep(echoEvery)
		if now, err := k.seen(); err != nil || now > before {
			return err
		}
	}
	return fmt.Errorf("%w: within %v none arrived from %v; these machines do not answer, or the driver bypasses the programs",
		ErrUnproven, echoPatience, peers)
}

// poke makes a machine answer by ARP, neighbour discovery or an ICMP error. Callers repeat it, so
// errors do not matter.
func poke(peer netip.Addr) {
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(peer, discardPort)))
	if err != nil {
		return
	}
	_, _ = conn.Write([]byte("anode"))
	_ = conn.Close()
}

// seen returns how many incoming packets the programs have counted, for all slots and none.
func (k *Kernel) seen() (n uint64, err error) {
	rows := []uint32{uint32(kernelLimitLIMIT_SLOTS)}
	k.mu.Lock()
	for i, taken := range k.taken {
		if taken {
			rows = append(rows, uint32(i))
		}
	}
	k.mu.Unlock()
	for _, row := range rows {
		counts, err := k.row(row)
		if err != nil {
			return 0, err
		}
		for _, c := range counts[:ReasonBroadcast] { // the reasons from there on count outgoing packets
			n += c
		}
	}
	return n, nil
}

// proveLoopback sends an entry to a follower's slot and waits for the acknowledgement.
func (k *Kernel) proveLoopback() error {
	at := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)}
	leader, err := net.ListenUDP("udp", at)
	if err != nil { // a host without IPv4
		at.IP = net.IPv6loopback
		leader, err = net.ListenUDP("udp", at)
	}
	if err != nil {
		return fmt.Errorf("bpf: open a socket for the test: %w", err)
	}
	defer leader.Close()
	// The follower's socket is never read. It reserves the port, so that the system sends no ICMP
	// errors.
	follower, err := net.ListenUDP("udp", at)
	if err != nil {
		return fmt.Errorf("bpf: open a socket for the test: %w", err)
	}
	defer follower.Close()
	return k.echo(leader, follower)
}

// echo opens a slot at the address of follower, and sends an entry from leader until it is
// acknowledged.
func (k *Kernel) echo(leader, follower *net.UDPConn) (err error) {
	at := func(c *net.UDPConn) wire.Addr { return c.LocalAddr().(*net.UDPAddr).AddrPort() }
	// A shard of three needs a third address; nothing is ever sent there.
	c := Config{Cluster: 1, View: 1, Self: 1, Leader: 0, Members: []Member{
		{Addr: at(leader), Incarnation: 1}, {Addr: at(follower), Incarnation: 1},
		{Addr: netip.AddrPortFrom(at(leader).Addr(), discardPort), Incarnation: 1}}}
	s, err := k.Open(Key{Addr: at(follower)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if err := s.Arm(c, 0); err != nil {
		return err
	}
	f := wire.Frame{Header: wire.Header{Kind: wire.KindAccept, Cluster: c.Cluster, View: c.View, Op: 1, Incarnation: 1}}
	entry, err := f.Append(nil)
	if err != nil {
		return fmt.Errorf("bpf: encode a frame for the test: %w", err)
	}
	buffer := make([]byte, 2*wire.HeaderSize)
	for until := time.Now().Add(echoPatience); time.Now().Before(until); {
		if _, err := leader.WriteToUDPAddrPort(entry, at(follower)); err != nil {
			return fmt.Errorf("bpf: send the test frame: %w", err)
		}
		_ = leader.SetReadDeadline(time.Now().Add(echoEvery))
		n, from, err := leader.ReadFromUDPAddrPort(buffer)
		if err != nil || from != at(follower) {
			continue
		}
		if f, _, _, err := wire.Parse(buffer[:n]); err == nil && f.Kind == wire.KindAccepted && f.Op == 1 {
			return nil
		}
	}
	if last, _ := s.Armed(); last == 1 {
		return fmt.Errorf("%w: an entry was stored, but no reply arrived within %v; a filter may drop it", ErrUnproven, echoPatience)
	}
	return fmt.Errorf("%w: an entry was sent, but did not reach them within %v", ErrUnproven, echoPatience)
}
