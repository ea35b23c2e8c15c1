package netns

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// ErrLimits says that this process cannot use cgroups.
var ErrLimits = errors.New("the processor time of processes cannot be limited here")

const (
	// limitPeriod is short, because a process that has used up its quota stands still for the rest
	// of the period.
	limitPeriod = 20 * time.Millisecond
	// LeastShare corresponds to a quota of 1 ms, the minimum of the kernel.
	LeastShare = 0.05
	procsFile  = "cgroup.procs"
)

// hierarchy is a mounted cgroup hierarchy.
type hierarchy struct {
	version int
	// at is the mount point, and root the cgroup that is mounted there.
	at, root string
}

// hierarchies parses a mountinfo file.
func hierarchies(mountinfo string) ([]hierarchy, error) { return hierarchiesOf(mountinfo, "cpu") }

func hierarchiesOf(mountinfo string, controllers ...string) (all []hierarchy, err error) {
	b, err := os.ReadFile(mountinfo)
	for line := range strings.Lines(string(b)) {
		mount, system, _ := strings.Cut(line, " - ")
		m, s := strings.Fields(mount), strings.Fields(system)
		switch {
		case len(m) < 5 || len(s) < 3:
		case s[0] == "cgroup" && slices.ContainsFunc(strings.Split(s[2], ","), func(c string) bool { return slices.Contains(controllers, c) }):
			all = append(all, hierarchy{1, m[4], m[3]})
		case s[0] == "cgroup2":
			all = append(all, hierarchy{2, m[4], m[3]})
		}
	}
	return all, err
}

// limits finds the hierarchy with the cpu controller. In version 2 it enables the controller for
// the lab's cgroups.
func limits() (h hierarchy, err error) {
	all, err := hierarchies("/proc/self/mountinfo")
	if err != nil {
		return h, err
	}
	for _, h := range all {
		if h.version == 1 {
			return h, nil
		}
		control := filepath.Join(h.at, "cgroup.subtree_control")
		b, e := os.ReadFile(control)
		if e == nil && !slices.Contains(strings.Fields(string(b)), "cpu") {
			e = os.WriteFile(control, []byte("+cpu"), 0)
		}
		if e == nil {
			return h, nil
		}
		err = errors.Join(err, e)
	}
	return h, fmt.Errorf("%w: %w", ErrLimits, errors.Join(err, errors.New("no control groups with the controller cpu")))
}

// Limits says which cgroups [Lab.Throttle] uses, or why it is impossible.
func (l *Lab) Limits() (by string, err error) {
	h, err := limits()
	if err != nil {
		return "", err
	}
	probe := h.group(l.state.Config.Name, "probe")
	if err := h.make(probe, 1); err != nil {
		return "", fmt.Errorf("%w: %w", ErrLimits, err)
	}
	return fmt.Sprintf("control groups, version %d", h.version), removeGroup(probe)
}

// Throttle limits a node's process to a share of one CPU. The node's kernel programs are not
// limited. It returns [ErrLimits] if the machine does not allow it.
func (l *Lab) Throttle(i int, share float64) error {
	n := l.Nodes()[i]
	if share < LeastShare {
		return fmt.Errorf("%w: a share of %v: choose %v or more", ErrConfig, share, LeastShare)
	}
	if !n.Process.runs() {
		return fmt.Errorf("%w: %s", ErrStopped, n.Name)
	}
	h, err := limits()
	if err != nil {
		return err
	}
	group := h.group(l.state.Config.Name, n.Name)
	if err := h.make(group, share); err != nil {
		return fmt.Errorf("%w: %w", ErrLimits, err)
	}
	return move(group, n.Process.PID)
}

// Unthrottle removes the limit, if there is one. The process moves to the cgroup of this process.
func (l *Lab) Unthrottle(i int) error {
	h, err := limits()
	if err != nil {
		return nil //nolint:nilerr // no limit can exist
	}
	n := l.Nodes()[i]
	group := h.group(l.state.Config.Name, n.Name)
	if _, err := os.Stat(group); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if h.version == 2 && l.state.Config.memoryLimit() > 0 { // the same cgroup limits its memory
		return os.WriteFile(filepath.Join(group, "cpu.max"), []byte("max"), 0)
	}
	if n.Process.runs() {
		mine, err := h.own()
		if err != nil {
			return err
		}
		if err := move(mine, n.Process.PID); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	return removeGroup(group)
}

// group is the directory of a member's cgroup.
func (h hierarchy) group(lab, member string) string {
	return filepath.Join(h.at, prefix+lab+"-"+member)
}

// make creates a cgroup with a share of one CPU.
func (h hierarchy) make(group string, share float64) error {
	if err := os.Mkdir(group, 0o755); err != nil && !errors.Is(err, os.ErrExist) { // #nosec G301: it is no file
		return err
	}
	period := limitPeriod.Microseconds()
	quota := int64(share * float64(period))
	if h.version == 2 {
		return os.WriteFile(filepath.Join(group, "cpu.max"), fmt.Appendf(nil, "%d %d", quota, period), 0)
	}
	return errors.Join(os.WriteFile(filepath.Join(group, "cpu.cfs_period_us"), fmt.Append(nil, period), 0),
		os.WriteFile(filepath.Join(group, "cpu.cfs_quota_us"), fmt.Append(nil, quota), 0))
}

// own is the directory of this process's cgroup.
func (h hierarchy) own() (string, error) {
	b, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(b)) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 {
			continue
		}
		if h.version == 2 && fields[0] == "0" || h.version == 1 && slices.Contains(strings.Split(fields[1], ","), "cpu") {
			below, err := filepath.Rel(h.root, fields[2])
			if err != nil || strings.HasPrefix(below, "..") {
				below = "."
			}
			return filepath.Join(h.at, below), nil
		}
	}
	return h.at, nil
}

func move(group string, pid int) error {
	return os.WriteFile(filepath.Join(group, procsFile), []byte(strconv.Itoa(pid)), 0)
}

// removeGroup removes a cgroup as soon as its processes have ended.
func removeGroup(group string) error {
	for until := time.Now().Add(endTime); ; time.Sleep(5 * time.Millisecond) {
		err := unix.Rmdir(group)
		if err == nil || errors.Is(err, unix.ENOENT) {
			return nil
		}
		if !errors.Is(err, unix.EBUSY) || time.Now().After(until) {
			return fmt.Errorf("%s: %w", group, err)
		}
	}
}

// dropGroups removes all cgroups of a lab whose processes have ended.
func dropGroups(name string) error {
	all, err := hierarchiesOf("/proc/self/mountinfo", "cpu", "memory")
	for _, h := range all {
		groups, _ := filepath.Glob(filepath.Join(h.at, prefix+name+"-*")) // the pattern is valid
		for _, group := range groups {
			err = errors.Join(err, removeGroup(group))
		}
	}
	return err
}
