//go:build !linux

package offload

import (
	"net/netip"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// Device and Replica exist on Linux only.
type (
	Device  struct{}
	Replica struct{ replica.UserSpace }
)

// Use fails.
func Use(wire.Addr, []netip.Addr) (*Device, error) { return nil, bpf.Probe() }

// UseNative fails.
func UseNative(wire.Addr, []netip.Addr) (*Device, error) { return nil, bpf.Probe() }

// Open fails.
func Open(*Device, replica.Config) (*Replica, error) { return nil, bpf.Probe() }

// Tried returns nil.
func (*Device) Tried() <-chan struct{} { return nil }

// Attached returns nil.
func (*Device) Attached() <-chan struct{} { return nil }

// Changed returns nil.
func (*Device) Changed() <-chan struct{} { return nil }

// State is empty.
func (*Device) State() State { return State{} }

// SetPeers has no effect.
func (*Device) SetPeers(wire.Addr, []netip.Addr) {}

// Leave has no effect.
func (*Device) Leave() {}

// Regroup has no effect.
func (*Replica) Regroup(wire.ReplicaID, []wire.Addr) {}

// Describe has no effect.
func (*Replica) Describe(*ReplicaState) {}

// Close has no effect.
func (*Replica) Close(bool) error { return nil }
