package netns

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/launch"
)

// interruptDelay is the time between two interrupts with which the drivers ice and i40e begin.
const interruptDelay = 50 * time.Microsecond

// cutsAtHosts reports whether the hub must see the packets that a cable would carry. They also
// arrive one by one there, as with native XDP.
func (n Network) cutsAtHosts() bool { return n.pathMTU() > 0 || n == MixedMTU || n == Reordering }

// fitNIC makes the link of a member behave like a NIC. A veth passes a buffer on as it is, with
// many packets and an unfinished checksum, which the receiver trusts. A port without checksum
// offload cuts the buffer and finishes the checksums, after the faults. The member then verifies
// them, and joins packets again (GRO).
func (n Network) fitNIC(ctx context.Context, cfg *Config, member string) error {
	if n == Veth {
		return nil
	}
	space := cfg.space(member)
	err := errors.Join(setFeature(cfg.space(hubNamespace), member, unix.ETHTOOL_STXCSUM, false),
		setFeature(space, "eth0", unix.ETHTOOL_SGRO, !n.cutsAtHosts()),
		setFeature(space, "eth0", unix.ETHTOOL_STXCSUM, n != NoTxChecksum && n != IPv6Cloud))
	if err != nil || n != InterruptDelay && n != IPv6Cloud {
		return err
	}
	script := fmt.Sprintf("cd /sys/class/net/eth0; echo %d >gro_flush_timeout; echo 1 >napi_defer_hard_irqs", interruptDelay.Nanoseconds())
	return launch.Run("delay the interrupts of "+member, exec.CommandContext(ctx, "ip", "netns", "exec", space, "sh", "-ec", script))
}

// setFeature switches a feature of a device, as ethtool -K does.
func setFeature(space, device string, command uint32, on bool) error {
	value := struct{ command, on uint32 }{command: command}
	if on {
		value.on = 1
	}
	request := struct { // struct ifreq
		name [unix.IFNAMSIZ]byte
		data unsafe.Pointer
		_    [16]byte
	}{data: unsafe.Pointer(&value)}
	copy(request.name[:], device)
	return inside(space, func() error {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request))); errno != 0 {
			err = fmt.Errorf("ethtool command %#x for %s in %s: %w", command, device, space, errno)
		}
		return errors.Join(err, unix.Close(fd))
	})
}
