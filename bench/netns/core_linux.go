package netns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/launch"
)

// CoreUse is what the leader's core has done for one operation. A count that the machine does not
// offer is 0.
type CoreUse struct {
	// Micros is the time in which the core was neither idle nor stolen. It includes the network
	// stack and the kernel programs.
	Micros       float64
	Instructions float64
	SystemCalls  float64
	// WakeUps counts how often a thread of the leader went to sleep.
	WakeUps float64
	// Packets counts those that the leader's device has sent and received.
	Packets float64
}

// perOp returns what was used since an earlier reading, for each of so many operations.
func (u CoreUse) perOp(earlier CoreUse, ops float64) CoreUse {
	return CoreUse{(u.Micros - earlier.Micros) / ops, (u.Instructions - earlier.Instructions) / ops,
		(u.SystemCalls - earlier.SystemCalls) / ops, (u.WakeUps - earlier.WakeUps) / ops, (u.Packets - earlier.Packets) / ops}
}

// leaderCore is core 0 while it stands for the machine of a leader.
type leaderCore struct {
	lab    *Lab
	leader int
	began  time.Time
	// instructions and calls are counters of perf_event_open(2), or nil.
	instructions, calls *os.File
}

// isolateLeader gives core 0 to the leader of shard 0. The other nodes, this process and the switch
// get the other cores. On a veth, the sender's core would also receive a packet. So receive packet
// steering (RPS) hands it to the receiver's core, as the interrupt of a NIC does.
func isolateLeader(ctx context.Context, l *Lab) (*leaderCore, error) {
	var own, others unix.CPUSet
	if unix.SchedGetaffinity(0, &others) != nil || !others.IsSet(0) || !others.IsSet(1) {
		return nil, errors.New("the leader can only be measured alone if this process may use the cores 0 and 1")
	}
	own.Set(0)
	others.Clear(0)
	leader, _, err := l.Roles(ctx, 0)
	if err != nil {
		return nil, err
	}
	runtime.GOMAXPROCS(others.Count())
	nodes, cfg := l.Nodes(), &l.state.Config
	name := nodes[leader].Name
	err = errors.Join(pin(nodes[leader].Process.PID, &own), pin(os.Getpid(), &others),
		steer(ctx, cfg.space(name), "eth0", 0), steer(ctx, cfg.space(hubNamespace), name, 1))
	for _, i := range l.Members() {
		if i != leader {
			err = errors.Join(err, pin(nodes[i].Process.PID, &others))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("give the leader a core of its own: %w", err)
	}
	c := &leaderCore{lab: l, leader: leader, began: time.Now(), instructions: openCounter(unix.PERF_TYPE_HARDWARE, unix.PERF_COUNT_HW_INSTRUCTIONS)}
	const readID = "mount -t tracefs none /sys/kernel/tracing; cat /sys/kernel/tracing/events/raw_syscalls/sys_enter/id"
	text, _ := exec.CommandContext(ctx, "unshare", "--mount", "sh", "-c", readID).Output()
	if id := uint64(0); scanAfter(string(text), "", &id) {
		c.calls = openCounter(unix.PERF_TYPE_TRACEPOINT, id)
	}
	return c, nil
}

// threadsOf returns the directories of a process's threads.
func threadsOf(pid int) []string {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid)) // the pattern is valid
	return threads
}

// pin moves all threads of a process. Later ones inherit their cores.
func pin(pid int, cores *unix.CPUSet) error {
	for _, thread := range threadsOf(pid) {
		id, _ := strconv.Atoi(filepath.Base(thread))
		if err := unix.SchedSetaffinity(id, cores); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return nil
}

// setRealTime lets this process take its core from all others, or ends that. Its threads take
// turns, because one may spin until another has run.
func setRealTime(on bool) error {
	attr := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL}
	if on {
		attr.Policy, attr.Priority = unix.SCHED_RR, 1
	}
	for _, thread := range threadsOf(os.Getpid()) {
		id, _ := strconv.Atoi(filepath.Base(thread))
		err := unix.SchedSetAttr(id, &attr, 0)
		if err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return nil
}

// steer lets one core handle all packets that a device receives.
func steer(ctx context.Context, space, device string, core int) error {
	script := fmt.Sprintf("echo %x | tee /sys/class/net/%s/queues/rx-*/rps_cpus", 1<<core, device)
	return launch.Run("steer the packets of "+device, exec.CommandContext(ctx, "ip", "netns", "exec", space, "sh", "-c", script))
}

// openCounter begins to count an event on core 0. It returns nil if the machine cannot.
func openCounter(kind uint32, event uint64) *os.File {
	attr := unix.PerfEventAttr{Type: kind, Config: event, Size: uint32(unsafe.Sizeof(unix.PerfEventAttr{}))}
	fd, err := unix.PerfEventOpen(&attr, -1, 0, -1, unix.PERF_FLAG_FD_CLOEXEC)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), "counter")
}

func readCounter(counter *os.File) float64 {
	var n uint64
	_ = binary.Read(counter, binary.NativeEndian, &n) // a missing counter stays 0
	return float64(n)
}

// read returns the sums so far. The kernel samples busy time at its ticks, but it measures idle
// time. So the busy time is what remains.
func (c *leaderCore) read() (CoreUse, error) {
	const tickMicros = 10_000
	var skip, idle, ioWait, stolen float64
	stat, _ := os.ReadFile("/proc/stat")
	if !scanAfter(string(stat), "\ncpu0 ", &skip, &skip, &skip, &idle, &ioWait, &skip, &skip, &stolen) {
		return CoreUse{}, errors.New("/proc/stat has no times of core 0")
	}
	u := CoreUse{Micros: float64(time.Since(c.began).Microseconds()) - tickMicros*(idle+ioWait+stolen),
		Instructions: readCounter(c.instructions), SystemCalls: readCounter(c.calls)}
	node := c.lab.Nodes()[c.leader]
	for _, thread := range threadsOf(node.Process.PID) {
		status, _ := os.ReadFile(filepath.Join(thread, "status")) // it may have ended
		if sleeps := 0.0; scanAfter(string(status), "\nvoluntary_ctxt_switches:", &sleeps) {
			u.WakeUps += sleeps
		}
	}
	sent, received, err := c.lab.packets(node.Name)
	u.Packets = float64(sent + received)
	return u, err
}

// stillLeads returns an error if the core is no longer that of the leader.
func (c *leaderCore) stillLeads(ctx context.Context) error {
	if r := c.lab.Replica(ctx, c.leader, 0); r != nil && !r.Leads {
		return errors.New("the leader has changed during the measurement: repeat it on an idle machine")
	}
	return nil
}

func (c *leaderCore) close() { _, _ = c.instructions.Close(), c.calls.Close() }
