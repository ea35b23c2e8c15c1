package replica

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/paxos/times"
)

// Clock reads the two clocks.
type Clock interface{ Now() Instant }

const (
	// recvBatch limits the datagrams of one iteration, so that timers and replies are not delayed.
	recvBatch = 128
	// questions limits the waiting calls of [Loop.Do].
	questions = 64
	// longIteration is the length from which a replica's idea of the time is too old to answer
	// them.
	longIteration = time.Second
)

// ErrStopped is returned by [Loop.Do] if the replica no longer runs.
var ErrStopped = errors.New("replica: stopped")

// Loop runs one replica on real sockets, in one goroutine.
type Loop struct {
	replica *Replica
	conn    transport.Conn
	clock   Clock
	asked   chan func(*Replica)
	done    chan struct{}
	backlog backlog
	busy    busyMeter
	// outdated: questions wait for the next iteration. They never wait for two.
	outdated bool
}

// NewLoop prepares a loop. The loop owns the connection from now on.
func NewLoop(r *Replica, conn transport.Conn, clock Clock) *Loop {
	r.processor.read = processorTime
	return &Loop{replica: r, conn: conn, clock: clock, asked: make(chan func(*Replica), questions), done: make(chan struct{})}
}

// Run steps the replica until the context ends or the replica fails. It closes the connection.
func (l *Loop) Run(ctx context.Context) error {
	defer close(l.done)
	defer func() { _ = l.conn.Close() }()
	stop := context.AfterFunc(ctx, l.conn.Wake)
	defer stop()
	in := make([]transport.Datagram, recvBatch)
	now, asked, start := l.clock.Now(), false, time.Now()
	for ctx.Err() == nil {
		wait := l.replica.BeforeWait(now.Now)
		if asked {
			wait = min(wait, times.TickEvery)
		}
		iteration, err := l.receive(now, in, time.Duration(wait))
		l.replica.AfterWait()
		if err != nil {
			if errors.Is(err, net.ErrClosed) {
				return nil
			}
			return fmt.Errorf("receive: %w", err)
		}
		began := time.Since(start)
		now = l.clock.Now()
		if err := l.replica.Step(now, iteration, l.conn); err != nil {
			return err
		}
		// The process may have been paused in this iteration. Its replica would then claim to be in
		// step, until the next iteration tells it the time.
		l.outdated = !l.outdated && time.Since(start)-began > longIteration
		asked = l.outdated || l.answer()
		l.worked(began, time.Since(start))
		if l.busy.Share > fullAbove {
			l.replica.fitness.Busy(now.Now)
		}
	}
	return nil
}

// receive waits for datagrams. It takes none that the replica would drop in a short pause.
func (l *Loop) receive(t Instant, in []transport.Datagram, wait time.Duration) ([]transport.Datagram, error) {
	if l.replica.awaitsRoom(t.Now) {
		time.Sleep(wait)
		return nil, nil
	}
	if l.backlog.bytes > 0 {
		wait = 0
	}
	n, err := l.conn.Recv(in, wait)
	return l.backlog.next(in[:n]), err
}

// answer runs the functions that callers of [Loop.Do] have queued. It does not wait for more. It
// reports whether there were any. They may have given the replica something to do.
func (l *Loop) answer() (some bool) {
	for {
		select {
		case fn := <-l.asked:
			fn(l.replica)
			some = true
		default:
			return some
		}
	}
}

// Transport returns the counters of the connection. Any goroutine may call it.
func (l *Loop) Transport() transport.Stats { return l.conn.Stats() }

// Wake starts an iteration, even if no datagram arrives. Any goroutine may call it.
func (l *Loop) Wake() { l.conn.Wake() }

// Do runs fn in the replica's own goroutine, between two iterations, and waits for it.
func (l *Loop) Do(ctx context.Context, fn func(*Replica)) error {
	ran := make(chan struct{})
	select {
	case l.asked <- func(r *Replica) { fn(r); close(ran) }:
	case <-l.done:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	l.conn.Wake()
	select {
	case <-ran:
		return nil
	case <-l.done:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
}
