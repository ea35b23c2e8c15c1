package netns

import (
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"

	"github.com/anodekv/anode/internal/wire"
)

// Way is a direction on a member's link, seen from the member.
type Way int

const (
	// From is the direction to the bridge, behind the member's kernel programs.
	From = Way(faultWayWAY_FROM)
	// To is the direction from the bridge, before the member's kernel programs.
	To = Way(faultWayWAY_TO)
)

// NoFrame stands for all packets without a frame: ARP, TCP, the admin endpoint.
const NoFrame = wire.Kind(0)

// Fault configures packet faults. Each field is a share of the packets, from 0 to 1. A packet that
// is not dropped may have several faults.
type Fault struct {
	Drop float64
	// Corrupt flips one bit of the datagram. Links with checksum offload compute the checksum
	// afterwards, so only the MAC of the frame can detect it.
	Corrupt float64
	// Duplicate sends the packet twice. Replay sends it again after a delay.
	Duplicate, Replay float64
	// Delay delays a packet; others overtake it.
	Delay float64
	// Min and Max limit the delay of Delay and Replay. The distribution is uniform.
	Min, Max time.Duration
}

// Count counts packet faults.
type Count struct {
	Seen, Dropped, Corrupted, Duplicated, Replayed, Delayed uint64
	// Failed counts faults that could not be applied. These packets were forwarded.
	Failed uint64
}

// Faults are programs at all ports of a lab's bridge. They belong to this process and end with it.
// A datagram with several frames counts as its first frame's kind. It is safe for concurrent use.
type Faults struct {
	members []string
	objects faultObjects
	room    *room
	closers []io.Closer
}

// span is a range of time.
type span struct{ min, max time.Duration }

