package paxos

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// copying returns a follower that copies entries from replica 0, with its own clock.
func copying(t *testing.T) (c *Core, asked func(ms int) []int) {
	g := quietGroup(t, 3, DefaultLimits())
	c = g.hosts[1].core
	c.startTransfer(Extend, 0, c.promised, c.log.last()+100)
	c.Ready()
	passed := 0
	return c, func(ms int) (at []int) {
		for range ms {
			passed++
			c.now = c.now.Add(wire.Millisecond)
			c.resendFetch()
			for _, e := range c.Ready().Send {
				if e.Frame.Kind == wire.KindFetch {
					at = append(at, passed)
				}
			}
		}
		return at
	}
}

// brings delivers entries after an op, which do not end their burst.
func brings(c *Core, op Op) {
	e := Entries{Purpose: Extend, Bodies: [][]byte{make([]byte, 10)}, Left: 1}
	handlers[wire.KindEntries](c, &Message{Frame: frame(wire.KindEntries, c.promised, op, c.log.chosen, entriesBody.Append(nil, &e))})
}

// Requests for missing entries are retransmitted with growing delays of at most 80 ms.
func TestCopiesAreAskedForEverLater(t *testing.T) {
	_, asked := copying(t)
	if got := asked(400); !slices.Equal(got, []int{10, 30, 70, 150, 230, 310, 390}) {
		t.Errorf("asked at %v ms", got)
	}
}

// After progress the delay is short again.
func TestProgressRestoresThePatience(t *testing.T) {
	c, asked := copying(t)
	asked(150)
	brings(c, c.xfer.have())
	if got := asked(40); !slices.Equal(got, []int{160, 180}) {
		t.Errorf("asked at %v ms", got)
	}
}

// Duplicates show that the request was retransmitted too early, and increase the delay.
func TestDuplicatesMakeACopyPatient(t *testing.T) {
	c, asked := copying(t)
	first := c.xfer.have()
	brings(c, first)
	for range 10 {
		brings(c, first)
	}
	if c.xfer.timer.delay != 80*wire.Millisecond {
		t.Errorf("waits for %d ms", c.xfer.timer.delay/wire.Millisecond)
	}
	if got := asked(200); !slices.Equal(got, []int{10, 90, 170}) {
		t.Errorf("asked at %v ms", got)
	}
	if c.ignored[IgnoredGap] == 0 || c.xfer.have() != first+1 {
		t.Error("a duplicate was not ignored")
	}
}

// After a burst that was only slow, the request is retransmitted, but the rest of the snapshot is
// sent once.
func TestAnOvertakenBurstIsNotContinued(t *testing.T) {
	if wrong := overtaken(t); wrong != "" {
		t.Error(wrong)
	}
}

// overtaken receives a snapshot in bursts of four parts, of which one is slow. It returns what went
// wrong.
func overtaken(t *testing.T) string {
	c, asked := copying(t)
	const size = 10
	burst := func(from uint64) (pieces []SnapshotChunk) {
		for i := range 4 {
			pieces = append(pieces, SnapshotChunk{Purpose: Extend, From: from, Offset: from + uint64(i*size), Data: make([]byte, size), Left: 3 - i})
		}
		return pieces
	}
	fetches := func(pieces []SnapshotChunk) (from []uint64) {
		for i := range pieces {
			handlers[wire.KindSnapshot](c, &Message{Frame: frame(wire.KindSnapshot, c.promised, c.log.last()+100, c.log.chosen, snapshotBody.Append(nil, &pieces[i]))})
		}
		for _, e := range c.Ready().Send {
			var f Fetch
			if e.Frame.Kind == wire.KindFetch && fetchBody.Decode(e.Frame.Body, &f) == nil {
				from = append(from, f.Offset)
			}
		}
		return from
	}
	first := burst(0)
	fetches(first[:2])
	if n := len(asked(11)); n != 1 {
		return fmt.Sprintf("asked %d times for what is slow", n)
	}
	if got := fetches(first[2:]); len(got) != 0 {
		return fmt.Sprintf("the burst that was asked for first goes on from %d", got)
	}
	if got := fetches(burst(2 * size)); len(got) != 1 || got[0] != 6*size {
		return fmt.Sprintf("the burst that was asked for last goes on from %d", got)
	}
	return ""
}

