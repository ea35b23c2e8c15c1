package netns

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	roomDevice = "late"
	// roomQueue is the length of the interface's queue in packets.
	roomQueue = 8192
	// maxHeld limits the delayed packets. Further packets are forwarded at once.
	maxHeld = 1 << 15
	maxWait = time.Minute
	// maxPacket is the maximum size of a packet.
	maxPacket = 1 << 16
	// tagAt is the offset of the tag in a packet.
	tagAt = 14
)

// room delays packets. Some kernels have no queueing discipline for it, and a BPF program cannot
// hold packets. So the programs redirect them to a tap interface, and this process writes them back
// when they are due.
type room struct {
	file    *os.File
	index   uint32
	reading sync.WaitGroup
	held    atomic.Int32 // packets that wait

	mu    sync.Mutex
	rand  *rand.Rand
	waits []span // by their numbers in the rules
}

// openRoom creates the interface in the namespace of this thread. It disappears when its file is
// closed.
func openRoom(seed uint64) (*room, error) {
	file, index, err := openTap(roomDevice)
	if err != nil {
		return nil, err
	}
	r := &room{file: file, index: uint32(index), rand: rand.New(rand.NewPCG(seed, 1))}
	r.reading.Go(r.read)
	return r, nil
}

// openTap creates a tap interface in the namespace of this thread, and returns its index. It
// disappears when its file is closed.
func openTap(name string) (file *os.File, index int, err error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, 0, fmt.Errorf("/dev/net/tun: %w", err)
	}
	if index, err = makeTap(fd, name); err != nil {
		return nil, 0, errors.Join(fmt.Errorf("a tap interface for packets that wait: %w", err), unix.Close(fd))
	}
	return os.NewFile(uintptr(fd), name), index, nil // polling works only after the interface exists
}

func makeTap(fd int, name string) (index int, err error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return 0, err
	}
	request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return 0, err
	}
	out, err := exec.Command("ip", "link", "set", name, "txqueuelen", fmt.Sprint(roomQueue), "up").CombinedOutput()
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	device, err := net.InterfaceByName(name)
	if err != nil {
		return 0, err
	}
	return device.Index, nil
}

func (r *room) close() error {
	err := r.file.Close()
	r.reading.Wait()
	return err
}

// wait returns the number of a range of time.
func (r *room) wait(s span) (uint32, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.Index(r.waits, s)
	if i < 0 {
		if len(r.waits) == int(faultLimitLIMIT_WAITS) {
			return 0, fmt.Errorf("%w: more than %d different ranges of delay", ErrConfig, faultLimitLIMIT_WAITS)
		}
		i = len(r.waits)
		r.waits = append(r.waits, s)
	}
	return uint32(i), nil
}

// read receives packets until the file is closed.
func (r *room) read() {
	buffer := make([]byte, maxPacket)
	for {
		n, err := r.file.Read(buffer)
		if errors.Is(err, os.ErrClosed) {
			return
		}
		if err != nil || n < tagAt+2 || binary.BigEndian.Uint16(buffer[tagAt-2:]) != unix.ETH_P_8021Q {
			continue // sent by the system on a new interface
		}
		r.take(append([]byte(nil), buffer[:n]...))
	}
}

// take writes a packet back when it is due. Packets that are due together can swap places.
func (r *room) take(packet []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var delay time.Duration
	if wait := int(binary.BigEndian.Uint16(packet[tagAt:]) >> 6 & 63); wait < len(r.waits) && r.held.Load() < maxHeld {
		s := r.waits[wait]
		delay = s.min + time.Duration(r.rand.Int64N(int64(s.max-s.min)+1))
	}
	r.held.Add(1)
	time.AfterFunc(delay, func() {
		r.held.Add(-1)
		_, _ = r.file.Write(packet) // a closed room loses it
	})
}
