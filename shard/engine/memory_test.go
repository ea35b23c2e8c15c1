package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
)

const fullKeys = 8000

// fullShard returns a shard whose leader holds its data once, and has no room for more.
func fullShard(t *testing.T) (*shard, *writer, *member) { return fullShardWith(t, 0) }

// fullShardWith adds values of 50 kB, which a copy passes before the keys of the writer.
func fullShardWith(t *testing.T, values int) (*shard, *writer, *member) {
	limits := paxos.DefaultLimits()
	limits.KeepBytes = 64 << 10
	g := newShardWithin(strict{t}, bothKeys, limits)
	w, leader := newWriter(g), g.leader()
	for i := range values {
		g.put(txn.ClientID(100+i), fmt.Sprint("first-", i), string(make([]byte, 50_000)))
	}
	w.write(fullKeys/100, 100, fullKeys)
	g.settled()
	leader.engine.SetJournal(func() bool { return true })
	leader.engine.SetMemory(func(taken int64) int64 { return taken }, list("abc"))
	g.run(iteration)
	return g, w, leader
}

// goesOn reports whether overwrites of 500 keys take effect.
func (w *writer) goesOn() bool {
	state := w.g.leader().engine.Participant()
	before := state.Stats().Records
	w.write(5, 100, fullKeys)
	return state.Stats().Records > before
}

// copying lets a member begin a copy. It gets nothing beyond some bytes, and keeps asking.
func (g *shard) copying(bytes uint64) {
	back := g.boot(2, g.members[2].disk, replica.UserSpace{})
	g.members[2] = back
	g.tap = func(to *member, _ transport.Datagram) {
		if to == back && back.engine.State().Snapshots.BytesIn > bytes {
			to.inbox = nil
		}
	}
	for range 100 {
		if g.run(iteration); back.engine.State().Snapshots.BytesIn > bytes {
			return
		}
	}
	panic("no copy begins")
}

var budgetStories = map[string]func(*testing.T){
	"limit-in-real-bytes": func(t *testing.T) {
		_, _, leader := fullShard(t)
		limit, _ := leader.engine.Core().MemoryLimit()
		state := leader.engine.Participant()
		see(limit == state.Memory() && state.Footprint() < limit*9/10, "a limit travels in the unit of all releases")
	},
	"snapshot-without-budget": func(t *testing.T) {
		g, w, leader := fullShard(t)
		checkpoint := leader.engine.Snapshot() // to a disk that hangs
		for n := 0; w.goesOn(); n++ {
			see(n < 8, "writers wait")
		}
		hurry, pause := leader.engine.Pressure()
		see(hurry && !pause, "the checkpoint hurries, and the leader goes on")
		checkpoint.Release()
		g.run(iteration)
		see(w.goesOn(), "writes go on")
	},
	"pause-for-passed-keys": func(t *testing.T) {
		const keys = 45_000
		g := newShardWithin(strict{t}, bothKeys, paxos.DefaultLimits())
		w, e := newWriter(g), g.leader().engine
		w.write(keys/1000, 1000, keys)
		checkpoint := e.Snapshot()
		w.write(keys/1000, 1000, keys)
		e.SetJournal(func() bool { return true })
		e.SetMemory(func(taken int64) int64 { return taken }, list("abc"))
		g.run(iteration)
		_, pause := e.Pressure()
		see(pause, "the checkpoint keeps too much")
		_, cursor, _, _ := checkpoint.Piece(nil, keys*60)
		checkpoint.Passed(cursor)
		_, pause = e.Pressure()
		see(!pause, "the pause ends without a tick")
	},
	"slow-copy-stops-writes": slowCopyIsGivenUp,
	"slow-copy-unreported":   slowCopyIsGivenUp,
	"slow-copy-never-ends":   slowCopyEnds,
	"stuck-copy-has-credit":  stuckCopyHasNoCredit,
	"copy-frees-nothing":     copyFreesItsPast,
	"passed-part-read":       copyFreesItsPast,
}

// copyFreesItsPast overwrites what a receiver has got. Then the receiver begins again.
func copyFreesItsPast(t *testing.T) {
	g, w, leader := fullShard(t)
	g.copying(500 << 10)
	for range 7 {
		see(w.goesOn(), "no writer waits")
		g.run(20 * iteration)
	}
	g.tap, g.members[2] = nil, g.boot(2, g.members[2].disk, replica.UserSpace{})
	g.run(wire.Second)
	g.settled()
	see(leader.engine.State().Snapshots.Wrong+g.members[2].engine.State().Snapshots.Wrong == 0, "nobody reads a part that is gone")
}

func slowCopyIsGivenUp(t *testing.T) {
	g, w, leader := fullShard(t)
	g.copying(0)
	for n := 0; w.goesOn(); n++ {
		see(n < 12, "writers wait")
	}
	g.run(2200 * wire.Millisecond)
	see(leader.engine.State().Snapshots.Dropped == 1 && w.goesOn(), "the copy is given up")
	see(leader.engine.Presence().Outrun, "the operator is told")
	g.tap = nil
	g.settled()
	see(!leader.engine.Presence().Outrun, "the warning ends with the copy")
}

// slowCopyEnds overwrites the keys that a receiver with 0.7 MB/s gets last.
func slowCopyEnds(t *testing.T) {
	g, w, leader := fullShardWith(t, 60)
	g.copying(0)
	back, began, waited := g.members[2], g.now, false
	g.tap = func(to *member, _ transport.Datagram) {
		if to == back && back.engine.State().Snapshots.BytesIn > 700*uint64(g.now.Sub(began)/wire.Millisecond) {
			to.inbox = nil
		}
	}
	for back.engine.State().Snapshots.Restored == 0 {
		waited = !w.goesOn() || waited
		g.run(20 * iteration)
		see(leader.engine.State().Snapshots.Taken == 1 && g.now.Sub(began) < 10*wire.Second, "the first copy ends")
		state := leader.engine.Participant()
		see(state.Kept() < state.Footprint()/8, "the budget holds")
	}
	see(waited, "writers have waited")
	g.tap = nil
	g.settled()
	see(w.goesOn(), "writes go on")
}

func stuckCopyHasNoCredit(t *testing.T) {
	g, w, _ := fullShardWith(t, 60)
	g.copying(2 << 20)
	for n := 0; w.goesOn(); n++ {
		see(n < 16, "writers wait")
	}
	g.run(3500 * wire.Millisecond)
	see(w.goesOn(), "writes go on")
}
