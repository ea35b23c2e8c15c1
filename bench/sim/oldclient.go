package sim

import (
	"cmp"
	"fmt"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
)

// clientOutdated is a situation of runs with changes.
const clientOutdated = "request of a client that never asks again, after a change"

// oldClient reads and writes registers with a bare coordinator. It shares no requests and retries
// nothing. In most runs it keeps its layout. It is also the reader of each [deposal].
type oldClient struct {
	*driver
	written int
}

func (s *simulation) startOldClient() {
	s.old = &oldClient{driver: s.newDriver(oldClientHost, s.w.chance(0.2))}
	s.old.user = s.plan().Clients // that of the stranger, whose permissions never change
	s.old.rest()
}

func (c *oldClient) rest() {
	c.s.w.after(c.s.drawPause()+c.s.w.between(0, 40*wire.Millisecond), c.next)
}

func (c *oldClient) next() {
	if c.s.stopping || c.s.nemesis.deposal.directs(c) {
		return
	}
	one, other := c.s.c.anyRegister(), c.s.c.anyRegister()
	if c.s.w.chance(0.5) {
		c.view(one, true, c.rest)
		return
	}
	c.read(one, false, c.rest, func(_ *coordinator.Completion, work txn.Work) {
		c.written++
		value := fmt.Sprintf("c%d-%d", c.id, c.written)
		c.record.Op(check.Write(other, value))
		work.Writes = []txn.Write{{Key: []byte(other), Value: []byte(value)}}
		c.commit(work, c.rest)
	})
}

func (c *cluster) anyRegister() string {
	return c.plan.keys().Key(programs.Register, c.w.rand.Intn(c.plan.Registers))
}

// view reads a key, and validates it unless the coordinator says that there is no need.
func (c *oldClient) view(key string, linearizable bool, then func()) {
	c.read(key, linearizable, then, func(done *coordinator.Completion, work txn.Work) {
		if done.Consistent || done.Window.Span().Holds() {
			c.record.end(check.Committed)
			then()
		} else {
			c.commit(work, then)
		}
	})
}

// read begins a transaction with a read. If that fails, so does the transaction.
func (d *driver) read(key string, linearizable bool, failed func(), then func(*coordinator.Completion, txn.Work)) {
	r := d.s.newRecord(d.id, d.coord.Layout())
	d.record = r
	d.coord.Read(d.now(), d.await(func(done coordinator.Completion) {
		d.countMoved(&done)
		if done.Result != coordinator.ResultValues || len(r.layouts) > 1 {
			r.end(check.Aborted)
			failed()
			return
		}
		v, seen := done.Values[0], check.Absent
		if v.Found {
			seen = programs.ValueOf(v.Value)
		}
		r.Used(programs.Use{Kind: programs.UseRead, Keys: []string{key}})
		r.Op(check.Read(key, seen))
		then(&done, txn.Work{Reads: []txn.Read{{Key: []byte(key), Found: v.Found, At: v.At}}})
	}), txn.KeyRead{Keys: [][]byte{[]byte(key)}, ReadOptions: txn.ReadOptions{Linearizable: linearizable}})
}

// commit commits the transaction of the latest record.
func (d *driver) commit(work txn.Work, then func()) {
	r := d.record
	work.Writes = append(work.Writes, r.seal()...)
	unanswered := txn.ID{Client: d.name}
	d.coord.Commit(d.now(), d.await(func(done coordinator.Completion) {
		d.countMoved(&done)
		r.ids = []txn.ID{cmp.Or(done.ID, unanswered)}
		switch done.Result {
		case coordinator.ResultCommitted:
			r.end(check.Committed)
		case coordinator.ResultUnknown:
			r.end(check.Unknown)
		case coordinator.ResultMismatch:
			d.s.w.fail("client %d: an ID was used twice: %v", d.id, done.Cause)
		default:
			r.end(check.Aborted)
		}
		then()
	}), coordinator.Commit{Work: work})
}

// countMoved counts the calls that have ended because of a move.
func (d *driver) countMoved(done *coordinator.Completion) {
	switch refused := done.Result == coordinator.ResultRejected && done.Cause.Reason == txn.ReasonWrongShard; {
	case refused && d.follows:
		d.s.w.fail("client %d follows moves, and gets the error %v", d.id, done.Cause)
	case refused:
		d.s.c.situations[callOfOldClient]++
		d.misled = true
	case done.Result == coordinator.ResultMoved && !d.follows:
		d.s.c.situations[callOfStaleClient]++
		d.misled = true
	}
}
