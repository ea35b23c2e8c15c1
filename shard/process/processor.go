package process

import (
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// clockTick is the unit of the times in /proc/stat.
	clockTick = 10 * time.Millisecond
	// These bounds of [Cores.limited] are in cores.
	leastWait, clearlyIdle, hardlyIdle = 0.5, 0.4, 0.1
)

// Cores describes the processor time of a process during some time, in cores.
type Cores struct {
	// Limit is what it may use, and Used what it has used. Spare is what it could have got besides.
	Limit, Used, Spare float64
	// Waited is for how long its threads were ready, and did not run.
	Waited float64
}

// limited reports whether the process is at a limit that it may not see, as in a container that
// lacks the cgroup with the quota. Its threads then wait longer than they run, although processors
// are idle. The longer they wait, the less idle time proves that.
func (c Cores) limited(idle float64) bool {
	return c.Waited > max(c.Used, leastWait) && idle > max(clearlyIdle*c.Used/c.Waited, hardlyIdle)
}

// ProcessorMeter measures [Cores]. One goroutine uses it.
type ProcessorMeter struct {
	// Root is the root of the file system.
	Root fs.FS
	// These are the readings of the last call.
	at                 time.Time
	used, waited, idle time.Duration
}

// Measure describes the time since the last call. used is the processor time of the process so far,
// and threads how many may run at once. It reports false at the first call, and if the system does
// not say, which only Linux does.
func (m *ProcessorMeter) Measure(now time.Time, used time.Duration, threads int) (c Cores, ok bool) {
	idle, processors := idleTime(m.Root)
	before := *m
	m.at, m.used, m.waited, m.idle = now, used, waitTime(m.Root), idle
	length := now.Sub(before.at).Seconds()
	if before.at.IsZero() || processors == 0 || length <= 0 {
		return c, false
	}
	c.Limit, c.Used = min(float64(min(threads, processors)), quota(m.Root)), (used-before.used).Seconds()/length
	c.Waited = (m.waited - before.waited).Seconds() / length
	unused := (idle - before.idle).Seconds() / length
	if c.limited(unused) {
		c.Limit = c.Used
	}
	c.Spare = max(0, min(c.Limit-c.Used, unused))
	return c, true
}

// waitTime returns for how long the threads of the process were ready, and did not run.
func waitTime(root fs.FS) (sum time.Duration) {
	threads, _ := fs.ReadDir(root, "proc/self/task")
	for _, thread := range threads {
		if f := strings.Fields(textOf(root, "proc/self/task/"+thread.Name()+"/schedstat")); len(f) > 1 {
			nanoseconds, _ := strconv.ParseInt(f[1], 10, 64)
			sum += time.Duration(nanoseconds)
		}
	}
	return sum
}

// idleTime returns for how long the processors that the process may use have been idle, and their
// number.
func idleTime(root fs.FS) (idle time.Duration, processors int) {
	allowed := numbersIn(wordAfter(textOf(root, "proc/self/status"), "Cpus_allowed_list:"))
	for line := range strings.Lines(textOf(root, "proc/stat")) {
		rest, found := strings.CutPrefix(line, "cpu")
		if !found {
			break
		}
		// After the number come the times user, nice, system, idle and iowait.
		f := strings.Fields(rest)
		if rest[0] == ' ' || len(f) < 6 {
			continue
		}
		if number, _ := strconv.Atoi(f[0]); slices.Contains(allowed, number) {
			unused, _ := strconv.ParseInt(f[4], 10, 64)
			waiting, _ := strconv.ParseInt(f[5], 10, 64)
			idle, processors = idle+time.Duration(unused+waiting)*clockTick, processors+1
		}
	}
	return idle, processors
}

// quota returns the lowest limit on processor time of the cgroups of this process, in cores, or
// infinity. GOMAXPROCS follows it, too, but only in whole cores, and not below two.
func quota(root fs.FS) float64 {
	lowest := math.Inf(1)
	for _, h := range hierarchiesOf(root, "cpu") {
		for dir := h.own; ; dir = path.Dir(dir) {
			limit, period, _ := strings.Cut(textOf(root, path.Join(dir, "cpu.max")), " ")
			if h.version1 {
				limit, period = textOf(root, path.Join(dir, "cpu.cfs_quota_us")), textOf(root, path.Join(dir, "cpu.cfs_period_us"))
			}
			microseconds, _ := strconv.ParseFloat(limit, 64) // "max" and -1 are no limit
			if each, _ := strconv.ParseFloat(period, 64); microseconds > 0 && each > 0 {
				lowest = min(lowest, microseconds/each)
			}
			if dir == h.mount || dir == "." {
				break
			}
		}
	}
	return lowest
}
