//go:build linux

package bpf

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"github.com/anodekv/anode/paxos/wire"
)

// MaxBody is the largest body that one record holds, and the largest proposal.
const MaxBody = int(kernelLimitLIMIT_BODY)

// MaxEntry is the largest entry that the programs store. They pass larger ones up, and user space
// appends them after [Slot.Claim].
const MaxEntry = int(kernelLimitLIMIT_ENTRY)

// Member is one replica of the group. The programs check its address and incarnation in every
// packet.
type Member struct {
	Addr        wire.Addr
	Incarnation wire.Incarnation
}

// Config configures a slot for one arm generation. Members[Self] has the replica's own address.
type Config struct {
	Cluster wire.ClusterID
	View    wire.View
	Self    wire.ReplicaID
	Leader  wire.ReplicaID
	Members []Member
	// Key is the replicas' key, as for [wire.NewKey], or zeros for none. Without a key only the
	// link's checksum protects the entries that the kernel acknowledges, because the programs run
	// before the network stack verifies the UDP checksum.
	Key [wire.KeySize]byte
	// ClientKey is the key of clients' frames, or zeros.
	ClientKey [wire.KeySize]byte
	// Proposals lets a follower's programs record proposals, too, except those with a cell in
	// Taken.
	Proposals bool
	Taken     []wire.Cell
}

// ErrConfig reports that the programs do not support the group, for instance one with IPv6
// addresses. It can be served in user space.
var ErrConfig = errors.New("bpf: the programs do not support this group")

// record converts the configuration to the layout of the programs.
func (s *Slot) record(c *Config) (kernelConfig, error) {
	n := len(c.Members)
	switch {
	case n < 1 || n > int(kernelLimitLIMIT_MEMBERS) || n%2 == 0:
		return kernelConfig{}, fmt.Errorf("%w: it has %d members", ErrConfig, n)
	case int(c.Self) >= n || int(c.Leader) >= n:
		return kernelConfig{}, fmt.Errorf("%w: replica %v and leader %v in a group of %d", ErrConfig, c.Self, c.Leader, n)
	case c.Members[c.Self].Addr != s.key.Addr:
		return kernelConfig{}, fmt.Errorf("%w: %v at %v in the slot of %v", ErrConfig, c.Self, c.Members[c.Self].Addr, s.key.Addr)
	}
	r := kernelConfig{
		Cluster: uint64(c.Cluster), View: uint64(c.View), Base: uint64(c.View.Epoch().Base()),
		Key:   keyWords(c.Key),
		Group: uint32(s.key.Group), Incarnation: uint32(c.Members[c.Self].Incarnation),
		Self: uint16(c.Self), Leader: uint16(c.Leader), Members: uint16(n), Quorum: uint16(wire.MaxFailures(n)),
		Hardware: s.hardware,
	}
	for i, m := range c.Members {
		addr, port, err := endpoint(m.Addr)
		if err != nil {
			return kernelConfig{}, err
		}
		r.Member[i] = kernelMember{Addr: addr, Port: port, Incarnation: uint32(m.Incarnation)}
	}
	return r, nil
}

func keyWords(key [wire.KeySize]byte) [2]uint64 {
	return [2]uint64{binary.LittleEndian.Uint64(key[:8]), binary.LittleEndian.Uint64(key[8:])}
}

// endpoint returns address and port in network byte order.
func endpoint(a wire.Addr) (addr uint32, port uint16, err error) {
	ip := a.Addr().Unmap()
	if !ip.Is4() || a.Port() == 0 {
		return 0, 0, fmt.Errorf("%w: %v is not an IPv4 address with a port", ErrConfig, a)
	}
	b := ip.As4()
	return binary.NativeEndian.Uint32(b[:]), binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, a.Port())), nil
}

// InterfaceOf returns the interface that has an address. A loopback has all addresses of its
// network.
func InterfaceOf(a wire.Addr) (*net.Interface, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, fmt.Errorf("bpf: list the interfaces: %w", err)
	}
	ip := net.IP(a.Addr().Unmap().AsSlice())
	for i := range all {
		addrs, err := all[i].Addrs()
		if err != nil {
			continue // the interface has been removed
		}
		for _, have := range addrs {
			n, ok := have.(*net.IPNet)
			if ok && (n.IP.Equal(ip) || all[i].Flags&net.FlagLoopback != 0 && n.Contains(ip)) {
				return &all[i], nil
			}
		}
	}
	return nil, fmt.Errorf("%w: no interface has the address %v", ErrConfig, a.Addr())
}
