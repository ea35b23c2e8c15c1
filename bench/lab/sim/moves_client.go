package sim

import (
	"cmp"
	"errors"
	"math"
	"slices"

	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// What the SDK does about moves. A commit that ends with [coordinator.ResultMoved] is in the
// history as aborted, so the checkers find it if it ever takes effect.

// groupOf returns the owner of a key by the layout of the client, or 0 if that has none.
func (c *client) groupOf(key []byte) wire.GroupID {
	g, _ := c.coord.Layout().Of(key)
	return g
}

// groupIn returns the group to which a transaction of the history has gone for a key.
func (s *simulation) groupIn(index int, key string) wire.GroupID {
	if l := s.layouts[index]; l != nil {
		g, _ := l.Of([]byte(key))
		return g
	}
	return s.c.groupOf([]byte(key)) // an expiry
}

// owners returns the groups that may have keys at a time, or now with 0. If the layout cannot tell,
// it calls failed, perhaps later.
func (c *client) owners(at txn.Timestamp, failed func(coordinator.Completion)) ([]wire.GroupID, bool) {
	groups, err := c.coord.Layout().OwnersSince(slots.All(), cmp.Or(int64(at), math.MaxInt64))
	if err != nil {
		c.lacksOwners(err, failed)
	}
	return groups, err == nil
}

// lacksOwners ends a call after an error of the layout.
func (c *client) lacksOwners(err error, then func(coordinator.Completion)) {
	if errors.Is(err, slots.ErrRemoved) {
		then(coordinator.Completion{Result: coordinator.ResultRejected, Cause: coordinator.Cause{Reason: txn.ReasonTooOld}})
		return
	}
	c.coord.AwaitLayout(c.now(), c.await(then))
	c.plan()
}

// moment lets all owners choose a time.
func (c *client) moment(then func(coordinator.Completion)) {
	if groups, ok := c.owners(0, then); ok {
		c.coord.Moment(c.now(), c.await(then), groups)
		c.plan()
	}
}

// renewLayout gives a transaction the present layout, and reports whether its reads allow that.
func (a *attempt) renewLayout() bool {
	now := a.c.coord.Layout()
	if now == a.layout {
		return true
	}
	if len(a.scanned) > 0 && !now.Kept(a.layout, slots.All()) ||
		slices.ContainsFunc(a.reads, func(r txn.Read) bool { return !now.KeptKey(a.layout, r.Key, r.Found) }) {
		return false
	}
	a.layout = now
	a.c.s.c.situations[readOutlasted]++
	return true
}

// countMoved counts the calls that have ended because of a move.
func (c *client) countMoved(done *coordinator.Completion) {
	refused := done.Result == coordinator.ResultRejected && done.Cause.Reason == txn.ReasonWrongShard
	switch count := c.s.c.situations; {
	case refused && c.layout.follows:
		c.s.w.fail("client %d follows moves, and gets the error %v", c.id, done.Cause)
	case refused:
		count[callOfOldClient]++
	case done.Result != coordinator.ResultMoved:
	case c.layout.follows:
		count[callMoved]++
	default:
		count[callOfStaleClient]++
	}
}

// followsMove reports whether slots have moved so recently that their source may have the keys.
func (c *client) followsMove() bool {
	since := int64(c.s.memory.newest) - int64(c.s.plan().Retention)
	return !c.s.memory.void && since > 0 && c.coord.Layout().ChangedSince(since)
}

// recallMove runs a snapshot read at the time of the latest Release, or next to it.
func (c *client) recallMove() {
	w, at := c.s.w, txn.Timestamp(0)
	for _, fact := range c.layout.known.Slots {
		at = max(at, txn.Timestamp(fact.Changed))
	}
	if at += txn.Timestamp([]wire.Duration{0, 1, -w.between(0, 50*wire.Millisecond)}[w.rand.Intn(3)]); w.chance(0.5) {
		c.recallAccounts(at)
	} else {
		c.recallMembers(at)
	}
}
