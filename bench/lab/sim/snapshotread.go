package sim

import (
	"fmt"
	"strings"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// Snapshot reads are not part of the history, because they are serializable and not strictly
// serializable. Their properties are checked at once: the sum of all accounts is correct, a past
// state never changes and is the same for scans and reads, and it contains a transaction's writes
// from its commit time on.

// Situations of snapshot reads.
const (
	pastRead     = "snapshot read"
	pastReread   = "snapshot read, repeated"
	pastScan     = "snapshot scan"
	pastOwn      = "snapshot read at a commit time"
	pastMoment   = "snapshot read at a time that the shards chose"
	pastTooOld   = "snapshot read of a deleted version"
	pastAbandons = "snapshot read, cancelled"
)

// proof is a committed transaction and its commit time.
type proof struct {
	time   txn.Timestamp
	writes []txn.Write
}

// memory has the results of all snapshot reads.
type memory struct {
	newest txn.Timestamp // the latest known commit
	times  []txn.Timestamp
	seen   map[txn.Timestamp]string
	// void says that a group has lost its state, and with it parts of transactions.
	void bool
}

// committed records a commit.
func (c *client) committed(a *attempt, time txn.Timestamp) {
	if len(a.write) == 0 {
		return
	}
	c.s.memory.newest = max(c.s.memory.newest, time)
	c.proof = proof{time, a.write}
}

// recall runs a snapshot read.
func (c *client) recall() {
	m, r := &c.s.memory, c.s.w.rand
	switch n := r.Intn(5); {
	case m.newest == 0 || m.void:
		c.increment()
	case n == 0 && c.proof.time != 0:
		c.recallOwn()
	case n == 1:
		c.recallMembers(m.newest - txn.Timestamp(c.s.w.between(0, 20*wire.Millisecond)))
	case n == 2 && len(m.times) > 0:
		c.recallAccounts(m.times[r.Intn(len(m.times))])
	case n == 3:
		c.recallNow()
	default:
		back := []wire.Duration{0, 20 * wire.Millisecond, wire.Second}[r.Intn(3)]
		c.recallAccounts(m.newest - txn.Timestamp(c.s.w.between(0, back)))
	}
}

// recallAccounts reads all accounts at a past time.
func (c *client) recallAccounts(at txn.Timestamp) {
	keys := bytesOf(keysOf(c.s.plan().Accounts, account))
	c.readPast(at, keys, func(values []txn.Value) {
		m, sum, all := &c.s.memory, int64(0), strings.Builder{}
		for _, v := range values {
			sum += balance(check.Value{Present: v.Found, Data: string(v.Value)})
			fmt.Fprintf(&all, "%v %s;", v.Found, v.Value)
		}
		if sum != int64(c.s.plan().Accounts)*opening {
			c.s.w.fail("client %d: the sum of all accounts is %d at %d: %s", c.id, sum, at, &all)
		}
		before, again := m.seen[at]
		switch {
		case !again:
			m.times, m.seen[at] = append(m.times, at), all.String()
			c.s.c.situations[pastRead]++
		case before != all.String():
			c.s.w.fail("client %d: a snapshot read at %d returned %s, and %s before", c.id, at, &all, before)
		default:
			c.s.c.situations[pastReread]++
		}
	})
}

// recallNow reads all accounts at a time that the shards choose. It is later than every commit that
// was reported to a client.
func (c *client) recallNow() {
	c.busy = true
	before := c.s.memory.newest
	c.moment(func(done coordinator.Completion) {
		switch {
		case done.Result != coordinator.ResultCommitted:
			c.missed(&done)
			c.done()
		case c.s.memory.void:
			c.done()
		case done.Time <= before:
			c.s.w.fail("client %d: a snapshot at %d is older than a commit at %d", c.id, done.Time, before)
		default:
			c.s.c.situations[pastMoment]++
			c.recallAccounts(done.Time)
		}
	})
}

// recallOwn reads the client's latest writes at the time of their commit.
func (c *client) recallOwn() {
	p := c.proof
	keys := make([][]byte, len(p.writes))
	for i := range keys {
		keys[i] = p.writes[i].Key
	}
	c.readPast(p.time, keys, func(values []txn.Value) {
		for i, v := range values {
			if w := &p.writes[i]; v.Found == w.Delete || string(v.Value) != string(w.Value) {
				c.s.w.fail("client %d: committed %q = %q at %d, and reads %v %q there", c.id, w.Key, w.Value, p.time, v.Found, v.Value)
			}
		}
		c.s.c.situations[pastOwn]++
	})
}

// readPast reads keys at a past time and then calls then, unless the read fails.
func (c *client) readPast(at txn.Timestamp, keys [][]byte, then func([]txn.Value)) {
	c.busy = true
	token := c.awaitChecked(call{kind: callRead, needs: c.reading(keys)}, func(done coordinator.Completion) {
		if done.Result != coordinator.ResultValues {
			c.missed(&done)
		} else if !c.s.memory.void {
			if c.coord.Layout().ChangedSince(int64(at)) {
				c.s.c.situations[pastAcrossMove]++
			}
			then(done.Values)
		}
		c.done()
	})
	c.coord.ReadAt(c.now(), token, keys, at, false)
	c.plan()
}

// missed counts a snapshot read without a reply.
func (c *client) missed(done *coordinator.Completion) {
	if done.Cause.Reason == txn.ReasonTooOld {
		c.s.c.situations[pastTooOld]++
	} else {
		c.s.c.situations[pastAbandons]++
	}
}

// recallMembers scans the set at a past time, checks its size, and compares the scan with a read.
func (c *client) recallMembers(at txn.Timestamp) {
	c.busy = true
	found := map[string]string{}
	c.scanAll(c.membersAt(at), found, func(wire.GroupID, txn.Range) {}, func(done coordinator.Completion) {
		if done.Result != coordinator.ResultValues {
			c.missed(&done)
			c.done()
			return
		}
		if len(found) > maxMembers {
			c.s.w.fail("client %d: %d members at %d", c.id, len(found), at)
		}
		keys := bytesOf(keysOf(candidates, member))
		c.readPast(at, keys, func(values []txn.Value) {
			for i, v := range values {
				if data, in := found[member(i)]; in != v.Found || data != string(v.Value) {
					c.s.w.fail("client %d: at %d a scan returned %q %v, and a read %q %v", c.id, at, data, in, v.Value, v.Found)
				}
			}
			c.s.c.situations[pastScan]++
		})
	})
}
