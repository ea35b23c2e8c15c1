//go:build linux

package bpf

import (
	"encoding/binary"
	"fmt"
	"net"

	"github.com/anodekv/anode/internal/wire"
)

// MaxBody is the largest body that one record holds, and the largest proposal.
const MaxBody = int(kernelLimitLIMIT_BODY)

// MaxEntry is the largest entry that the programs store. They pass larger ones up, and user space
// appends them after [Slot.Claim].
const MaxEntry = int(kernelLimitLIMIT_ENTRY)

// Member is one replica of the shard. The programs check its address and incarnation in every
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
	// Decrypts lets a follower's programs store encrypted entries, too. They never decrypt: Drain
	// returns frames as they came.
	Decrypts bool
	// With a NoteMaster, the programs record only encrypted proposals, and otherwise only plaintext
	// proposals. They derive the key for each MAC from it, the proposal's ticket and Bootstrap.
	NoteMaster [wire.KeySize]byte
	Bootstrap  uint64
	// Proposals lets a follower's programs record proposals, too, except those with a cell in
	// Taken.
	Proposals bool
	Taken     []wire.Cell
	// ProofKey is the key for the proofs of clients' addresses, and AnswerBytes the largest
	// datagram that the interface sends. Only [Slot.BeginReads] uses them.
	ProofKey    [wire.KeySize]byte
	AnswerBytes int
}

// record is a configuration in the layout of the programs.
type record struct {
	kernelConfig
	hosts kernelHosts
}

// record converts a configuration.
func (s *Slot) record(c *Config) (record, error) {
	n := len(c.Members)
	switch {
	case n < 1 || n > int(kernelLimitLIMIT_MEMBERS) || n%2 == 0:
		return record{}, fmt.Errorf("%w: it has %d members", ErrConfig, n)
	case int(c.Self) >= n || int(c.Leader) >= n:
		return record{}, fmt.Errorf("%w: replica %v and leader %v in a group of %d", ErrConfig, c.Self, c.Leader, n)
	case c.Members[c.Self].Addr != s.key.Addr:
		return record{}, fmt.Errorf("%w: %v at %v in the slot of %v", ErrConfig, c.Self, c.Members[c.Self].Addr, s.key.Addr)
	}
	r := record{kernelConfig: kernelConfig{
		Cluster: uint64(c.Cluster), View: uint64(c.View), Base: uint64(c.View.Epoch().Base()),
		Key:   keyWords(c.Key),
		Shard: uint32(s.key.Shard), Incarnation: uint32(c.Members[c.Self].Incarnation),
		Self: uint16(c.Self), Leader: uint16(c.Leader), Members: uint16(n), Quorum: uint16(wire.MaxFailures(n)),
		Hardware: s.hardware,
	}}
	ipv6 := s.key.Addr.Addr().Unmap().Is6()
	if ipv6 {
		r.Ipv6 = 1
	}
	for i, m := range c.Members {
		e, err := endpointOf(m.Addr)
		if err != nil {
			return record{}, err
		}
		if e.ipv6 != ipv6 {
			return record{}, fmt.Errorf("%w: %v and %v are of different address families", ErrConfig, s.key.Addr, m.Addr)
		}
		r.Member[i] = kernelMember{Addr: e.addr, Port: e.port, Incarnation: uint32(m.Incarnation)}
		r.hosts.Addr[i].Half = e.addr6
	}
	return r, nil
}

// configure writes the configuration of a generation that has not begun.
func (s *Slot) configure(half int, g armGeneration, r *record) {
	i := s.configIndex(half, g)
	r.Index = uint32(i)
	s.kernel.configs.of[i], s.kernel.hosts.of[i] = r.kernelConfig, r.hosts
}

func (c *Config) clientKeys() kernelClientKeys {
	return kernelClientKeys{ClientKey: keyWords(c.ClientKey), NoteMaster: keyWords(c.NoteMaster), Bootstrap: c.Bootstrap}
}

func keyWords(key [wire.KeySize]byte) [2]uint64 {
	return [2]uint64{binary.LittleEndian.Uint64(key[:8]), binary.LittleEndian.Uint64(key[8:])}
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
