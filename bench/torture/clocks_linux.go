package torture

import (
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/netns"
)

// clocksVariable names the directory from which nodes that are built with the tag torture read
// their clock errors, see shard/replica.
const clocksVariable = "ANODE_CLOCKS"

// clocks sets the clock errors of the nodes. A new process has correct clocks.
type clocks struct {
	dir string

	mu    sync.Mutex
	wrong map[int]*clockError // by process ID
}

// clockError is the format that shard/replica reads.
type clockError struct {
	Since     int64 `json:"Since"`
	Wall      int64 `json:"Wall"`
	Boot      int64 `json:"Boot"`
	WallDrift int64 `json:"WallDrift"`
	BootDrift int64 `json:"BootDrift"`
}

func newClocks(dir string) *clocks { return &clocks{dir: dir, wrong: map[int]*clockError{}} }

// step shifts a node's wall clock.
func (c *clocks) step(l *netns.Lab, node int, by time.Duration) error {
	return c.change(l, node, func(e *clockError) { e.Wall += int64(by) })
}

// drift sets how fast a node's clocks gain time, in parts per million.
func (c *clocks) drift(l *netns.Lab, node, wall, boot int) error {
	return c.change(l, node, func(e *clockError) { e.WallDrift, e.BootDrift = int64(wall), int64(boot) })
}

// mend corrects a node's wall clock, and ends the drift of its boot-time clock.
func (c *clocks) mend(l *netns.Lab, node int) error {
	return c.change(l, node, func(e *clockError) { e.Wall, e.WallDrift, e.BootDrift = 0, 0, 0 })
}

func (c *clocks) change(l *netns.Lab, node int, by func(*clockError)) error {
	process := l.Nodes()[node].Process
	if process == nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.wrong[process.PID]
	if e == nil {
		e = &clockError{}
		c.wrong[process.PID] = e
	}
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		return err
	}
	past := ts.Nano() - e.Since
	e.Wall, e.Boot = e.Wall+past*e.WallDrift/1_000_000, e.Boot+past*e.BootDrift/1_000_000
	e.Since = ts.Nano()
	by(e)
	return writeWhole(filepath.Join(c.dir, fmt.Sprint(process.PID)), string(encode(e)))
}
