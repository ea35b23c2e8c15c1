package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

const (
	// recvBatch limits the datagrams of one port in an iteration, so that timers and replies are
	// not delayed.
	recvBatch = 128
	// questions limits the waiting calls of [Task.Do].
	questions = 64
	// longIteration is the length from which a replica's idea of the time is too old to answer
	// them.
	longIteration = time.Second
)

// ErrStopped is returned by [Task.Do] if the replica no longer runs.
var ErrStopped = errors.New("replica: stopped")

// Task is a replica with its port, as the loops of a node run it. It belongs to one loop at a time.
type Task struct {
	loops   *Loops
	replica *Replica
	conn    transport.Conn
	asked   chan func(*Replica)
	ended   chan error
	done    chan struct{}

	// Any goroutine may use these fields.
	mailbox mailbox
	// woken asks for a step, and readable for a read of the port.
	woken, readable atomic.Bool
	stops           atomic.Bool
	// wrote: the journal has written since the last step began. awaitsDisk: that needs a step.
	wrote, awaitsDisk atomic.Bool
	// poller is the one in which its loop waits, or nil if that waits at the port.
	poller atomic.Pointer[transport.Poller]

	// The goroutine of its loop owns the other fields.
	loop   *loop
	out    *Outboxes         // of the present step
	polled *transport.Polled // nil together with poller
	// received is the memory for a read of the port. in and mail have the datagrams for the next
	// step, and point into the buffers of the port and the mailbox. broken is the port's error.
	received, in, mail []transport.Datagram
	broken             error
	backlog            backlog
	// stepAt and readAt are when a step and a read of the port are due if nothing arrives.
	stepAt, readAt wire.Time
	busy           taskMeter
	// outdated: questions wait for the next step. They never wait for two.
	outdated bool
	// pauses: the replica waits for room in its journal, and its datagrams wait in the transport.
	pauses bool
}

// NewTask prepares a task. The task owns the connection from now on.
func (all *Loops) NewTask(r *Replica, conn transport.Conn) *Task {
	t := &Task{
		loops: all, replica: r, conn: conn, received: make([]transport.Datagram, recvBatch),
		asked: make(chan func(*Replica), questions), ended: make(chan error, 1), done: make(chan struct{}),
	}
	r.processor.read, r.willBlock = all.processorTime, func() { t.loop.leave(t) }
	return t
}

// Run lets the loops step the replica until the context ends or the replica fails. It closes the
// connection. A task begins in a loop of its own, because its first steps may be long.
func (t *Task) Run(ctx context.Context) error {
	defer close(t.done)
	defer func() { _ = t.conn.Close() }()
	defer context.AfterFunc(ctx, func() { t.stops.Store(true); t.Wake() })()
	t.loops.add(t)
	defer t.loops.remove(t)
	go t.loops.newLoop(t).run()
	return <-t.ended
}

// Wake causes a step, even if no datagram arrives. Any goroutine may call it.
func (t *Task) Wake() {
	t.woken.Store(true)
	if p := t.poller.Load(); p != nil {
		p.Wake()
	} else {
		t.conn.Wake()
	}
}

// Wrote tells the task that its journal has written. Any goroutine may call it.
func (t *Task) Wrote() {
	t.wrote.Store(true)
	if t.awaitsDisk.Load() {
		t.Wake()
	}
}

