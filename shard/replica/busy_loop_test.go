package replica_test

import (
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// worker is an engine that works in each iteration, and records what it learns about its load.
type worker struct {
	listener
	work time.Duration
	idle []bool
}

func (e *worker) SetIdle(idle bool) { e.idle = append(e.idle, idle) }

func (e *worker) Ready(replica.Instant) replica.Ready {
	time.Sleep(e.work)
	e.work = 0
	return replica.Ready{}
}

// workConn begins an iteration after each second of waiting, and closes when no work is left.
type workConn struct {
	transport.Conn
	engine *worker
	work   []time.Duration
}

func (c *workConn) Recv([]transport.Datagram, time.Duration) (int, error) {
	if len(c.work) == 0 {
		return 0, net.ErrClosed
	}
	time.Sleep(time.Second)
	c.engine.work, c.work = c.work[0], c.work[1:]
	return 0, nil
}

func TestTheEngineLearnsTheLoadOfItsLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, err := transport.NewNetwork().Listen(at(0, 0))
		if err != nil {
			t.Fatal(err)
		}
		e := &worker{}
		r := replica.New(replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0)}, DatagramBytes: 1400}, e, &replica.MemoryDisk{}, replica.UserSpace{})
		l := alone(r, &workConn{conn, e, []time.Duration{0, time.Second, time.Second / 4}}, replica.SystemClock{})
		if err := l.Run(t.Context()); err != nil || !slices.Equal(e.idle, []bool{true, false, true}) {
			t.Errorf("idle: %v, %v", e.idle, err)
		}
	})
}

func TestAQuestionWaitsForTheIterationAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, err := transport.NewNetwork().Listen(at(0, 0))
		if err != nil {
			t.Fatal(err)
		}
		iterations, left := &workConn{conn, &worker{}, []time.Duration{time.Minute, time.Minute, 0}}, -1
		r := replica.New(replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0)}, DatagramBytes: 1400}, iterations.engine, &replica.MemoryDisk{}, replica.UserSpace{})
		l := alone(r, iterations, replica.SystemClock{})
		go func() { _ = l.Do(t.Context(), func(*replica.Replica) { left = len(iterations.work) }) }()
		if err := l.Run(t.Context()); err != nil || left != 1 {
			t.Errorf("it is answered with %d of 3 turns left: %v", left, err)
		}
	})
}
