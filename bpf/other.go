//go:build !linux

package bpf

import (
	"fmt"
	"net"
	"net/netip"
	"runtime"

	"github.com/anodekv/anode/internal/wire"
)

// MaxBody is the largest body that one record holds, and the largest proposal.
const MaxBody = 1400

// MaxEntry is the largest entry that the programs store.
const MaxEntry = 16320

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