// Do runs fn between two steps of the replica, in the goroutine of its loop, and waits for it.
func (t *Task) Do(ctx context.Context, fn func(*Replica)) error {
	ran := make(chan struct{})
	select {
	case t.asked <- func(r *Replica) { fn(r); close(ran) }:
	case <-t.done:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	t.Wake()
	select {
	case <-ran:
		return nil
	case <-t.done:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Transport returns the counters of the port. Any goroutine may call it.
func (t *Task) Transport() transport.Stats {
	s := t.conn.Stats()
	s.RecvDrops += t.mailbox.dropped.Load()
	return s
}

// read waits for datagrams at the port, and passes on the frames of other shards. It returns what
// has arrived.
func (t *Task) read(wait time.Duration) []transport.Datagram {
	t.readable.Store(false)
	n, err := t.conn.Recv(t.received, wait)
	if err != nil {
		t.broken = err
		t.woken.Store(true)
	}
	for _, d := range t.received[:n] {
		transport.Sort(d, t.replica.cfg.Shard, t.deliver)
	}
	return t.received[:n]
}

// deliver gives frames to the task of a shard. Without one, the port's own replica rejects them.
func (t *Task) deliver(shard wire.ShardID, d transport.Datagram) {
	other := t
	if d.Detour != 0 {
		other = cmp.Or(t.loops.find(shard), t)
	}
	if other == t {
		t.in = append(t.in, d)
		return
	}
	other.mailbox.put(d)
	if p := t.poller.Load(); p != nil && p == other.poller.Load() {
		other.woken.Store(true) // its loop is this one
	} else {
		other.Wake()
	}
}

// due reports whether the task needs a step.
func (t *Task) due(now wire.Time) bool {
	return len(t.in)+len(t.mail) > 0 || now >= t.stepAt || t.woken.Load()
}

// takeMail takes the frames for the next step from the mailbox, unless the task still has some.
func (t *Task) takeMail() {
	if len(t.mail) == 0 && !t.pauses {
		t.mail = t.mailbox.take()
	}
}

// errEnded ends a task that was told to.
var errEnded = errors.New("replica: the task has ended")

// step runs one iteration of the replica, and then the questions of [Task.Do].
func (t *Task) step(now Instant, out *Outboxes, a allowance) error {
	r := t.replica
	t.out = out
	t.woken.Store(false)
	t.wrote.Store(false)
	switch {
	case t.stops.Load(), errors.Is(t.broken, net.ErrClosed):
		return errEnded
	case t.broken != nil:
		return fmt.Errorf("receive: %w", t.broken)
	}
	in := t.arrivals(a)
	called := slices.ContainsFunc(in, isRequest)
	r.AfterWait()
	began := time.Since(processStart)
	err := r.StepWith(now, in, t.conn, out)
	clear(t.in)
	t.in, t.mail = t.in[:0], nil
	if err != nil {
		return err
	}
	// The process may have been paused in this step. Its replica would then claim to be in step,
	// until the next one tells it the time.
	took := time.Since(processStart) - began
	t.count(took, called)
	t.reportBusy(now.Now)
	t.outdated = !t.outdated && took > longIteration
	asked := t.outdated || t.answer()
	wait := r.BeforeWait(now.Now)
	t.pauses = r.awaitsRoom(now.Now)
	t.awaitsDisk.Store(r.AwaitsDisk())
	switch {
	case t.pauses:
		r.willBlock()
	case t.backlog.bytes > 0, t.mailbox.filled.Load(), t.awaitsDisk.Load() && t.wrote.Load():
		wait = 0
	case asked:
		wait = min(wait, times.TickEvery)
	}
	t.stepAt = now.Now.Add(wait)
	return nil
}

// arrivals returns the datagrams for a step. It takes none that the replica would drop in a short
// pause.
func (t *Task) arrivals(a allowance) []transport.Datagram {
	if t.pauses {
		return nil
	}
	t.in = append(t.in, t.mail...)
	if slices.ContainsFunc(t.in, isStreamed) {
		t.replica.willBlock()
	}
	return t.backlog.next(t.in, a)
}

func isRequest(d transport.Datagram) bool { return wire.KindOf(d.Data).FromClient() }

// isStreamed reports whether a frame is so large that it takes long.
func isStreamed(d transport.Datagram) bool { return len(d.Data) > transport.MaxDatagram }

// answer runs the functions that callers of [Task.Do] have queued. It does not wait for more. It
// reports whether there were any. They may have given the replica something to do.
func (t *Task) answer() (some bool) {
	for {
		select {
		case fn := <-t.asked:
			fn(t.replica)
			some = true
		default:
			return some
		}
	}
}
