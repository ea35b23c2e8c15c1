package replica

import (
	"context"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// postingClock lets a frame arrive through another port right after each reading. Its Op is the
// time of its arrival.
type postingClock struct {
	now  wire.Time
	task *Task
}

func (c *postingClock) Now() Instant {
	c.now += 2
	f := wire.Frame{Header: wire.Header{Kind: wire.KindHeartbeat, Sender: 1, Op: wire.Op(c.now + 1)}}
	data, _ := f.Append(nil)
	c.task.mailbox.put(transport.Datagram{Addr: portOf(1, 0), Data: data, Detour: 1})
	c.task.Wake()
	return Instant{Now: c.now}
}

// timekeeper is an engine that compares the time of its steps with the arrival of their frames.
type timekeeper struct {
	NoopEngine
	frames int
	early  bool
	enough func()
}

func (e *timekeeper) Step(t Instant, _ wire.Addr, _ string, f wire.Frame) {
	e.early = e.early || t.Now < wire.Time(f.Op)
	if e.frames++; e.frames == 10 {
		e.enough()
	}
}

// stepsBeforeArrival reports whether an engine gets a frame with a time before its arrival. A
// leader would then answer a read under a lease that has ended.
func stepsBeforeArrival() string {
	conn, err := transport.NewNetwork().Listen(portOf(0, 0))
	if err != nil {
		return err.Error()
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	clock, e := &postingClock{}, &timekeeper{enough: stop}
	r := New(Config{Peers: []wire.Addr{portOf(0, 0), portOf(1, 0)}}, e, &MemoryDisk{}, UserSpace{})
	clock.task = NewLoops(LoopsConfig{Clock: clock}).NewTask(r, conn)
	if err := clock.task.Run(ctx); err != nil || e.early {
		return "a step is earlier than one of its frames, or the task has failed"
	}
	return ""
}

func TestNoFrameIsNewerThanItsStep(t *testing.T) {
	if wrong := stepsBeforeArrival(); wrong != "" {
		t.Error(wrong)
	}
}