// If a transfer completes while the replica waits for the fence of a view change, it asks for no
// second fence, and the replica leaves the view.
func TestACopyCompletedWhileLeavingTheView(t *testing.T) {
	if wrong := completedWhileLeaving(t); wrong != "" {
		t.Error(wrong)
	}
}

// completedWhileLeaving delivers a view change and a complete snapshot in the same iteration. It
// returns what went wrong.
func completedWhileLeaving(t *testing.T) string {
	c, _ := copying(t)
	view, op := c.promised, c.log.last()+100
	c.xfer.snapshot = snapshotCopy{op: op, done: true}
	c.leaveView(view + 1)
	if !c.Ready().Fence {
		return "no fence for the view change"
	}
	c.Staged(c.now, op, true)
	if c.target != view+1 {
		return "the copy calls the replica back into the view that it leaves"
	}
	c.Drained(c.now, 0)
	switch {
	case c.Ready().Fence:
		return "a second fence"
	case c.status != Changing || c.promised != view+1:
		return "the view has not changed"
	}
	return ""
}

// A burst of large datagrams is short, and a retransmitted request gets only the rest of its burst.
func TestBurstsOfASnapshotAreBounded(t *testing.T) {
	c, _ := copying(t)
	c.cfg.Limits.BatchBytes = 60_000
	for skip := 0; skip < 4*c.cfg.Limits.chunkBytes(); skip += c.cfg.Limits.chunkBytes() {
		c.requestSnapshot(0, Install, &Fetch{At: 1, Skip: skip})
		if r := c.Ready().Snapshots[0]; r.Bytes <= 0 || r.Skip+r.Bytes > burstBytes {
			t.Errorf("%d bytes after %d", r.Bytes, r.Skip)
		}
	}
}

// A source that has restarted may have another snapshot of the same op. The receiver does not
// append its parts to the earlier ones, and takes it from the beginning.
func TestASnapshotHasOneIncarnationOfItsSource(t *testing.T) {
	if wrong := sourceRestartsInSnapshot(t); wrong != "" {
		t.Error(wrong)
	}
}

func sourceRestartsInSnapshot(t *testing.T) string {
	c, _ := copying(t)
	send := func(from Incarnation, offset uint64) Ready {
		chunk := SnapshotChunk{Purpose: Extend, Offset: offset, Data: []byte{1}, Next: []byte{1}}
		m := Message{Frame: frame(wire.KindSnapshot, c.promised, 100, 0, snapshotBody.Append(nil, &chunk))}
		m.Incarnation = from
		handlers[wire.KindSnapshot](c, &m)
		return c.Ready()
	}
	send(1, 0)
	if r := send(2, 1); len(r.Stage) > 0 || !r.Unstage {
		return "the snapshot has parts of two incarnations"
	}
	if len(send(2, 0).Stage) != 1 || len(send(2, 1).Stage) != 1 {
		return "the snapshot does not begin again"
	}
	return ""
}

// The parts of a snapshot in one Ready stay intact while further ones arrive.
func TestStagedPartsStayUntilTheNextReady(t *testing.T) {
	if wrong := stagedStays(t); wrong != "" {
		t.Error(wrong)
	}
}

func stagedStays(t *testing.T) string {
	c, _ := copying(t)
	var last []Staging
	for i := range byte(6) {
		chunk := SnapshotChunk{Purpose: Extend, Offset: uint64(i), Data: []byte{i}, Next: []byte{i}}
		body := snapshotBody.Append(nil, &chunk)
		handlers[wire.KindSnapshot](c, &Message{Frame: frame(wire.KindSnapshot, c.promised, 100, 0, body)})
		clear(body) // the caller owns it
		if c.xfer.snapshot.cursor[0] != i || i > 0 && last[0].Data[0] != i-1 {
			return fmt.Sprintf("after part %d: cursor %v, staged before %v", i, c.xfer.snapshot.cursor, last)
		}
		last = c.Ready().Stage
	}
	return ""
}
