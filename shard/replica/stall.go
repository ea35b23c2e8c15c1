package replica

import "time"

// One shard must not stop the others. A replica that is about to block, or to work for long, says
// so: it saves a promise, fences its offload, waits for room in its journal, or has got a large
// frame. A timer finds all other long steps, such as the commit of a large transaction. In both
// cases a new goroutine takes over the loop, with new outboxes. The old goroutine ends the step,
// and goes on with that one task, in a loop of its own.

// longStep is the time between two looks at a loop. A step that lasts from one to the next stalls
// it. Together with the patience for a carrier, the delay stays far below the election timeout.
const longStep = 10 * time.Millisecond

// stallWatch knows which step a loop makes. The loop's mu protects it.
type stallWatch struct {
	// task is the one that is being stepped, or nil. steps counts the steps.
	task  *Task
	steps uint64
	// seen is steps when the timer was set, or 0 if it is not set.
	seen  uint64
	timer *time.Timer
}

func (l *loop) beginStep(t *Task) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stall.task = t
	l.stall.steps++
	l.watchStep()
}

// endStep reports whether the goroutine still drives the loop.
func (l *loop) endStep(t *Task) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stall.task != t {
		return false
	}
	l.stall.task = nil
	return true
}

// watchStep sets the timer if other tasks wait for a step. It is called with mu held. The timer is
// not stopped, because that would cost more than most steps.
func (l *loop) watchStep() {
	w := &l.stall
	if w.seen != 0 || w.task == nil || len(l.tasks)+len(l.joining) < 2 {
		return
	}
	w.seen = w.steps
	if w.timer == nil {
		w.timer = time.AfterFunc(longStep, l.look)
	} else {
		w.timer.Reset(longStep)
	}
}

// look takes over the loop if it is still in the step for which the timer was set.
func (l *loop) look() {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := &l.stall
	if w.task != nil && w.steps == w.seen {
		l.takeOver()
	}
	w.seen = 0
	l.watchStep()
}

// leave is called in a step of a task that is about to block. It sends the frames that other tasks
// have queued, and leaves the loop to another goroutine.
func (l *loop) leave(t *Task) {
	t.busy.blocked = true
	if !l.all.isCommon(l) {
		return // it is alone, and stays so
	}
	t.out.send()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stall.task == t {
		l.takeOver()
	}
}

// takeOver is called with mu held, during a step.
func (l *loop) takeOver() {
	t := l.stall.task
	l.stall.task, l.out, l.due = nil, l.all.newOutboxes(), nil
	l.remove(t)
	go l.run()
}
