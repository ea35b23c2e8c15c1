package conn

import (
	"cmp"
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/batch"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// This file takes a call from the queue to the coordinator, and back to its caller.

// takeQueue begins the queued calls. It ignores what is queued meanwhile, so that the iteration
// ends.
func (c *Conn) takeQueue(now wire.Time) {
	calls := c.queue.take()
	c.batcher.taken(calls.len)
	for calls.len > 0 {
		c.begin(now, calls.pop())
	}
}

// begin takes a new call.
func (c *Conn) begin(now wire.Time, k *Call) {
	c.token++
	k.token = c.token
	if c.incomplete() > 0 && c.single.Load() != 0 { // a store waits for all earlier ones
		c.single.Store(0)
	}
	k.class = c.classOf(k)
	if rank := k.rank(); rank != 0 {
		c.coord.UseInTurn(now, rank, k.shards)
	}
	switch full := c.admission.add(now, k); {
	case full == nil:
		c.start(now, k)
	case full.waiting.len > maxWaiting:
		c.refuse(now, k)
	}
}

// rank returns the rank of the turn in which a call is made, or 0.
func (k *Call) rank() uint64 {
	if k.kind == Turn {
		return k.Turn.Rank
	}
	return cmp.Or(k.Read.Turn, k.Scan.Turn, k.Commit.Turn, k.Timestamp.Turn)
}

// classOf returns which limits of the coordinator apply to a call.
func (c *Conn) classOf(k *Call) coordinator.Class {
	if k.kind == Timestamp {
		return coordinator.ClassDelete
	}
	return c.coord.ClassOf(&k.Commit.Work, k.Commit.Scanned)
}

// sharable are the operations that can share requests.
type sharable interface {
	Read(now wire.Time, token uint64, r txn.KeyRead)
	Commit(now wire.Time, token uint64, m coordinator.Commit)
}

// coordinator returns the coordinator that lets a call wait for the others of its iteration. If
// there can be none, it returns the one below, which sends the call at once. A commit with a
// counter waits for a turn in any case.
func (k *Call) coordinator(sharing *batch.Coordinator) sharable {
	if k.only && k.Commit.Counter == "" {
		return sharing.Coordinator
	}
	return sharing
}

// start passes an admitted call to the coordinator.
func (c *Conn) start(now wire.Time, k *Call) {
	if k.Layout = cmp.Or(k.Layout, c.coord.Layout()); k.Layout != c.coord.Layout() {
		c.admission.remove(now, k, false)
		c.deliver(k, &coordinator.Completion{Token: k.token, Result: coordinator.ResultMoved})
		return
	}
	c.pending.Add(k.token, k)
	switch k.kind {
	case Read:
		k.coordinator(c.coord).Read(now, k.token, k.Read)
	case Scan:
		c.coord.Scan(now, k.token, k.Scan)
	case Commit:
		k.coordinator(c.coord).Commit(now, k.token, k.Commit)
	case Watch:
		c.coord.Watch(now, k.token, k.Watch)
	case Users:
		k.Users.start(now, k.token, c.coord.Coordinator)
	case Gate:
		k.Gate.Wanted = coordinator.SetGate(now, c.coord.Coordinator, k.token, k.Gate.Shard, k.Gate.Restore, k.Gate.Closed, &k.Gate.After)
	case Timestamp:
		c.coord.Timestamp(now, k.token, k.Timestamp)
	case Turn:
		c.coord.TakeTurn(now, k.token, k.Turn.Request)
	case NextLayout:
		c.coord.AwaitLayout(now, k.token)
	case Outcome:
		c.coord.Outcome(now, k.token, k.Outcome)
	case verdict:
		c.doubts.calls = append(c.doubts.calls, k)
	}
}

func (u *UsersCall) start(now wire.Time, token uint64, coord *coordinator.Coordinator) {
	if u.Set != nil {
		coord.SetUsers(now, token, u.Shard, u.Set)
	} else {
		coord.Users(now, token, u.Shard, u.Page, &u.Reply)
	}
}

// cancel completes a call that waits, or lets the coordinator complete one that runs.
func (c *Conn) cancel(now wire.Time, k *Call) {
	c.probe.cancelled, k.cancelled = true, true
	switch {
	case k.stage == waiting:
		c.refuse(now, k)
	case k.kind == verdict:
		c.complete(now, c.doubts.cancel(k))
	default:
		c.coord.Cancel(now, k.token)
	}
}

// refuse completes a call that waits. The cause names the shard for which it has waited.
func (c *Conn) refuse(now wire.Time, k *Call) {
	done := coordinator.Completion{Token: k.token, Result: coordinator.ResultOverloaded, Shard: k.waitsIn.shard}
	done.Cause = coordinator.Cause{
		Group:  done.Shard,
		Detail: fmt.Sprintf("nothing was sent: %d such requests wait for the shard in this client", k.waitsIn.waiting.len),
	}
	outage, down := c.coord.Down(now, k.class, k.shards...)
	switch _, hasRoom := c.coord.MakeRoom(now, k.class, k.shards); {
	case down:
		done.Result, done.Outage = coordinator.ResultCancelled, true
		if outage.Detail == "" && !k.retried {
			outage.Detail = done.Cause.Detail
		}
		done.Shard, done.Cause = outage.Group, outage
	case c.coord.StuckAt(now, done.Shard) >= times.DownAfter:
		done.Result = coordinator.ResultCancelled
		done.Cause.Silent = true
	case k.purpose == awaitsIteration: // behind others that wait at the leader
		done.Result = coordinator.ResultCancelled
		done.Cause.Reason = txn.ReasonQueued
	case !hasRoom:
		done.Cause = c.coord.NoRoom(now, k.class, k.shards)
	}
	c.admission.stopWaiting(k)
	c.deliver(k, &done)
}

// complete takes the results of calls that were running.
func (c *Conn) complete(now wire.Time, all []coordinator.Completion) {
	for i := range all {
		done := &all[i]
		k := c.pending.Take(done.Token)
		c.admission.remove(now, k, done.Result == coordinator.ResultCommitted || done.Result == coordinator.ResultValues)
		if done.Outage && k.kind != Outcome {
			c.retry(now, k, done)
			continue
		}
		c.deliver(k, done)
		c.pace.answered(now, k.kind)
	}
}

// retry takes a call that has had no effect because of an outage. It waits in the lane of that
// shard, and then gets a new ID.
func (c *Conn) retry(now wire.Time, k *Call, done *coordinator.Completion) {
	if k.cancelled {
		done.Result = coordinator.ResultCancelled
		c.deliver(k, done)
		return
	}
	k.retried, k.only = true, false
	k.findShards(k.Layout) // slots may have moved before it was started
	c.begin(now, k)
	c.iterationDue = true
}

// deliver gives a call its result.
func (c *Conn) deliver(k *Call, done *coordinator.Completion) {
	c.stats.count(k.kind, done.Result)
	k.Done = *done
	k.values = append(k.values[:0], done.Values...)
	k.Done.Values = k.values
	k.stage = answered
	c.answered.push(k)
}

// wakeCallers returns the answered calls to their goroutines, and reports their number.
func (c *Conn) wakeCallers() int {
	n := c.answered.len
	for range n {
		k := c.answered.pop()
		k.stage = returned
		k.completed <- struct{}{}
	}
	return n
}

// incomplete returns the number of calls that wait or are under way.
func (c *Conn) incomplete() int { return c.pending.Len() + c.admission.waiting }

// incompleteCalls returns the calls that wait or are under way.
func (c *Conn) incompleteCalls() []*Call {
	var calls []*Call
	for _, token := range c.pending.Numbers() {
		calls = append(calls, c.pending.Get(token))
	}
	for _, l := range c.admission.crowded {
		for k := l.waiting.first; k != nil; k = k.next {
			calls = append(calls, k)
		}
	}
	return calls
}
