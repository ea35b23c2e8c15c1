//go:build linux

package bpf

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Attach attaches acknowledgement and quorum to an interface. They are detached when the result or
// the Kernel is closed, or when the process ends. With tcx and clsact they run before the other
// programs of the interface, and leave those the packets that they do not handle. A Kernel must not
// be attached to an interface twice.
func (k *Kernel) Attach(ifindex int, r AttachMode) (io.Closer, error) {
	var l io.Closer
	var err error
	switch r {
	case NativeXDP:
		l, err = link.AttachXDP(link.XDPOptions{Program: k.objects.AnodeXdp, Interface: ifindex, Flags: link.XDPDriverMode})
		err = askDriver(ifindex, err)
	case GenericXDP:
		l, err = link.AttachXDP(link.XDPOptions{Program: k.objects.AnodeXdp, Interface: ifindex, Flags: link.XDPGenericMode})
	case TCX:
		l, err = attachTCX(ifindex, k.objects.AnodeIngress, ebpf.AttachTCXIngress)
	case Clsact:
		l, err = attachClsact(ifindex, k.objects.AnodeIngress, ebpf.AttachTCXIngress)
	default:
		panic(fmt.Sprintf("bpf: no way to attach as %v", r))
	}
	if err != nil {
		return nil, explain(fmt.Errorf("attach as %v to %s: %w", r, name(ifindex), err))
	}
	return k.keep(l), nil
}

// attachTCX attaches a program before all others, because any of them may end the chain.
func attachTCX(ifindex int, p *ebpf.Program, direction ebpf.AttachType) (io.Closer, error) {
	return link.AttachTCX(link.TCXOptions{Program: p, Interface: ifindex, Attach: direction, Anchor: link.Head()})
}

// askDriver returns the reason why a driver has refused native XDP. The system call bpf returns a
// bare number, and only netlink has the text. So askDriver repeats the request there, with a
// program that does nothing. It does so only for errors of the checks that come before a driver
// touches the card.
func askDriver(ifindex int, refusal error) error {
	var number unix.Errno
	if !errors.As(refusal, &number) || number != unix.EINVAL && number != unix.EOPNOTSUPP && number != unix.ERANGE {
		return refusal
	}
	const pass = 2 // XDP_PASS
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Name: "anode_ask", Type: ebpf.XDP, License: "Dual BSD/GPL",
		Instructions: asm.Instructions{asm.Mov.Imm(asm.R0, pass), asm.Return()}})
	if err != nil {
		return refusal
	}
	defer p.Close()
	device := &netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: ifindex}}
	err = netlink.LinkSetXdpFdWithFlags(device, p.FD(), unix.XDP_FLAGS_DRV_MODE|unix.XDP_FLAGS_UPDATE_IF_NOEXIST)
	switch {
	case err == nil:
		return errors.Join(refusal, netlink.LinkSetXdpFdWithFlags(device, -1, unix.XDP_FLAGS_DRV_MODE))
	case errors.Is(err, number):
		return fmt.Errorf("the driver refuses it: %w", err)
	}
	return refusal
}

// AttachBroadcast attaches the broadcast to the egress of an interface, before other programs: by
// tcx, or by clsact if the kernel has no tcx. It changes only frames that have the broadcast flag
// and come from the address of a leader's slot.
func (k *Kernel) AttachBroadcast(ifindex int) (io.Closer, error) {
	l, err := attachTCX(ifindex, k.objects.AnodeEgress, ebpf.AttachTCXEgress)
	if errors.Is(err, ebpf.ErrNotSupported) {
		l, err = attachClsact(ifindex, k.objects.AnodeEgress, ebpf.AttachTCXEgress)
	}
	if err != nil {
		return nil, explain(fmt.Errorf("attach the broadcast to %s: %w", name(ifindex), err))
	}
	return k.keep(l), nil
}

// attachment closes a link once. The Kernel closes the links that are left.
type attachment struct {
	k    *Kernel
	link io.Closer
	once sync.Once
	err  error
}

func (k *Kernel) keep(l io.Closer) io.Closer {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.links = append(k.links, l)
	return &attachment{k: k, link: l}
}

func (a *attachment) Close() error {
	a.once.Do(func() {
		a.k.mu.Lock()
		defer a.k.mu.Unlock()
		if i := slices.Index(a.k.links, a.link); i >= 0 {
			a.k.links = slices.Delete(a.k.links, i, i+1)
			a.err = a.link.Close()
		}
	})
	return a.err
}

// name returns the name of an interface, for errors.
func name(ifindex int) string {
	if i, err := net.InterfaceByIndex(ifindex); err == nil {
		return i.Name
	}
	return fmt.Sprintf("interface %d", ifindex)
}
