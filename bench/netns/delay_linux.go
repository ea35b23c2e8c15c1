package netns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"github.com/cilium/ebpf/link"
	"golang.org/x/sys/unix"
)

const (
	// MaxDelay is the longest delay that [Lab.Delay] can add.
	MaxDelay = time.Second
	// delayedPackets is how many packets can be under way. Others wait in the queues of the taps.
	delayedPackets = 1 << 14
	// delayPriority is the real-time priority of the thread that forwards the packets.
	delayPriority = 10
	// wakeTime is how long before a packet is due the thread ends its sleep. On a virtual machine,
	// timers are up to so much late.
	wakeTime = 60 * time.Microsecond
	// detour is what a packet takes longer because of the tap, besides the delay. Nearly all of it
	// is the time in which processors wake up.
	detour = 30 * time.Microsecond
	// returned marks packets that come back from their tap. The mark ends with the namespace.
	returned = 0xde1a
	// markAt is the offset of the mark in the context of a program.
	markAt = 8
	// tickBits is the unit of the time in a packet's tag: 1,024 ns.
	tickBits = 10
)

// Delay is a fixed delay of all packets between the members of a lab, as if their hosts were far
// from each other. Packets on the loopback of the clients are delayed, too. It belongs to this
// process and ends with it.
//
// Some kernels have no queueing discipline for it. So a program at each port of the bridge
// redirects what comes from the member to a tap interface, with its time of arrival in a VLAN tag.
// A thread reads the packets, and writes them back when they are due. Then they continue at their
// port. The members' own interfaces stay as they are, with their kernel programs. Datagrams get a
// checksum on the way, so receivers drop those that [Faults] corrupt.
type Delay struct {
	by      time.Duration
	closers []io.Closer
	end     *os.File // the thread ends when this pipe is closed
	ended   chan struct{}
	// polls has a tap for each port, and last the other end of the pipe.
	polls []unix.PollFd
	// between has the delay from the member of one tap to that of another. taps has
	// the tap of each Ethernet address that has sent something, as a bridge learns it.
	between [][]time.Duration
	taps    map[[6]byte]int
	// lines has a queue for each delay, and held counts their packets. free has buffers for more.
	lines []*delayLine
	held  int
	free  [][]byte
}

// delayLine is a ring. Its packets are in the order in which they are due, because all of them have
// the same delay.
type delayLine struct {
	by          time.Duration
	waiting     [delayedPackets]delayedPacket
	first, held int
}

type delayedPacket struct {
	due  time.Duration // on the monotonic clock
	tap  int
	data []byte
}

// Delay delays all packets until the Delay is closed.
func (l *Lab) Delay(by time.Duration) (*Delay, error) { return DelayPairs(l, by, nil) }

