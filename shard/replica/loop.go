package replica

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// loop drives some tasks with one goroutine. In each iteration it waits for their ports, steps
// those that have work, and sends the frames of all.
//
// If a step blocks or takes long, the goroutine stays with that task, and a new one takes over the
// loop. See stall.go.
type loop struct {
	all *Loops
	// poller is nil until the loop has had several tasks. A single task is not in it.
	poller *transport.Poller
	out    *Outboxes
	now    wire.Time // of the last iteration
	intake intake
	busy   busyMeter
	due    []*Task // memory of iterate

	// mu protects the fields below. The loop's goroutine reads tasks without it.
	mu             sync.Mutex
	tasks, joining []*Task
	stall          stallWatch
}

// newLoop returns a loop for some tasks that belong to none. It takes no others before
// [Loops.regroup] has made it a common loop.
func (all *Loops) newLoop(tasks ...*Task) *loop {
	return &loop{all: all, out: all.newOutboxes(), now: all.clock.Now().Now, busy: busyMeter{began: time.Since(processStart)}, joining: tasks}
}

// run makes iterations until the goroutine has no task.
func (l *loop) run() {
	for l != nil {
		l = l.iterate()
	}
}

// iterate makes one iteration, and returns the loop that the goroutine drives next, or nil.
func (l *loop) iterate() *loop {
	l.admit()
	if len(l.tasks) == 0 {
		return l.all.retire(l)
	}
	l.receive()
	for _, t := range l.tasks {
		t.takeMail()
	}
	// The clock is read after the frames were taken. With an earlier time, a leader could answer a
	// read that has arrived after the end of its lease.
	now, began, out := l.all.clock.Now(), time.Since(processStart), l.out
	l.now = now.Now
	l.due = l.due[:0]
	for _, t := range l.tasks {
		if len(l.tasks) == 1 || t.due(now.Now) {
			l.due = append(l.due, t)
		}
	}
	out.Begin(len(l.due))
	a := l.intake.allow(len(l.due))
	for _, t := range l.due {
		l.beginStep(t)
		err := t.step(now, out, a)
		if !l.endStep(t) {
			out.Flush()
			return l.all.goOnAlone(t, err)
		}
		if err != nil {
			out.Flush()
			l.release(t)
			t.end(err)
		}
	}
	out.Flush()
	ended := time.Since(processStart)
	for _, t := range l.due {
		l.planRead(t) // a send may have begun to probe a path
		if len(l.tasks) > 1 {
			t.replica.fitness.Queued(now.Now, wire.Duration(ended-began))
		}
	}
	if l.busy.add(began, ended) {
		l.endPeriod()
	}
	return l
}

// goOnAlone returns a loop for a task that its loop has left behind, unless its step has failed.
func (all *Loops) goOnAlone(t *Task, err error) *loop {
	if err != nil {
		t.end(err)
		return nil
	}
	return all.newLoop(t)
}

// end lets [Task.Run] return. The task belongs to no loop.
func (t *Task) end(err error) {
	if errors.Is(err, errEnded) {
		err = nil
	}
	t.ended <- err
}

// receive waits until a task has work, and reads the ports.
func (l *loop) receive() {
	if len(l.tasks) == 1 {
		l.receiveAlone(l.tasks[0])
		return
	}
	wait := wire.Second
	for _, t := range l.tasks {
		wait = min(wait, min(t.stepAt, t.readAt).Sub(l.now))
		if t.due(l.now) || t.readable.Load() {
			wait = 0
		}
	}
	l.poller.Wait(time.Duration(wait))
	for _, t := range l.tasks {
		// A read would overwrite the datagrams that a task has brought from another loop.
		if len(t.in) == 0 && (t.readable.Load() || l.now >= t.readAt) {
			l.intake.add(t.read(0))
			l.planRead(t)
		}
	}
}

// planRead notes when the port of a task needs a read although nothing arrives.
func (l *loop) planRead(t *Task) {
	if t.polled != nil {
		t.readAt = l.now.Add(wire.Duration(min(t.polled.Idle(), time.Second)))
	}
}

// receiveAlone is receive for the only task, which needs no poller.
func (l *loop) receiveAlone(t *Task) {
	wait := time.Duration(t.stepAt.Sub(l.now))
	switch {
	case t.pauses:
		time.Sleep(wait)
	case len(t.in) > 0:
	case t.due(l.now) || t.readable.Load():
		l.intake.add(t.read(0))
	default:
		l.intake.add(t.read(wait))
	}
}

// join hands over tasks that belong to no loop. Any goroutine may call it.
func (l *loop) join(tasks []*Task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.joining = append(l.joining, tasks...)
	l.watchStep()
	if len(l.tasks) > 0 {
		l.tasks[0].Wake()
	}
}

// admit takes the tasks that have joined. One for whose port the loop cannot wait, as without a
// free descriptor, gets a loop of its own.
func (l *loop) admit() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.joining) == 0 {
		return
	}
	for _, t := range l.joining {
		if len(l.tasks) > 0 && (l.poll(l.tasks[0]) != nil || l.poll(t) != nil) {
			go l.all.newLoop(t).run()
			continue
		}
		t.loop, l.tasks = l, append(l.tasks, t)
	}
	l.joining = nil
	l.regrouped()
}

// poll adds the port of a task to the poller.
func (l *loop) poll(t *Task) (err error) {
	if t.polled != nil {
		return nil
	}
	if l.poller == nil {
		if l.poller, err = transport.NewPoller(); err != nil {
			return err
		}
	}
	if t.polled, err = l.poller.Add(t.conn, func() { t.readable.Store(true) }); err != nil {
		return err
	}
	t.poller.Store(l.poller)
	t.readable.Store(true) // the port may hold datagrams that have left its socket
	return nil
}

// unpoll undoes poll.
func (t *Task) unpoll() {
	if t.polled != nil {
		t.poller.Store(nil)
		t.polled.Remove()
		t.polled = nil
		t.readable.Store(true)
	}
}

// release removes some tasks from the loop. They then belong to none.
func (l *loop) release(tasks ...*Task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remove(tasks...)
}

// remove is release for a caller that holds mu.
func (l *loop) remove(tasks ...*Task) {
	for _, t := range tasks {
		t.unpoll()
	}
	l.tasks = slices.DeleteFunc(slices.Clone(l.tasks), func(t *Task) bool { return slices.Contains(tasks, t) })
	l.regrouped()
}

// regrouped follows a change of the tasks.
func (l *loop) regrouped() {
	if len(l.tasks) == 1 {
		l.tasks[0].unpoll()
	}
	l.out.Regroup(len(l.tasks))
}
