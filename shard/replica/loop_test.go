package replica_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newReplica returns a replica with an engine that does nothing.
func newReplica() *replica.Replica {
	return replica.New(replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)}, DatagramBytes: 1400},
		&listener{}, &replica.MemoryDisk{}, replica.UserSpace{})
}

// alone returns the task of a replica that is the only one of its node.
func alone(r *replica.Replica, conn transport.Conn, clock replica.Clock) *replica.Task {
	return replica.NewLoops(replica.LoopsConfig{Clock: clock}).NewTask(r, conn)
}

// running starts the loop of a replica.
func running(t *testing.T, r *replica.Replica) (l *replica.Task, stop func() error) {
	t.Helper()
	conn, err := transport.NewNetwork().Listen(at(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	l = alone(r, conn, replica.SystemClock{})
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- l.Run(ctx) }()
	return l, func() error { cancel(); return <-ended }
}

func TestDoRunsBetweenIterations(t *testing.T) {
	own := newReplica()
	l, stop := running(t, own)
	var asked int // by the loop's goroutine alone: the race detector sees to it
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 50 {
				if err := l.Do(t.Context(), func(r *replica.Replica) {
					if r != own {
						t.Error("another replica")
					}
					asked++
				}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Wait()
	if err := stop(); err != nil {
		t.Error(err)
	}
	if asked != 400 {
		t.Errorf("%d of 400 questions were answered", asked)
	}
}

// A call of Do while the loop stops returns a result or ErrStopped. It never blocks for ever.
func TestDoMeetsStop(t *testing.T) {
	for range 30 {
		l, stop := running(t, newReplica())
		var answered atomic.Int64
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				for {
					ran := false
					err := l.Do(context.Background(), func(*replica.Replica) { ran = true })
					if errors.Is(err, replica.ErrStopped) {
						return
					}
					if err != nil || !ran {
						t.Errorf("answered %v, %v", ran, err)
						return
					}
					answered.Add(1)
				}
			})
		}
		for answered.Load() < 10 {
			time.Sleep(100 * time.Microsecond)
		}
		if err := stop(); err != nil {
			t.Error(err)
		}
		wg.Wait()
	}
}

func TestDoGivesUpWithItsContext(t *testing.T) {
	l, stop := running(t, newReplica())
	ctx, cancel := context.WithCancel(t.Context())
	begun, release := make(chan struct{}), make(chan struct{})
	go func() {
		<-begun
		cancel()
	}()
	err := l.Do(ctx, func(*replica.Replica) { close(begun); <-release })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("a question under way: %v", err)
	}
	if err := l.Do(ctx, func(*replica.Replica) {}); err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("a question that waits: %v", err)
	}
	close(release)
	if err := stop(); err != nil {
		t.Error(err)
	}
	if err := l.Do(t.Context(), func(*replica.Replica) {}); !errors.Is(err, replica.ErrStopped) {
		t.Errorf("a question to a stopped loop: %v", err)
	}
}

// brokenConn fails like a network card that was removed.
type brokenConn struct{ transport.Conn }

func (c brokenConn) Recv([]transport.Datagram, time.Duration) (int, error) {
	return 0, syscall.ENETDOWN
}

// A loop that fails returns the error and closes its socket. A loop whose socket was closed ends
// without an error.
func TestLoopEnds(t *testing.T) {
	network := transport.NewNetwork()
	for name, c := range map[string]struct {
		wrap func(transport.Conn) transport.Conn
		want error
	}{
		"broken": {func(c transport.Conn) transport.Conn { return brokenConn{c} }, syscall.ENETDOWN},
		"closed": {func(c transport.Conn) transport.Conn { c.Close(); return c }, nil},
	} {
		conn, err := network.Listen(at(0, 0))
		if err != nil {
			t.Fatalf("%s: %v", name, err) // the one before has not given its address back
		}
		l := alone(newReplica(), c.wrap(conn), replica.SystemClock{})
		if err := l.Run(t.Context()); !errors.Is(err, c.want) {
			t.Errorf("%s: %v", name, err)
		}
		if err := conn.Send(nil); !errors.Is(err, net.ErrClosed) {
			t.Errorf("%s: the socket is open, %v", name, err)
		}
	}
}

