package doctor

import (
	"os"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/hostnet"
)

// The questions of linux/ethtool.h that need one word for an answer. They are the old ones, which
// every driver since has gone on answering.
var offloadQuestions = []struct {
	name string
	cmd  uint32
	bit  uint32
}{
	{"rx", unix.ETHTOOL_GRXCSUM, 1},
	{"tx", unix.ETHTOOL_GTXCSUM, 1},
	{"gro", unix.ETHTOOL_GGRO, 1},
	{"lro", unix.ETHTOOL_GFLAGS, 1 << 15}, // ETH_FLAG_LRO
}

// offloads asks a driver what it does to packets before the programs or after them.
func offloads(device string) map[string]bool {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer func() { _ = unix.Close(fd) }()
	on := map[string]bool{}
	for _, q := range offloadQuestions {
		if v, err := ethtoolValue(fd, device, q.cmd); err == nil {
			on[q.name] = v&q.bit != 0
		}
	}
	return on
}

// driver returns the name of an interface's driver; a loopback has none.
func driver(device string) string { return hostnet.Driver(device) }

// hashedByAddress asks a driver from which fields it computes the queue of a UDP datagram.
func hashedByAddress(device string) (flows []string) {
	const ports = 1<<6 | 1<<7 // RXH_L4_B_0_1 and RXH_L4_B_2_3
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer func() { _ = unix.Close(fd) }()
	for name, flow := range map[string]uint32{"udp4": unix.UDP_V4_FLOW, "udp6": unix.UDP_V6_FLOW} {
		// For this question, the kernel uses only the beginning of struct ethtool_rxnfc.
		question := struct {
			cmd, flow uint32
			fields    uint64
			_         [256]byte
		}{cmd: unix.ETHTOOL_GRXFH, flow: flow}
		if ethtool(fd, device, unsafe.Pointer(&question)) == nil && question.fields != 0 && question.fields&ports == 0 {
			flows = append(flows, name)
		}
	}
	return flows
}

// ethtoolValue asks one question, with struct ethtool_value.
func ethtoolValue(fd int, device string, cmd uint32) (uint32, error) {
	value := struct{ cmd, data uint32 }{cmd: cmd}
	err := ethtool(fd, device, unsafe.Pointer(&value))
	return value.data, err
}

// ethtool passes a question to a driver. struct ifreq is 40 bytes: a name of 16, then the address
// of the question.
func ethtool(fd int, device string, question unsafe.Pointer) error {
	request := struct {
		name [unix.IFNAMSIZ]byte
		data unsafe.Pointer
		rest [16]byte
	}{data: question}
	copy(request.name[:len(request.name)-1], device)
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request)))
	if errno != 0 {
		return errno
	}
	return nil
}

// free returns how many bytes a file system has room for.
func free(path string) (int64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return 0, &os.PathError{Op: "statfs", Path: path, Err: err}
	}
	return int64(s.Bavail) * s.Bsize, nil
}

func release() string {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return ""
	}
	return unix.ByteSliceToString(u.Release[:])
}

func clock(id int32) (time.Duration, error) {
	var t unix.Timespec
	if err := unix.ClockGettime(id, &t); err != nil {
		return 0, err
	}
	return time.Duration(t.Nano()), nil
}

func bootTime() (time.Duration, error)   { return clock(unix.CLOCK_BOOTTIME) }
func sinceStart() (time.Duration, error) { return clock(unix.CLOCK_MONOTONIC) }