// DelayPairs is [Lab.Delay] with other delays for some pairs of members, in both directions.
// Broadcasts, and packets to a member that has sent none yet, get the usual one.
func DelayPairs(l *Lab, usual time.Duration, pairs map[[2]string]time.Duration) (*Delay, error) {
	members := l.members()
	between := make([][]time.Duration, len(members))
	for i := range between {
		between[i] = slices.Repeat([]time.Duration{usual}, len(members))
	}
	for pair, by := range pairs {
		if err := errors.Join(l.known(pair[:]), checkDelay(by)); err != nil {
			return nil, err
		}
		a, b := slices.Index(members, pair[0]), slices.Index(members, pair[1])
		between[a][b], between[b][a] = by, by
	}
	return newDelay(usual, func(d *Delay) error {
		d.between = between
		err := inside(l.hub(), func() error {
			for _, member := range members {
				if err := d.redirect(member, ebpf.AttachTCXIngress, returned); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		return inside(l.state.Config.space(Clients), d.redirectLoopback)
	})
}

// DelayLoopback starts the loopback of a process from [Isolate], with the MTU of Ethernet, and
// delays its packets.
func DelayLoopback(ctx context.Context, by time.Duration) (*Delay, error) {
	if err := alone(); err != nil {
		return nil, err
	}
	if err := ip(ctx, "", "link set lo mtu 1500 up\n"); err != nil {
		return nil, err
	}
	return newDelay(by, (*Delay).redirectLoopback)
}

// redirectLoopback delays packets as they leave. Nodes put their programs before all others, so
// they would see an arriving packet twice: at once, and after its delay.
func (d *Delay) redirectLoopback() error {
	return errors.Join(acceptLoopback(), d.redirect("lo", ebpf.AttachTCXEgress, 0))
}

func checkDelay(by time.Duration) error {
	if by <= detour || by > MaxDelay {
		return fmt.Errorf("%w: a delay of %v: choose more than %v, and up to %v", ErrConfig, by, detour, MaxDelay)
	}
	return nil
}

func newDelay(by time.Duration, redirect func(*Delay) error) (*Delay, error) {
	if err := checkDelay(by); err != nil {
		return nil, err
	}
	d := &Delay{by: by, ended: make(chan struct{}), taps: map[[6]byte]int{}}
	wake, end, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	d.closers, d.end = append(d.closers, wake), end
	err = redirect(d)
	d.polls = append(d.polls, unix.PollFd{Fd: int32(wake.Fd()), Events: unix.POLLIN})
	started := make(chan error)
	go d.run(started)
	if err := errors.Join(err, <-started); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// Close removes the delay. Packets that are under way are lost.
func (d *Delay) Close() error {
	err := d.end.Close()
	<-d.ended
	for _, c := range d.closers {
		err = errors.Join(err, c.Close())
	}
	return err
}

// acceptLoopback lets the loopback receive packets that it has not sent itself.
func acceptLoopback() error {
	for name, value := range map[string]string{"route_localnet": "1", "accept_local": "1", "rp_filter": "0"} {
		if err := os.WriteFile(filepath.Join("/proc/sys/net/ipv4/conf/lo", name), []byte(value), 0); err != nil {
			return err
		}
	}
	return nil
}

// redirect sends what passes a hook of an interface in this thread's namespace through a tap. It
// then arrives at the interface with a mark.
func (d *Delay) redirect(name string, hook ebpf.AttachType, mark int64) error {
	port, err := net.InterfaceByName(name)
	if err != nil {
		return err
	}
	file, tap, err := openTap("late-" + name)
	if err != nil {
		return err
	}
	d.closers = append(d.closers, file)
	d.polls = append(d.polls, unix.PollFd{Fd: int32(file.Fd()), Events: unix.POLLIN})
	if err := d.attach(tap, ebpf.AttachTCXIngress, returnTo(port.Index, mark)); err != nil {
		return err
	}
	return d.attach(port.Index, hook, sendTo(tap))
}

// sendTo redirects packets to a tap, unless they return from there, or are copies that [Faults] has
// made.
func sendTo(tap int) asm.Instructions {
	return asm.Instructions{
		asm.LoadMem(asm.R2, asm.R1, markAt, asm.Word),
		asm.JEq.Imm(asm.R2, returned, "returned"),
		asm.JNE.Imm(asm.R2, 0, "next"),
		asm.Mov.Reg(asm.R6, asm.R1),
		asm.FnKtimeGetNs.Call(),
		asm.RSh.Imm(asm.R0, tickBits),
		asm.And.Imm(asm.R0, 0xffff),
		asm.Mov.Reg(asm.R1, asm.R6),
		asm.Mov.Imm(asm.R2, 0x0081), // 802.1Q in the byte order of the network
		asm.Mov.Reg(asm.R3, asm.R0),
		asm.FnSkbVlanPush.Call(),
		asm.Mov.Imm(asm.R1, int32(tap)),
		asm.Mov.Imm(asm.R2, 0),
		asm.FnRedirect.Call(),
		asm.Return(),
		asm.StoreImm(asm.R1, markAt, 0, asm.Word).WithSymbol("returned"),
		asm.Mov.Imm(asm.R0, -1).WithSymbol("next"), // TCX_NEXT
		asm.Return(),
	}
}

// returnTo lets packets continue at a port.
func returnTo(port int, mark int64) asm.Instructions {
	return asm.Instructions{
		asm.StoreImm(asm.R1, markAt, mark, asm.Word),
		asm.Mov.Imm(asm.R1, int32(port)),
		asm.Mov.Imm(asm.R2, unix.BPF_F_INGRESS),
		asm.FnRedirect.Call(),
		asm.Return(),
	}
}

// attach lets a program handle what passes a hook of an interface, before all other programs.
func (d *Delay) attach(device int, hook ebpf.AttachType, code asm.Instructions) error {
	p, err := ebpf.NewProgram(&ebpf.ProgramSpec{Type: ebpf.SchedCLS, License: "Dual BSD/GPL", Instructions: code})
	if err != nil {
		return err
	}
	l, err := link.AttachTCX(link.TCXOptions{Program: p, Interface: device, Attach: hook, Anchor: link.Head()})
	if err != nil {
		return errors.Join(fmt.Errorf("attach: %w", err), p.Close())
	}
	d.closers = append(d.closers, l)
	return p.Close() // the link keeps it
}

// run forwards packets until the pipe is closed. The thread ends with the goroutine.
func (d *Delay) run(started chan<- error) {
	defer close(d.ended)
	runtime.LockOSThread()
	err := unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_FIFO, Priority: delayPriority}, 0)
	if err != nil {
		err = fmt.Errorf("a delay needs real-time priority, which the control group may forbid: %w", err)
	}
	started <- err
	buffer := make([]byte, tagAt+4+maxPacket) // with the Ethernet header and the tag
	limit := new(unix.Timespec)
	for end := &d.polls[len(d.polls)-1]; end.Revents == 0; {
		sleep := time.Minute
		if d.held > 0 {
			sleep = max(0, d.nextLine().head().due-wakeTime-monotonic())
		}
		*limit = unix.NsecToTimespec(int64(sleep))
		_, _ = unix.Ppoll(d.polls, limit, nil) // signals interrupt it
		for i := range d.polls[:len(d.polls)-1] {
			if d.polls[i].Revents != 0 {
				d.receive(i, buffer)
			}
		}
		d.send()
	}
}

// receive takes the packets that a tap has, as long as there is room.
func (d *Delay) receive(from int, buffer []byte) {
	tap := int(d.polls[from].Fd)
	for d.held < delayedPackets {
		n, err := unix.Read(tap, buffer)
		if err != nil {
			return
		}
		packet := buffer[:n]
		if n < tagAt+2 || binary.BigEndian.Uint16(packet[tagAt-2:]) != unix.ETH_P_8021Q {
			continue // sent by the system on a new interface
		}
		now := monotonic()
		age := time.Duration(uint16(now>>tickBits)-binary.BigEndian.Uint16(packet[tagAt:])) << tickBits
		copy(packet[4:], packet[:tagAt-2]) // without the tag
		var data []byte
		if last := len(d.free) - 1; last >= 0 {
			data, d.free = d.free[last], d.free[:last]
		}
		line := d.lineOf(from, packet[4:])
		line.waiting[(line.first+line.held)%delayedPackets] = delayedPacket{now - age + line.by - detour + d.slack()/2, tap, append(data[:0], packet[4:]...)}
		line.held++
		d.held++
	}
}

// lineOf returns the queue for an Ethernet frame from a tap.
func (d *Delay) lineOf(from int, frame []byte) *delayLine {
	by := d.by
	if from < len(d.between) { // otherwise it is the loopback
		d.taps[[6]byte(frame[6:])] = from
		if to, known := d.taps[[6]byte(frame)]; known {
			by = d.between[from][to]
		}
	}
	for _, line := range d.lines {
		if line.by == by {
			return line
		}
	}
	line := &delayLine{by: by}
	d.lines = append(d.lines, line)
	return line
}

func (l *delayLine) head() *delayedPacket { return &l.waiting[l.first] }

// nextLine returns the queue whose first packet is due next. There must be a packet.
func (d *Delay) nextLine() (next *delayLine) {
	for _, line := range d.lines {
		if line.held > 0 && (next == nil || line.head().due < next.head().due) {
			next = line
		}
	}
	return next
}

// slack returns by how much the delays of packets may differ. For less than wakeTime the thread
// must spin, and takes a processor from the nodes.
func (d *Delay) slack() time.Duration { return min(wakeTime, d.by/16) }

// send writes the packets that are due, or will be before a sleep could end.
func (d *Delay) send() {
	for d.held > 0 {
		line := d.nextLine()
		p := line.head()
		wait := p.due - monotonic()
		if wait > wakeTime {
			return
		}
		if wait > d.slack() {
			continue
		}
		_, _ = unix.Write(p.tap, p.data) // a full queue loses it, as on any network
		d.free = append(d.free, p.data)
		line.first = (line.first + 1) % delayedPackets
		line.held--
		d.held--
	}
}

// monotonic is the clock of the programs.
func monotonic() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &t) // never fails
	return time.Duration(t.Nano())
}