// fullJournal has room at the third attempt. It is a clock, too, that advances with each reading.
type fullJournal struct {
	replica.NoopJournal
	attempts int
	now      wire.Time
}

func (j *fullJournal) Append(*paxos.JournalRecords) error {
	if j.attempts++; j.attempts < 3 {
		return syscall.ENOSPC
	}
	return nil
}

func (j *fullJournal) Now() replica.Instant {
	j.now = j.now.Add(2 * wire.Millisecond)
	return replica.Instant{Now: j.now}
}

// busyConn has a datagram for a number of calls, and is closed then.
type busyConn struct {
	transport.Conn
	left int
	sent func(datagram []byte)
}

func (c *busyConn) Send(batch []transport.Datagram) error {
	for _, d := range batch {
		c.sent(d.Data)
	}
	return nil
}

// proposer is an engine with one entry, and one reply.
type proposer struct {
	listener
	done bool
	body [1]byte // of the entry; each Ready reuses it
}

func (p *proposer) Ready(replica.Instant) (r replica.Ready) {
	p.body[0]++
	if !p.done {
		p.done, r.Journal = true, &paxos.JournalRecords{}
		r.Send = []paxos.Envelope{{To: 1, Frame: wire.Frame{Header: wire.Header{Kind: wire.KindAccept}}}}
		r.Send[0].Frame.Body = p.body[:]
		r.Replies = []replica.Reply{{To: at(1, 0), Kind: wire.KindTxnReply}}
	}
	return r
}

func (c *busyConn) Recv([]transport.Datagram, time.Duration) (int, error) {
	if c.left--; c.left < 0 {
		return 0, net.ErrClosed
	}
	return 1, nil
}

func TestNothingIsDroppedWhileAJournalIsFullForAMoment(t *testing.T) {
	conn, err := transport.NewNetwork().Listen(at(0, 0))
	if err != nil {
		t.Fatal(err)
	}
	j := &fullJournal{}
	r := replica.New(replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1)}, Durability: replica.Async, Journal: j},
		&proposer{}, &replica.MemoryDisk{}, replica.UserSpace{})
	sent := 0
	count := func(datagram []byte) {
		if wire.KindOf(datagram) == wire.KindAccept && datagram[wire.HeaderSize] != 1 {
			t.Error("the entry has changed while it was withheld")
		}
		if sent++; j.attempts < 3 {
			t.Errorf("%v leaves before the journal has the entry", wire.KindOf(datagram))
		}
	}
	if err := alone(r, &busyConn{conn, 10, count}, j).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if c := r.Counters(); c.JournalFailures != 2 || c.Dropped != 0 || sent != 2 {
		t.Errorf("%d sent, %+v", sent, c)
	}
}

// tickCounter is a proposer that counts its ticks.
type tickCounter struct {
	proposer
	ticks int
}

func (e *tickCounter) Tick(replica.Instant) { e.ticks++ }

// A follower would suspect a leader whose heartbeats it has left in the transport.
func TestAfterAFullJournalMessagesComeBeforeTheTime(t *testing.T) {
	e, conn := &tickCounter{}, &busyConn{sent: func([]byte) {}}
	r := replica.New(replica.Config{Cluster: 7, Peers: []wire.Addr{at(0, 0), at(0, 1)}, Durability: replica.Async, Journal: &fullJournal{}},
		e, &replica.MemoryDisk{}, replica.UserSpace{})
	var now replica.Instant
	for iteration, want := range []int{1, 1, 1, 2} { // the journal has room in the third iteration
		now.Now = now.Now.Add(100 * wire.Millisecond)
		if err := r.Step(now, nil, conn); err != nil || e.ticks != want {
			t.Fatalf("turn %d: %d ticks, want %d: %v", iteration, e.ticks, want, err)
		}
	}
}
