package sim

import (
	"context"
	"errors"
	"iter"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
)

// scheduler has the goroutines, the clock and the random numbers of a process: most of an
// [env.Env]. The goroutines are coroutines. One runs at a time, in an order that the seed decides.
type scheduler struct {
	w      *world
	clock  clock
	rand   *rand.Rand
	serial uint64

	// tasks has all that have begun. Those that have ended are dropped from time to time.
	tasks   []*task
	running *task
	ready   []*task
	blocked []blocked
	// The first swept of the blocked tasks are looked at again at sweepAt.
	swept        int
	sweepAt      wire.Time
	sweepPlanned bool
	// planned means that a round is due.
	planned, dead bool
}

// task is a goroutine.
type task struct {
	fn     func() // nil when it has returned
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
	// wakes counts its ended waits. signalled is the result of the last one.
	wakes     int
	signalled bool
}

// sleeper is a task in one of its waits.
type sleeper struct {
	task  *task
	wakes int
}

func (s sleeper) asleep() bool { return s.task != nil && s.task.wakes == s.wakes }

// blocked is a task that waits for a signal, or for the end of a context.
type blocked struct {
	sleeper
	signal, done <-chan struct{}
}

// postponedShare is the share of the ready tasks that miss a round.
const postponedShare = 0.1

// Above fewBlocked tasks, each adds sweepPause to the time between two looks at all.
const fewBlocked, sweepPause = 64, 3 * wire.Microsecond

// errKilled is the panic that unwinds the tasks of a dead process.
var errKilled = errors.New("the process is killed")

func newScheduler(w *world, c clock) *scheduler {
	return &scheduler{w: w, clock: c, rand: rand.New(rand.NewPCG(w.rand.Uint64(), 0)), serial: uint64(w.rand.Uint32())}
}

// Now is wrong by up to half an hour, and drifts.
func (s *scheduler) Now() time.Time {
	return time.Unix(0, epoch+int64(s.clock.read(s.w.now).Now)).Add(-time.Hour / 2)
}

func (s *scheduler) Since(t time.Time) time.Duration { return s.Now().Sub(t) }

// later schedules an event by the clock of the process.
func (s *scheduler) later(d time.Duration, do func()) {
	if d < env.Forever/2 {
		s.w.after(wire.Duration(float64(d)/s.clock.rate)+1, do)
	}
}

func (s *scheduler) Random() uint64 { return s.rand.Uint64() }

func (s *scheduler) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(s.rand.Uint32())
	}
	return len(b), nil
}

func (s *scheduler) Serial() uint64 {
	s.serial++
	return s.serial
}

// Yield does nothing, because the caller may hold a mutex.
func (s *scheduler) Yield() {}

func (s *scheduler) Go(fn func()) { s.wake(sleeper{task: &task{fn: fn}}) }

func (s *scheduler) Wait(ctx context.Context, signal <-chan struct{}, limit time.Duration) bool {
	if ctx.Err() != nil && s.rand.IntN(2) == 0 { // a select takes any case that is ready
		signal = nil
	}
	if wait.Closed(signal) {
		return true
	}
	me := s.me()
	s.blocked = append(s.blocked, blocked{me, signal, ctx.Done()})
	s.sleep(limit)
	return me.task.signalled
}

// me returns the running task in its next wait.
func (s *scheduler) me() sleeper { return sleeper{s.running, s.running.wakes} }

// sleep stops the running task until it is woken, or until a limit.
func (s *scheduler) sleep(limit time.Duration) {
	me := s.me()
	me.task.signalled = false
	s.later(limit, func() { s.wake(me) })
	if s.dead || !me.task.yield(struct{}{}) {
		panic(errKilled)
	}
}

// wake ends a wait, unless it is over.
func (s *scheduler) wake(who sleeper) {
	if who.asleep() {
		who.task.wakes++
		s.ready = append(s.ready, who.task)
		s.plan()
	}
}

func (s *scheduler) plan() {
	if !s.planned && !s.dead {
		s.planned = true
		s.w.after(s.w.between(2*wire.Microsecond, 20*wire.Microsecond), s.round)
	}
}

// round runs the ready tasks, and then finds those that they have unblocked.
func (s *scheduler) round() {
	if s.dead {
		return
	}
	ready := s.ready
	s.ready = nil
	s.planned = false
	s.rand.Shuffle(len(ready), func(i, j int) { ready[i], ready[j] = ready[j], ready[i] })
	for _, t := range ready {
		if len(ready) > 1 && s.rand.Float64() < postponedShare {
			s.wake(sleeper{t, t.wakes})
		} else if !s.dead && s.w.failed == nil { // a task that has panicked may hold a mutex
			s.run(t)
		}
	}
	s.poll()
}

// poll looks at the blocked tasks. Thousands of them would make each round slow, so the more there
// are, the less often it looks at all. In between it looks only at those that have come since.
func (s *scheduler) poll() {
	if s.swept > fewBlocked && s.w.now < s.sweepAt {
		s.blocked = s.blocked[:s.swept+len(slices.DeleteFunc(s.blocked[s.swept:], s.unblock))]
		if !s.sweepPlanned {
			s.sweepPlanned = true
			s.w.after(s.sweepAt.Sub(s.w.now), s.plan)
		}
		return
	}
	s.blocked = slices.DeleteFunc(s.blocked, s.unblock)
	s.swept = len(s.blocked)
	s.sweepAt = s.w.now.Add(wire.Duration(s.swept) * sweepPause)
	s.sweepPlanned = false
}

// unblock wakes a task that can go on. It reports whether the wait is over.
func (s *scheduler) unblock(b blocked) bool {
	switch {
	case !b.asleep():
	case wait.Closed(b.signal):
		b.task.signalled = true
	case !wait.Closed(b.done):
		return false
	}
	s.wake(b.sleeper)
	return true
}

// run lets a task run until it waits or returns.
func (s *scheduler) run(t *task) {
	if t.resume == nil {
		s.begin(t)
	}
	s.running = t
	t.resume()
}

func (s *scheduler) begin(t *task) {
	if len(s.tasks) == cap(s.tasks) {
		s.tasks = slices.DeleteFunc(s.tasks, func(t *task) bool { return t.fn == nil })
		s.tasks = slices.Grow(s.tasks, len(s.tasks))
	}
	s.tasks = append(s.tasks, t)
	t.resume, t.stop = iter.Pull(func(yield func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && !s.dead {
				s.w.fail("a client panics: %v\n%s", p, debug.Stack())
				s.tasks = nil // they might wait for its mutex
			}
		}()
		t.yield = yield
		t.fn()
		t.fn = nil
	})
}

// kill ends all tasks. None of them may be running.
func (s *scheduler) kill() {
	s.dead = true
	for _, t := range s.tasks {
		s.running = t
		t.stop()
	}
	s.tasks, s.ready, s.blocked = nil, nil, nil
}
