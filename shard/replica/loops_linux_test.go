package replica

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// puppet is an engine that ticks often, and counts its requests. With work, each step takes time.
type puppet struct {
	script
	work     atomic.Bool
	requests atomic.Int64
}

func (e *puppet) Step(Instant, wire.Addr, string, wire.Frame) { e.requests.Add(1) }

func (e *puppet) Ready(t Instant) Ready {
	if e.work.Load() {
		time.Sleep(time.Millisecond)
	}
	r := e.script.Ready(t)
	r.Unfinished = e.work.Load()
	return r
}

// gate is a disk that does not return before it opens.
type gate struct {
	MemoryDisk
	reached, open chan struct{}
}

func (g *gate) Save(paxos.Promise) error {
	close(g.reached)
	<-g.open
	return nil
}

// hostOfFour is a node with four replicas on real ports.
type hostOfFour struct {
	loops    *Loops
	tasks    [4]*Task
	engines  [4]*puppet
	gate     gate
	idleCore atomic.Bool
	// patience is how long await waits. Only a mutant gets less than for ever.
	patience time.Duration
}

// withFour runs a story on a node whose replicas have come together in one loop.
func withFour(patience time.Duration, story func(*hostOfFour)) {
	h := &hostOfFour{gate: gate{reached: make(chan struct{}), open: make(chan struct{})}, patience: time.Hour}
	h.loops = NewLoops(LoopsConfig{Clock: SystemClock{}, HasIdleCore: h.idleCore.Load})
	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stop()
	defer close(h.gate.open)
	for g := range h.tasks {
		conn, err := transport.Listen(netip.MustParseAddrPort("127.0.0.1:0"), transport.Options{})
		if err != nil {
			panic(err)
		}
		h.engines[g] = &puppet{}
		h.tasks[g] = h.loops.NewTask(New(Config{Shard: wire.ShardID(g), Peers: []wire.Addr{conn.Local()}}, h.engines[g], &h.gate, UserSpace{}), conn)
		wg.Go(func() { _ = h.tasks[g].Run(ctx) })
	}
	h.await("the replicas share a loop", h.together)
	h.patience = patience
	story(h)
}

func (h *hostOfFour) await(what string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Since(began) > h.patience {
			panic("not in time: " + what)
		}
	}
}

// in runs a function in a step of a replica.
func (h *hostOfFour) in(g int, fn func()) {
	ctx, cancel := context.WithTimeout(context.Background(), h.patience)
	defer cancel()
	if h.tasks[g].Do(ctx, func(*Replica) { fn() }) != nil {
		panic("a replica stands still")
	}
}

// together reports whether the replicas are in one loop.
func (h *hostOfFour) together() bool {
	loops := map[*loop]bool{}
	for g, t := range h.tasks {
		h.in(g, func() { loops[t.loop] = true })
	}
	return len(loops) == 1
}

// othersServe checks that the shards 2 and 3 get requests through the port of shard 1.
func (h *hostOfFour) othersServe() {
	client, err := transport.ListenUDP(netip.MustParseAddrPort("127.0.0.1:0"), transport.Options{})
	if err != nil {
		panic(err)
	}
	defer client.Close()
	var data []byte
	proofs := wire.NewAddressProofs(wire.Key{})
	for _, g := range []wire.ShardID{2, 77, 3} {
		data, _ = (&wire.Frame{Header: wire.Header{Kind: wire.KindRead, Shard: g, Chosen: proofs.For(client.Local(), time.Now().UnixNano())}}).Append(data)
	}
	two, three := h.engines[2].requests.Load(), h.engines[3].requests.Load()
	_ = client.Send([]transport.Datagram{{Addr: h.tasks[1].conn.Local(), Data: data}})
	h.await("requests arrive", func() bool { return h.engines[2].requests.Load() > two && h.engines[3].requests.Load() > three })
}

// leftBehind reports whether a replica's loop has gone on without it. It is called in its step.
func leftBehind(t *Task) bool {
	t.loop.mu.Lock()
	defer t.loop.mu.Unlock()
	return t.loop.stall.task != t
}

// checkedDisk is a disk that notes whether its replica was alone when it saved.
type checkedDisk struct {
	MemoryDisk
	task  *Task
	alone chan bool
}

func (d *checkedDisk) Save(paxos.Promise) error {
	d.alone <- leftBehind(d.task) || !d.task.loops.isCommon(d.task.loop)
	return nil
}

func (h *hostOfFour) setWork(on bool) {
	for _, e := range h.engines {
		e.work.Store(on)
	}
}

// loopStories have the names of the mutants that they find.
var loopStories = map[string]func(*hostOfFour){
	"long-step-stops-all": func(h *hostOfFour) {
		entered := make(chan struct{})
		go func() {
			_ = h.tasks[0].Do(context.Background(), func(*Replica) { close(entered); <-h.gate.open })
		}()
		<-entered
		h.othersServe()
	},
	"promise-saved-in-loop": func(h *hostOfFour) {
		disk := &checkedDisk{task: h.tasks[0], alone: make(chan bool, 1)}
		h.in(0, func() { h.tasks[0].replica.disk, h.engines[0].next.Persist = disk, &paxos.Promise{} })
		if !<-disk.alone {
			panic("the others wait for the disk, so a node saves its promises one after the other")
		}
		h.await("the replica returns", h.together)
		h.in(0, func() { h.tasks[0].replica.disk, h.engines[0].next.Persist = &h.gate, &paxos.Promise{} })
		<-h.gate.reached
		h.othersServe()
	},
	"full-loop-stays": func(h *hostOfFour) {
		h.idleCore.Store(true)
		h.setWork(true)
		h.await("each busy replica has a loop", func() bool { return h.loops.Count() == len(h.tasks) })
		h.othersServe()
	},
	"idle-loops-stay": func(h *hostOfFour) {
		h.idleCore.Store(true)
		h.setWork(true)
		patience := h.patience
		h.patience = time.Hour
		h.await("the loop splits", func() bool { return h.loops.Count() > 1 })
		h.patience = patience
		h.setWork(false)
		h.await("the loops merge", func() bool { return h.loops.Count() == 1 && h.together() })
		h.othersServe()
	},
}

func TestLoopStories(t *testing.T) {
	for name, story := range loopStories {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if wrong := mutant.Complaint(func() { withFour(time.Hour, story) }); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

func TestAFullLoopStaysWithoutAnIdleCore(t *testing.T) {
	all := NewLoops(LoopsConfig{Clock: SystemClock{}, HasIdleCore: func() bool { return false }})
	l := all.newLoop()
	l.tasks, l.busy.share, all.common = []*Task{{}, {}}, 1, []commonLoop{{loop: l}}
	all.regroup(l, false)
	if all.Count() != 1 {
		t.Error("the loop has split")
	}
}

func TestAHotShardKeepsItsLoopAlone(t *testing.T) {
	var tasks []*Task
	for _, share := range []float64{0.1, 0.7, 0.1, 0} {
		tasks = append(tasks, &Task{busy: taskMeter{Busy: Busy{Share: share}}})
	}
	if half := lighterHalf(tasks); len(half) != 3 || half[0] != tasks[0] || half[1] != tasks[2] {
		t.Errorf("%d tasks leave", len(half))
	}
}
