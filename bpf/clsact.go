//go:build linux

package bpf

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// A filter of a clsact qdisc outlives its process, and the programs of a dead node must neither
// acknowledge nor consume anything. So the filter only jumps to the program, through a program
// array. The kernel empties the array when the process has closed it, and from then on the filter
// passes all packets. The next process removes it.

// lastPriority bounds the search for a free priority. Filters of one priority have the same kind
// and protocol.
const lastPriority = 64

// filter is a program that is attached to a clsact qdisc.
type filter struct {
	netlink.BpfFilter
	jumps *ebpf.Map
	owner io.Closer // see own
}

// filterName returns the name of anode's filter with a handle.
func filterName(handle uint32) string { return fmt.Sprintf("anode-%08x", handle) }

// own binds an abstract socket with the name of a filter. It fails while another process has done
// so. Such a name belongs to the network namespace, as the interface does, and ends with its
// process.
func own(handle uint32) (io.Closer, error) {
	return net.ListenUnixgram("unixgram", &net.UnixAddr{Net: "unixgram", Name: "@" + filterName(handle)})
}

// attachClsact attaches a program before the other filters of one direction, if it can.
func attachClsact(ifindex int, p *ebpf.Program, direction ebpf.AttachType) (_ io.Closer, err error) {
	device := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: ifindex}}
	parent := uint32(netlink.HANDLE_MIN_INGRESS)
	if direction == ebpf.AttachTCXEgress {
		parent = netlink.HANDLE_MIN_EGRESS
	}
	if err := addClsact(device, parent); err != nil {
		return nil, err
	}
	removeLeftovers(device, parent)

	handle := 1<<31 | rand.Uint32()
	f := &filter{BpfFilter: netlink.BpfFilter{Name: filterName(handle), DirectAction: true,
		FilterAttrs: netlink.FilterAttrs{LinkIndex: ifindex, Parent: parent, Handle: handle, Protocol: unix.ETH_P_ALL}}}
	if f.owner, err = own(handle); err != nil {
		return nil, err
	}
	if f.jumps, err = ebpf.NewMap(&ebpf.MapSpec{Name: "anode_jumps", Type: ebpf.ProgramArray, KeySize: 4, ValueSize: 4, MaxEntries: 1}); err != nil {
		return nil, errors.Join(err, f.owner.Close())
	}
	if err := f.add(p, direction); err != nil {
		return nil, errors.Join(err, f.abandon())
	}
	return f, nil
}

// addClsact adds the qdisc if there is none. It is never removed, because others may have come to
// use it.
func addClsact(device netlink.Link, parent uint32) error {
	err := netlink.QdiscAdd(&netlink.Clsact{QdiscAttrs: netlink.QdiscAttrs{
		LinkIndex: device.Attrs().Index, Handle: netlink.MakeHandle(0xffff, 0), Parent: netlink.HANDLE_CLSACT}})
	if err == nil {
		return nil
	}
	if !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add a clsact qdisc (kernel module sch_ingress): %w", err)
	}
	all, err := netlink.QdiscList(device)
	if err != nil {
		return fmt.Errorf("list the qdiscs: %w", err)
	}
	for _, q := range all {
		// It would take the filter, and run it for incoming packets.
		if q.Type() == "ingress" && parent == netlink.HANDLE_MIN_EGRESS {
			return errors.New("the interface has an ingress qdisc, which has no hook for outgoing packets: replace it by clsact")
		}
	}
	return nil
}

// removeLeftovers removes the filters of processes that have ended. They do no harm, so errors do
// not matter.
func removeLeftovers(device netlink.Link, parent uint32) {
	all, _ := netlink.FilterList(device, parent)
	for _, f := range all {
		if b, ok := f.(*netlink.BpfFilter); ok && b.Name == filterName(b.Handle) {
			if owner, err := own(b.Handle); err == nil {
				_ = removeFilter(b.FilterAttrs)
				_ = owner.Close()
			}
		}
	}
}

func removeFilter(at netlink.FilterAttrs) error {
	return netlink.FilterDel(&netlink.BpfFilter{FilterAttrs: at, Fd: -1})
}

// add adds the filter at the first priority that takes it. Within a priority the newest filter runs
// first.
func (f *filter) add(p *ebpf.Program, direction ebpf.AttachType) error {
	jump, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "anode_jump", Type: ebpf.SchedCLS, AttachType: direction, License: "Dual BSD/GPL",
		Instructions: asm.Instructions{
			asm.LoadMapPtr(asm.R2, f.jumps.FD()),
			asm.Mov.Imm(asm.R3, 0),
			asm.FnTailCall.Call(),
			asm.Mov.Imm(asm.R0, int32(netlink.TC_ACT_UNSPEC)),
			asm.Return(),
		}})
	if err != nil {
		return fmt.Errorf("load the filter: %w", err)
	}
	defer jump.Close()
	if err := f.jumps.Put(uint32(0), p); err != nil {
		return fmt.Errorf("give the filter its program: %w", err)
	}
	f.Fd = jump.FD()
	for f.Priority = 1; ; f.Priority++ {
		err := netlink.FilterAdd(&f.BpfFilter)
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINVAL) || f.Priority == lastPriority {
			return fmt.Errorf("add a filter (kernel module cls_bpf): %w", err)
		}
	}
}

// abandon does what the end of the process does.
func (f *filter) abandon() error { return errors.Join(f.jumps.Close(), f.owner.Close()) }

// Close stops the program, and removes the filter.
func (f *filter) Close() error {
	err := f.jumps.Delete(uint32(0))
	_ = removeFilter(f.FilterAttrs) // it may be gone with its qdisc or its interface
	return errors.Join(err, f.abandon())
}
