package sim

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
)

const (
	// impatientShare is the share of the transactions whose deadline is within impatience.
	impatientShare = 0.04
	impatience     = 6 * wire.Millisecond
	// maxLate is how long after its deadline a call may return.
	maxLate = 50 * time.Millisecond
	// firstOfSecond is the number of the first client's second caller in the history.
	firstOfSecond = 1000
)

// caller is a goroutine of a program, which runs one transaction at a time.
type caller struct {
	*program
	programs.Worker
	// then follows the present work, and is nil if there is none.
	then func()
	// record is that of its latest transaction, or nil.
	record *record
	rests  int // counts the pauses that were cut short
}

func (p *program) newCaller(id int) *caller {
	c := &caller{program: p}
	c.Worker = programs.Worker{
		Client: id, Rand: rand.New(rand.NewPCG(p.s.w.rand.Uint64(), 0)), Keys: p.s.plan().keys(), Recorder: recorder{c},
		MaxLate: maxLate, Queries: 0.7, QueryTimeout: time.Second, Padding: p.s.padding, Attempts: maxRuns, Dawdle: c.awaitMove,
		Unobserved: func() bool { return p.s.unobserved },
	}
	p.callers = append(p.callers, c)
	return c
}

func (c *caller) busy() bool { return c.then != nil }

// do runs work as soon as the client is open. It calls then when that has returned, or when the
// process has ended.
func (c *caller) do(work func(context.Context), then func()) {
	p := c.process
	c.then = then
	p.Go(func() {
		env.Await(p, p.opened)
		c.DB = p.db
		c.Env = p
		c.Timeout = c.s.patience()
		c.OnlyUpdates = c.s.ledger != nil
		work(context.Background())
		if !p.dead {
			c.finish()
		}
	})
}

func (c *caller) finish() {
	then := c.then
	c.then = nil
	then()
}

// abandon ends the work of a process that is gone.
func (c *caller) abandon() {
	if c.record != nil {
		c.record.abandon()
	}
	if c.busy() {
		c.finish()
	}
}

// await runs work, and lets time pass until it has returned. It reports whether that was in time.
func (c *caller) await(limit wire.Duration, work func(context.Context)) bool {
	c.do(work, func() {})
	return c.s.w.run(c.s.w.now.Add(limit), func() bool { return !c.busy() })
}

// pause lets the running work sleep.
func (c *caller) pause(d wire.Duration) { env.Sleep(context.Background(), c.Env, time.Duration(d)) }

// awaitMove sometimes lets a function pause until its client has another layout, if slots are
// about to change hands.
func (c *caller) awaitMove(ctx context.Context) {
	if !c.s.c.plan.Moves || !c.Chance(0.3) {
		return
	}
	moving := func(g wire.ShardID) bool {
		step, _ := c.s.c.moves.step(g)
		return step != ""
	}
	before := c.process.coord.Layout()
	for i := 0; i < 30 && c.process.coord.Layout() == before && slices.ContainsFunc(c.s.c.shardIDs(), moving); i++ {
		env.Sleep(ctx, c.Env, 10*time.Millisecond)
	}
	if c.process.coord.Layout() != before { // others may write at the new owner
		env.Sleep(ctx, c.Env, time.Duration(c.s.w.between(0, 50*wire.Millisecond)))
	}
}

// patience draws the timeout of a call. Without faults, none may need its timeout.
func (s *simulation) patience() time.Duration {
	if s.healed {
		return time.Duration(2 * s.healing())
	}
	return time.Duration(s.w.between(300*wire.Millisecond, 3*wire.Second))
}

// startCallers starts the workload. Each second client gets another caller, because only then does
// a coordinator delay Commits.
func (s *simulation) startCallers(within wire.Duration) {
	for i, first := range s.clients {
		s.workers = append(s.workers, first)
		if i%2 == 1 {
			s.workers = append(s.workers, first.newCaller(firstOfSecond+i))
		}
	}
	for _, c := range s.workers {
		s.w.after(s.w.between(0, within), c.next)
	}
}

// next starts the caller's next transaction of the workload.
func (c *caller) next() {
	if !c.s.stopping && !c.busy() {
		c.rests++
		c.do(c.step, c.rest)
	}
}

// rest schedules the next transaction.
func (c *caller) rest() {
	rests := c.rests
	c.s.w.after(c.s.drawPause(), func() {
		if rests == c.rests {
			c.next()
		}
	})
}

// drawPause draws the time between two transactions of a caller.
func (s *simulation) drawPause() wire.Duration {
	pause := 20 * wire.Millisecond
	if s.w.now > wire.Time(s.plan().Faults) && !s.healed && (s.nemesis.total() < minFaults || s.nemesis.gap > 0) {
		// The run is extended, because there were too few faults. Some plans have logs so short
		// that replicas cannot recover under full load, and hosts that recover delay the next
		// fault.
		pause *= 10
	}
	return s.w.between(0, pause+s.pauses())
}

// recorder is the [programs.Recorder] of a caller.
type recorder struct{ c *caller }

func (r recorder) Begin(id int) programs.Record {
	c := r.c
	if c.process.dead {
		panic(errKilled)
	}
	c.record = c.s.newRecord(id, c.process.coord.Layout())
	c.record.process = c.process
	return c.record
}

func (r recorder) Violation(format string, args ...any) {
	if !r.c.process.dead {
		r.c.s.w.fail(format, args...)
	}
}

// Tolerates leaves denials to [record.End], which compares them with the permissions.
func (r recorder) Tolerates(err error) bool {
	p := r.c.process
	return errors.Is(err, client.ErrDenied) && p.credential != 0 || errors.Is(err, client.ErrClosed) && p.closing
}

func (r recorder) Damage() programs.Damage {
	switch {
	case r.c.s.torn:
		return programs.Torn
	case r.c.s.memory.void && r.c.s.ledger != nil:
		return programs.Cut
	case r.c.s.memory.void:
		return programs.Lost
	}
	return programs.Intact
}
