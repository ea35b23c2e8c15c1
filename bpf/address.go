//go:build linux

package bpf

import (
	"encoding/binary"
	"fmt"

	"github.com/cilium/ebpf"

	"github.com/anodekv/anode/internal/wire"
)

// endpoint is an address and a port as the programs find them in a packet.
type endpoint struct {
	ipv6  bool
	addr  uint32    // with IPv4
	addr6 [2]uint64 // with IPv6
	port  uint16
}

func endpointOf(a wire.Addr) (endpoint, error) {
	ip := a.Addr().Unmap()
	if !ip.IsValid() || ip.Zone() != "" || a.Port() == 0 {
		return endpoint{}, fmt.Errorf("%w: %v is not an IP address with a port and without a zone", ErrConfig, a)
	}
	host, b := binary.NativeEndian, ip.AsSlice()
	e := endpoint{ipv6: ip.Is6(), port: host.Uint16(binary.BigEndian.AppendUint16(nil, a.Port()))}
	if e.ipv6 {
		e.addr6 = [2]uint64{host.Uint64(b), host.Uint64(b[8:])}
	} else {
		e.addr = host.Uint32(b)
	}
	return e, nil
}

// slotEntry is the place in a map by which the programs find a slot.
type slotEntry struct {
	in  *ebpf.Map
	key any
}

func (k *Kernel) slotEntry(key Key) (slotEntry, error) {
	e, err := endpointOf(key.Addr)
	if err != nil {
		return slotEntry{}, err
	}
	if !e.ipv6 {
		return slotEntry{k.objects.Slots, kernelSlotKey{Addr: e.addr, Port: e.port, Shard: uint32(key.Shard)}}, nil
	}
	key6 := kernelSlotKey6{Port: e.port, Shard: uint32(key.Shard)}
	key6.Addr.Half = e.addr6
	return slotEntry{k.objects.Slots6, key6}, nil
}
