package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Usage is what a node has used since it started.
type Usage struct {
	// CPU includes the softirqs and kernel programs that interrupted the process. On a veth, those
	// of a packet's receiver interrupt its sender.
	CPU time.Duration
	// Sent and Received count packets, including the packets of kernel programs.
	Sent, Received int64
	// Periods counts the periods of [Lab.Throttle] in which the node ran, and Throttled those in
	// which it used up its quota.
	Periods, Throttled int64
}

// Usage returns the usage of each node, and the number of packets that the clients have sent.
func (l *Lab) Usage() (nodes []Usage, clientPackets int64, err error) {
	groups, _ := hierarchies("/proc/self/mountinfo") // without them, no node has a limit
	for _, n := range l.Nodes() {
		if !n.Process.runs() {
			return nil, 0, fmt.Errorf("%w: %s has ended: %s", ErrStopped, n.Name, l.lastWords(n.Name))
		}
		var u Usage
		var noClock error
		u.Sent, u.Received, err = l.packets(n.Name)
		u.CPU, noClock = n.Process.cpu()
		if err = errors.Join(err, noClock); err != nil {
			return nil, 0, fmt.Errorf("the usage of %s: %w", n.Name, err)
		}
		for _, h := range groups {
			stat, _ := os.ReadFile(filepath.Join(h.group(l.state.Config.Name, n.Name), "cpu.stat"))
			scanAfter(string(stat), "nr_periods ", &u.Periods)
			scanAfter(string(stat), "nr_throttled ", &u.Throttled)
		}
		nodes = append(nodes, u)
	}
	clientPackets, _, err = l.packets(Clients)
	return nodes, clientPackets, err
}

// cpu returns the CPU time of a process, see [Usage].
func (p *Process) cpu() (time.Duration, error) {
	var cpu unix.Timespec
	clock := int32(^p.PID<<3 | 2) // as clock_getcpuclockid(3) computes it
	err := unix.ClockGettime(clock, &cpu)
	return time.Duration(cpu.Nano()), err
}

// packets reads the counters of a member's device.
func (l *Lab) packets(member string) (sent, received int64, err error) {
	err = inside(l.state.Config.space(member), func() error {
		table, err := os.ReadFile("/proc/thread-self/net/dev")
		var skip int64
		if err == nil && !scanAfter(string(table), "eth0:",
			&skip, &received, &skip, &skip, &skip, &skip, &skip, &skip, &skip, &sent) {
			err = fmt.Errorf("%s has no counters for eth0", member)
		}
		return err
	})
	return sent, received, err
}

// scanAfter reads the values that follow a label, and reports whether they are there.
func scanAfter(text, label string, values ...any) bool {
	_, rest, _ := strings.Cut(text, label)
	_, err := fmt.Sscan(rest, values...)
	return err == nil
}
