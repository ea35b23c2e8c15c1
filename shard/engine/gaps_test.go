package engine_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc/slab"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

func init() { slab.OverwriteFreed() }

// gapStories are named after the mutants that they catch.
var gapStories = map[string]func(*testing.T){
	"checkpoint-ignores-gaps": gapsUnderACheckpoint,
	"gaps-cause-a-pause":      gapsUnderACheckpoint,
	"replay-leaves-gaps":      gapsInAReplay,
	"entry-recycles-nothing":  gapsUnderACheckpoint,
}

// writeLong puts or deletes values of 4 kB, for those of 3,000 keys that are chosen.
func (w *writer) writeLong(write txn.Write, chosen func(int) bool) {
	for first := 0; first < 3000; first += 100 {
		s := txn.Submit{ID: txn.ID{Client: 9, Seq: w.seq}, Session: w.session.Session, LowWater: w.seq}
		for i := first; i < first+100; i++ {
			if chosen(i) {
				write.Key = fmt.Append(nil, "long-", i*7919%3000)
				s.Work.Writes = append(s.Work.Writes, write)
			}
		}
		w.seq++
		see(w.g.ask(wire.KindSubmit, txn.SubmitBody.Append(nil, &s)).Kind == wire.KindTxnReply, "a write is taken")
	}
}

// leaveGaps fills the leader's memory, and deletes three of four values.
func (w *writer) leaveGaps() {
	w.writeLong(txn.Write{Value: make([]byte, 4000)}, func(int) bool { return true })
	w.write(120, 100, 100) // the history forgets them
	w.writeLong(txn.Write{Delete: true}, func(i int) bool { return i%4 != 0 })
	e := w.g.leader().engine
	e.SetJournal(func() bool { return true })
	e.SetMemory(func(taken int64) int64 { return taken }, list("abc"))
	w.g.run(wire.Second)
}

func gapsUnderACheckpoint(t *testing.T) {
	g := newShardWithin(strict{t}, bothKeys, paxos.DefaultLimits())
	w, e := newWriter(g), g.leader().engine
	checkpoint := e.Snapshot()
	_, cursor, _, _ := checkpoint.Piece(nil, 1)
	for next := cursor; next != nil; _, next, _, _ = checkpoint.Piece(next, 1) {
		checkpoint.Passed(next)
	}
	w.leaveGaps()
	state := e.Participant()
	see(e.Gaps() > 8<<20 && state.Kept() == 0, fmt.Sprint("there are only gaps: ", e.Gaps(), state.Kept()))
	hurry, pause := e.Pressure()
	see(hurry && !pause, "the checkpoint hurries")
	held := state.Footprint() + e.Gaps()
	checkpoint.Release()
	for range 100 {
		g.run(iteration)
		see(state.Footprint()+e.Gaps() <= held, "the compaction needs no memory")
	}
	see(e.Gaps() < 1<<20, "the gaps close after it")
}

func gapsInAReplay(t *testing.T) {
	g := newShardWithin(strict{t}, bothKeys, paxos.DefaultLimits())
	saved := engine.NewSaved(participant.Config{Map: topology.NewMap(1)}, feature.Newest)
	g.tap = func(_ *member, d transport.Datagram) {
		transport.Each(d.Data, g.keys, func(f wire.Frame) {
			if f.Kind == wire.KindAccept && f.Op == saved.State().Applied()+1 {
				saved.Apply(f.Op, f.Body)
			}
		})
	}
	newWriter(g).leaveGaps()
	see(saved.State().Hash() == g.leader().engine.Hash(), "the replay has the same state")
	see(saved.Gaps() < 5<<20, fmt.Sprint("it closes its gaps: ", saved.Gaps()))
}
