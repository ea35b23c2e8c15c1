package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// wrongLogRoom measures how long a leader's log becomes for a snapshot that never arrives. That
// follows the size of the state, as far as every member has room. The small member is a follower,
// or the receiver, whose limit no echo has told.
func wrongLogRoom(t *testing.T) string {
	const keys, pinBytes, slack = 2000, 128 << 10, 16 << 10
	limits := paxos.DefaultLimits()
	limits.KeepBytes, limits.PinBytes = pinBytes/8, pinBytes
	for _, c := range []struct {
		small int
		free  int64
	}{{1, 100 << 10}, {1, 1 << 30}, {2, 100 << 10}} {
		free := c.free
		g := newShardWithin(t, bothKeys, limits)
		w, leader, names := newWriter(g), g.leader(), []string{"a", "b", "c"}
		w.write(100, 20, keys)
		g.settled()
		state := leader.engine.Participant().Memory()
		leader.engine.SetMemory(func(int64) int64 { return 1 << 40 }, names)
		if c.small == 1 {
			g.members[1].engine.SetMemory(func(taken int64) int64 { return taken + free }, names)
		}
		g.run(50 * iteration)
		g.members[2] = g.boot(2, g.members[2].disk, replica.UserSpace{})
		if c.small == 2 { // it has room for its limit twice
			g.members[2].engine.SetMemory(func(int64) int64 { return (state + free) / 2 }, names)
		}
		g.tap = func(to *member, _ transport.Datagram) {
			if to == g.members[2] && leader.engine.State().Snapshots.Taken > 0 {
				to.inbox = nil
			}
		}
		g.run(25 * iteration)
		longest, base := 0, leader.engine.State().Applied
		for n := 0; leader.engine.State().Base <= base && n < 300; n++ {
			w.write(5, 20, keys)
			longest = max(longest, leader.engine.State().LogBytes)
		}
		if want := pinBytes + int(min(state, free)); longest > want || longest < want-slack {
			return fmt.Sprintf("with a state of %d bytes and %d free at member %d, the log takes %d, want %d",
				state, free, c.small, longest, want)
		}
	}
	return ""
}

func TestTheLogForASnapshotGrowsWithTheState(t *testing.T) {
	if wrong := wrongLogRoom(t); wrong != "" {
		t.Error(wrong)
	}
}

// A follower of a large state misses several times the usual log, and gets no snapshot.
func TestSlowALargeStateIsNotCopiedAfterAnAbsence(t *testing.T) {
	const keys = 200_000
	limits := paxos.DefaultLimits()
	limits.KeepBytes = 256 << 10
	g := newShardWithin(t, bothKeys, limits)
	w, leader := newWriter(g), g.leader()
	for range keys / 2000 {
		w.write(100, 20, keys)
	}
	g.settled()
	leader.engine.SetMemory(func(int64) int64 { return 1 << 40 }, []string{"a", "b", "c"})
	g.run(50 * iteration)
	taken := leader.engine.State().Snapshots.Taken
	g.tap = func(to *member, _ transport.Datagram) {
		if to == g.members[2] {
			to.inbox = nil
		}
	}
	for range 6 {
		w.write(100, 20, keys)
	}
	kept := leader.engine.State().LogBytes
	g.tap = nil
	g.settled()
	if n := leader.engine.State().Snapshots.Taken - taken; n > 0 || kept < 3*limits.KeepBytes {
		t.Errorf("%d bytes of log were kept, and %d snapshots taken", kept, n)
	}
}
