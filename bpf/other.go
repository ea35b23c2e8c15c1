//go:build !linux

package bpf

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"runtime"

	"github.com/anodekv/anode/paxos/wire"
)

// MaxBody is the largest body that one record holds, and the largest proposal.
const MaxBody = 1400

// MaxEntry is the largest entry that the programs store.
const MaxEntry = 16320

// AttachMode is a hook at which the programs receive packets. This system has none.
type AttachMode uint8

// The attach modes of Linux.
const (
	NativeXDP AttachMode = iota
	TCX
	GenericXDP
	Clsact
)

func (r AttachMode) String() string {
	return [...]string{"native XDP", "tcx", "generic XDP", "clsact"}[r]
}

var (
	// ErrPermission reports that this process lacks privileges.
	ErrPermission = errors.New("bpf: not permitted")
	// ErrUnsupported reports that this system does not support the programs.
	ErrUnsupported = errors.New("bpf: not supported here")
	// ErrUnproven reports that the programs can be attached, but did not see a packet.
	ErrUnproven = errors.New("bpf: the programs see no packets")
	// ErrConfig reports that the programs do not support the group.
	ErrConfig = errors.New("bpf: the programs do not support this group")
)

var errSystem = fmt.Errorf("%w: the programs are for Linux, and this is %s", ErrUnsupported, runtime.GOOS)

// Probe fails with [ErrUnsupported].
func Probe() error { return errSystem }

// CheckPins fails with [ErrUnsupported].
func CheckPins(string) error { return errSystem }

// ReadPinned fails with [ErrUnsupported].
func ReadPinned(string, uint64, wire.View, wire.Op, func(wire.Frame)) error { return errSystem }

// Prove fails with [ErrUnsupported].
func Prove(string, AttachMode, ...netip.Addr) error { return errSystem }

// InterfaceOf fails with [ErrUnsupported].
func InterfaceOf(wire.Addr) (*net.Interface, error) { return nil, errSystem }
