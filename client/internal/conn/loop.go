package conn

import (
	"time"

	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// parkAfter is the number of calls, one after the other, after which the loop leaves the
// receiving to the callers.
const parkAfter = 4

// run makes iterations until the client is closed.
func (c *Conn) run() {
	defer close(c.stopped)
	defer c.socket.Close()
	defer c.endLookUps()
	env.Await(c.env, c.receiver) // for ever, when the loop has ended
	sleep := time.Duration(0)
	for {
		n, err := c.socket.Recv(c.in, sleep)
		if err != nil { // the socket is closed or broken
			break
		}
		next := c.iterate(c.in[:n])
		if next.over {
			break
		}
		sleep = next.sleep
		if c.park(n > 0) {
			sleep = 0
		}
	}
	c.cancelAll()
}

// wake starts an iteration in the goroutine that receives. If the loop is parked, it receives
// again.
func (c *Conn) wake() {
	c.socket.Wake()
	if c.parked.Load() {
		wait.Wake(c.resume)
	}
}

// nextIteration says when the next iteration is due, if nothing arrives.
type nextIteration struct {
	sleep time.Duration
	early bool // it is due before the parked loop looks
	over  bool // there is none
}

// iterate makes one iteration. Each of its parts runs only if an event or a deadline asks for it.
func (c *Conn) iterate(in []transport.Datagram) nextIteration {
	c.turning.Lock()
	defer c.turning.Unlock()
	now := c.Now()
	for i := range in {
		if c.follower.ports.concerns(&in[i]) {
			c.mu.Lock()
			c.receiveAnswer(now, c.base.Read(&in[i]))
			c.mu.Unlock()
			continue
		}
		transport.EachWith(in[i].Data, c.keys, c.cipher, func(f wire.Frame) { c.receive(now, in[i].Addr, &f) })
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.iterationDue = false
	if c.queue.len() > 0 {
		now = c.awaitCallers(now)
		c.takeQueue(now)
	}
	c.remindOfReaders(now)
	// A deadline that this iteration has set is met by the next one, which then follows at once.
	if len(in) == 0 || now >= c.dueAt || c.coord.HasCalls() {
		c.coord.Tick(now)
	}
	if now >= c.probe.lookAt {
		c.tickProbe(now)
		c.poll(now)
		c.fitPackets()
	}
	// An idle client takes empty Readies, too. They free the memory of the last calls.
	if len(in) == 0 || c.needsFlush() {
		c.flush(now)
	}
	if c.end.Load() != nil || c.closing.Load() && c.shutdown.step(now, c) {
		return nextIteration{over: true}
	}
	c.dueAt = c.nextDeadline()
	sleep := c.sleepTime(now, c.dueAt, len(in) > 0)
	if !c.parked.Load() {
		c.sleepsUntil = now.Add(wire.Duration(sleep))
	}
	return nextIteration{sleep: sleep, early: c.dueEarly()}
}

// awaitCallers lets further calls join the queued ones, and returns the time afterwards. While
// calls wait for admission, most new ones would only queue behind them.
func (c *Conn) awaitCallers(now wire.Time) wire.Time {
	if c.admission.waiting == 0 {
		c.unlocked(func() {
			if c.batcher.wait(c.env, &c.queue) {
				now = c.Now()
			}
		})
	}
	return now
}

// nextDeadline returns the earliest deadline of the calls and their requests.
func (c *Conn) nextDeadline() wire.Time {
	due, ok := c.coord.NextDeadline()
	if !ok {
		due = wire.Time(never)
	}
	if c.admission.waiting > 0 {
		due = min(due, c.admission.reviewAt)
	}
	if len(c.doubts.calls) > 0 {
		due = min(due, c.doubts.NextDeadline())
	}
	return due
}

// sleepTime returns for how long nothing is due.
func (c *Conn) sleepTime(now, due wire.Time, received bool) time.Duration {
	if c.queue.len() > 0 || c.iterationDue {
		return 0
	}
	longest := c.idle
	if received {
		longest = min(longest, times.ActiveSleep)
	}
	if c.closing.Load() {
		longest = min(longest, c.shutdown.wait/16+time.Millisecond)
	}
	return max(0, min(longest, time.Duration(due.Sub(now))))
}

// receive passes a frame to the coordinator if it comes from this cluster. Its sender may have a
// replica ID of later members than the known ones.
func (c *Conn) receive(now wire.Time, source wire.Addr, f *wire.Frame) {
	if f.Cluster != c.cluster || int64(f.Shard) >= int64(len(c.addrs)) || f.Sender >= wire.MaxReplicas {
		return
	}
	if members := c.addrs[f.Shard]; int(f.Sender) < len(members) {
		c.sharing.answered(members[f.Sender], source, f)
	}
	if f.Kind == wire.KindSharing {
		return
	}
	from := coordinator.Target{Shard: f.Shard, Replica: f.Sender}
	if wall := int64(f.Op); wall != 0 { // only a leader tells the time
		c.clock.record(now, wall)
		c.routing.Load().clocks[f.Shard].record(now, wall)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.coord.Saw(now, f.Shard, f.View)
	c.coord.Proved(now, from, f.Kind, f.Chosen)
	c.coord.Step(now, from, f.Kind, f.Body)
}

// needsFlush reports whether flush has anything to do. Many answers change nothing that shows, such
// as the first one of a quorum.
func (c *Conn) needsFlush() bool {
	return c.coord.HasReady() || c.answered.len > 0 || c.admission.waiting > 0 || c.doubts.any()
}

// flush sends the coordinator's requests and completes calls. Waiting calls take their places.
func (c *Conn) flush(now wire.Time) {
	if c.doubts.any() {
		c.complete(now, c.doubts.settle(now))
	}
	completed := c.carryOut(now)
	if c.admission.waiting > 0 {
		now = c.Now()
		// Further ones start in the next iteration. At a shard that is down they can end as fast as
		// they start, and new calls and answers must not wait for all of them.
		if c.admission.startWaiting(now, c.start) {
			c.iterationDue = true
		}
		// Even if no call moves, the coordinator may have requests that make room.
		c.coord.Tick(now)
		completed += c.carryOut(now)
	}
	if c.admission.endIteration() {
		c.iterationDue = true
	}
	if completed > 0 {
		c.unlocked(func() { c.batcher.answered(c.env, completed) })
	}
}

// carryOut does what the coordinator has ready, and returns the number of completed calls.
func (c *Conn) carryOut(now wire.Time) int {
	r := c.coord.Ready()
	c.complete(now, r.Done)
	if r.AskMetadata {
		c.askEverybody(now)
	}
	if len(r.Send) > 0 {
		c.unlocked(func() { c.sendRequests(now, r.Send) })
	}
	// A program may exit when its call returns, so the Commits have left first.
	return c.wakeCallers()
}

// unlocked runs a part of an iteration without mu.
func (c *Conn) unlocked(part func()) {
	c.mu.Unlock()
	defer c.mu.Lock()
	part()
}

func (c *Conn) sendRequests(now wire.Time, requests []coordinator.Outgoing) {
	c.sharing.begin()
	for i := range requests {
		if m := &requests[i]; int(m.To.Replica) < len(c.addrs[m.To.Shard]) {
			c.sharing.count(c.addrs[m.To.Shard][m.To.Replica], m)
		}
	}
	for i := range requests {
		m := &requests[i]
		if int(m.To.Replica) >= len(c.addrs[m.To.Shard]) {
			continue // the shard has shrunk, or is removed
		}
		mark := fitness.ClientMark(c.follower.distances[m.To.Shard].nearerThan(m.To.Replica))
		to, op, shared := c.sharing.route(now, c.addrs[m.To.Shard][m.To.Replica], m)
		f := wire.Frame{
			Header: wire.Header{Kind: m.Kind, Cluster: c.cluster, Shard: m.To.Shard, View: m.View, Op: op, Chosen: m.Proof, Sender: wire.ClientSender, Incarnation: mark},
			Body:   m.Body,
		}
		// The coordinator retransmits what is lost here, as it does for what the network loses.
		if shared {
			_ = c.out.Pack(to, &f, c.keys.Client)
		} else {
			_ = c.out.Put(to, &f, c.keys.Client)
		}
	}
	_ = c.out.Flush(c.socket)
}

// cancelAll completes all calls when the loop ends.
func (c *Conn) cancelAll() {
	c.turning.Lock()
	defer c.turning.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.over = true
	c.probe.endPings()
	c.queue.close()
	now := c.Now()
	c.takeQueue(now)
	for _, k := range c.incompleteCalls() {
		c.cancel(now, k)
	}
	c.complete(now, c.coord.Completions())
	c.wakeCallers()
}

// endWith ends the loop. This iteration may be made by the goroutine of a call.
func (c *Conn) endWith(cause error) {
	c.end.CompareAndSwap(nil, &cause)
	c.wake()
}
