package runner

import (
	"fmt"
	"os"
	"time"
)

// tick is the unit of /proc/stat: USER_HZ is 100 on every architecture that Go supports.
const tick = 10 * time.Millisecond

// cpuTimes is the CPU time of the whole machine since boot.
type cpuTimes struct {
	busy, steal, all time.Duration
}

func (t cpuTimes) minus(u cpuTimes) cpuTimes {
	return cpuTimes{busy: t.busy - u.busy, steal: t.steal - u.steal, all: t.all - u.all}
}

func readCPU() (cpuTimes, error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return cpuTimes{}, fmt.Errorf("read the machine's busy time: %w", err)
	}
	return parseCPU(string(stat))
}

// parseCPU reads the fields of the line "cpu" in /proc/stat. The guest time, which follows, is
// included in the user time.
func parseCPU(stat string) (cpuTimes, error) {
	var user, nice, system, idle, ioWait, irq, softIRQ, steal time.Duration // in ticks
	_, err := fmt.Sscanf(stat, "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ, &steal)
	if err != nil {
		return cpuTimes{}, fmt.Errorf("parse /proc/stat: %w", err)
	}
	busy := user + nice + system + irq + softIRQ
	return cpuTimes{busy: busy * tick, steal: steal * tick, all: (busy + idle + ioWait + steal) * tick}, nil
}

// StealDuring calls f, and returns the steal time meanwhile, as [Report.StealPercent] does.
func StealDuring(f func() error) (percent float64, err error) {
	before, err := readCPU()
	if err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	after, err := readCPU()
	return after.minus(before).stealPercent(), err
}

func (t cpuTimes) stealPercent() float64 {
	return round(100 * t.steal.Seconds() / max(t.all.Seconds(), tick.Seconds()))
}