// Faults attaches the programs. With the same seed, the n-th packet of a kind in one direction of a
// link has the same fault under the same rule. [Lab.Heal] does not remove them.
func (l *Lab) Faults(seed uint64) (*Faults, error) {
	f := &Faults{members: l.members()}
	if most := int(faultLimitLIMIT_PORTS); len(f.members) > most {
		return nil, fmt.Errorf("%w: faults of packets need a lab with at most %d nodes", ErrConfig, most-1)
	}
	err := inside(l.hub(), func() error { return f.attach(seed) })
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (f *Faults) attach(seed uint64) (err error) {
	if f.room, err = openRoom(seed); err != nil {
		return err
	}
	spec, err := loadFault()
	if err != nil {
		return err
	}
	if err := errors.Join(spec.Variables[faultVarSeed].Set(seed), spec.Variables[faultVarWaitingRoom].Set(f.room.index)); err != nil {
		return err
	}
	if err := spec.LoadAndAssign(&f.objects, nil); err != nil {
		return fmt.Errorf("load the programs: %w", err)
	}
	for port, member := range f.members {
		device, err := net.InterfaceByName(member)
		if err != nil {
			return fmt.Errorf("port %s: %w", member, err)
		}
		number, index := uint32(port), uint32(device.Index)
		if err := errors.Join(f.objects.Ports.Put(index, number), f.objects.Interfaces.Put(number, index)); err != nil {
			return err
		}
		if err := errors.Join(f.put(f.objects.FaultFrom, device.Index, ebpf.AttachTCXIngress),
			f.put(f.objects.FaultTo, device.Index, ebpf.AttachTCXEgress)); err != nil {
			return err
		}
	}
	return f.put(f.objects.FaultResume, int(f.room.index), ebpf.AttachTCXIngress)
}

func (f *Faults) put(p *ebpf.Program, device int, where ebpf.AttachType) error {
	l, err := link.AttachTCX(link.TCXOptions{Program: p, Interface: device, Attach: where})
	if err != nil {
		return fmt.Errorf("attach: %w", err)
	}
	f.closers = append(f.closers, l)
	return nil
}

// Close detaches the programs. Delayed packets are lost.
func (f *Faults) Close() error {
	var failed []error
	for _, c := range f.closers {
		failed = append(failed, c.Close())
	}
	if f.room != nil {
		failed = append(failed, f.room.close())
	}
	if f.objects.FaultFrom != nil {
		failed = append(failed, f.objects.Close())
	}
	return errors.Join(failed...)
}

// Set replaces the fault of the given kinds of frames, directions and members; nil selects all.
func (f *Faults) Set(members []string, ways []Way, kinds []wire.Kind, fault Fault) error {
	cells, err := f.cells(members, ways, kinds)
	if err != nil {
		return err
	}
	rule, err := f.rule(fault)
	if err != nil {
		return err
	}
	if fault.Corrupt > 0 && slices.Contains(kinds, NoFrame) {
		return fmt.Errorf("%w: only datagrams with a frame are corrupted", ErrConfig)
	}
	for _, c := range cells {
		r := *rule
		if wire.Kind(c%kinds256) == NoFrame {
			r.Corrupt = 0
		}
		if err := f.objects.Rules.Put(c, r); err != nil {
			return err
		}
	}
	return nil
}

// Clear removes all faults. Delayed packets still arrive.
func (f *Faults) Clear() error { return f.Set(nil, nil, nil, Fault{}) }

// Count sums up the faults since the programs were attached; nil selects all.
func (f *Faults) Count(members []string, ways []Way, kinds []wire.Kind) (sum Count, err error) {
	cells, err := f.cells(members, ways, kinds)
	for _, c := range cells {
		var t faultTally
		if err := f.objects.Tallies.Lookup(c, &t); err != nil {
			return sum, err
		}
		sum.Seen += t.Seen
		sum.Dropped += t.Dropped
		sum.Corrupted += t.Corrupted
		sum.Duplicated += t.Duplicated
		sum.Replayed += t.Replayed
		sum.Delayed += t.Delayed
		sum.Failed += t.Failed
	}
	return sum, err
}

const kinds256 = uint32(faultLimitLIMIT_KINDS)

func (f *Faults) cells(members []string, ways []Way, kinds []wire.Kind) (cells []uint32, err error) {
	if ways == nil {
		ways = []Way{From, To}
	}
	if members == nil {
		members = f.members
	}
	if kinds == nil {
		for k := range kinds256 {
			kinds = append(kinds, wire.Kind(k))
		}
	}
	for _, m := range members {
		port := slices.Index(f.members, m)
		if port < 0 {
			return nil, fmt.Errorf("%w: there is no member %q; there are %v", ErrConfig, m, f.members)
		}
		for _, w := range ways {
			for _, k := range kinds {
				cells = append(cells, (uint32(2*port)+uint32(w))*kinds256+uint32(k))
			}
		}
	}
	return cells, nil
}

// rule converts a fault to the format of the programs.
func (f *Faults) rule(fault Fault) (*faultRule, error) {
	r := &faultRule{}
	for _, share := range []struct {
		of float64
		to *uint32
	}{{fault.Drop, &r.Drop}, {fault.Corrupt, &r.Corrupt}, {fault.Duplicate, &r.Duplicate}, {fault.Replay, &r.Replay}, {fault.Delay, &r.Delay}} {
		if !(share.of >= 0 && share.of <= 1) {
			return nil, fmt.Errorf("%w: a share of %v: choose 0 to 1", ErrConfig, share.of)
		}
		*share.to = uint32(share.of * math.MaxUint32)
	}
	if fault.Replay == 0 && fault.Delay == 0 {
		return r, nil
	}
	if fault.Min < 0 || fault.Max < fault.Min || fault.Max > maxWait {
		return nil, fmt.Errorf("%w: a delay from %v to %v: choose up to %v", ErrConfig, fault.Min, fault.Max, maxWait)
	}
	n, err := f.room.wait(span{fault.Min, fault.Max})
	r.Wait = n
	return r, err
}
