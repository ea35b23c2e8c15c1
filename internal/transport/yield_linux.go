package transport

import (
	"encoding/binary"
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxStreak is how many waits in a row may end at once before a client yields. The other
// callers of a busy program then wait no longer than they would for a leader's process.
const maxStreak = 3

// yielder keeps a client from starving the other goroutines of its program. If a leader's kernel on
// the same host answers, the answer is there before the send returns, so the caller never blocks.
// Go then preempts it only after 10 ms, and looks at the network only as often. runtime.Gosched
// does not help, because the scheduler prefers any runnable goroutine to the poller. So after a
// streak of such calls the caller waits in the poller, for an event that it has caused itself.
type yielder struct {
	on     bool
	streak int
	// event is an eventfd, or nil before the first yield. attempt is the method signal, which is
	// made once, to avoid an allocation for every yield.
	event     *os.File
	raw       syscall.RawConn
	attempt   func(uintptr) bool
	signalled bool
}

// yieldWhenBusy switches the yielder on. It is called before the first receive.
func (c *udpConn) yieldWhenBusy() { c.recv.yielder.on = true }

// waited records a wait that has ended, and whether the goroutine has blocked in it.
func (y *yielder) waited(blocked bool) {
	if blocked || !y.on {
		y.streak = 0
		return
	}
	y.streak++
	if y.streak == maxStreak {
		y.streak = 0
		y.yield()
	}
}

// yield lets all goroutines run that are runnable, or that the poller can wake. It does nothing if
// the process has no descriptor left.
func (y *yielder) yield() {
	if y.event == nil && y.open() != nil {
		return
	}
	y.signalled = false
	_ = y.raw.Read(y.attempt) // it fails only after close
}

// open makes the eventfd.
func (y *yielder) open() error {
	fd, err := unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
	if err != nil {
		return err
	}
	event := os.NewFile(uintptr(fd), "yield")
	raw, err := event.SyscallConn()
	if err != nil {
		return errors.Join(err, event.Close())
	}
	y.event, y.raw, y.attempt = event, raw, y.signal
	return nil
}

// signal causes the event at its first call in a yield, and ends the yield at its second. The
// poller is edge-triggered, so each write is an event, and nobody has to read the counter.
func (y *yielder) signal(fd uintptr) (done bool) {
	if y.signalled {
		return true
	}
	y.signalled = true
	_, err := unix.Write(int(fd), increment)
	return err != nil
}

// increment adds 1 to an eventfd.
var increment = binary.NativeEndian.AppendUint64(nil, 1)

func (y *yielder) close() {
	if y.event != nil {
		_ = y.event.Close() // it has no data
	}
}
