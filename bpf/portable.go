package bpf

import (
	"errors"
	"fmt"
)

var (
	// ErrPermission reports that this process lacks privileges. The error names the missing
	// capabilities.
	ErrPermission = errors.New("bpf: not permitted")
	// ErrUnsupported reports that the kernel or the interface does not support the programs.
	ErrUnsupported = errors.New("bpf: not supported here")
	// ErrUnproven reports that the programs can be attached, but did not see a packet. The error
	// says why.
	ErrUnproven = errors.New("bpf: the programs see no packets")
	// ErrConfig reports that the programs do not support the shard, for instance one with addresses
	// of both families. It can be served in user space.
	ErrConfig = errors.New("bpf: the programs do not support this group")
)

// AttachMode is a hook at which the programs receive packets, before the network stack does.
type AttachMode uint8

const (
	// NativeXDP runs in the driver. It does not attach to loopback. On a veth its replies are lost
	// unless the other end has an XDP program, too. Most drivers reset the link when it is
	// attached or detached.
	NativeXDP AttachMode = iota
	// TCX runs after the driver, on any interface and beside other programs. It needs Linux 6.6.
	TCX
	// GenericXDP runs at the same point as tcx, with one program per interface. It does not see
	// packets that another program of the same machine has redirected: on a veth, the copies of a
	// broadcast and the replies of tcx. To attach it turns off LRO and hardware GRO, for which some
	// drivers reset the link.
	GenericXDP
	// Clsact runs at the same point as tcx, as a filter of traffic control. It is for kernels
	// without tcx.
	Clsact
)

func (r AttachMode) String() string {
	switch r {
	case NativeXDP:
		return "native XDP"
	case TCX:
		return "tcx"
	case GenericXDP:
		return "generic XDP"
	case Clsact:
		return "clsact"
	}
	return fmt.Sprintf("AttachMode(%d)", uint8(r))
}
