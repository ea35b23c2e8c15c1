package engine_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand"
	"testing"
	"testing/iotest"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// The tests pretend that there is a newer version of the program, which knows one more level.
const newer = feature.Newest + 1

// restart starts a member again with a version of the program that knows a level.
func (g *shard) restart(r wire.ReplicaID, known wire.Level) {
	g.levels[r] = paxos.Levels{Known: known, Allowed: known}
	g.members[r] = g.boot(r, g.members[r].disk, replica.UserSpace{})
}

// atLevel fails unless all members have applied the same log, and are at a level.
func (g *shard) atLevel(want wire.Level, when string) {
	g.tb.Helper()
	g.run(300 * wire.Millisecond)
	g.settled()
	for r, m := range g.members {
		if got := m.engine.State().Level; got != want {
			g.tb.Fatalf("%s: member %d is at level %d, want %d", when, r, got, want)
		}
	}
}

// staysOut fails unless a member reports that it does not know the level of its shard, and takes no
// part in it.
func (g *shard) staysOut(r wire.ReplicaID) {
	g.tb.Helper()
	m := g.members[r]
	for range 500 {
		g.run(iteration)
		if m.engine.State().UnknownLevel != 0 {
			break
		}
	}
	incarnation := m.engine.State().Incarnation
	for range 500 {
		g.run(iteration)
		if s := m.engine.State(); s.Status != paxos.Recovering || s.UnknownLevel != newer || s.Level > feature.Newest || s.Incarnation != incarnation {
			g.tb.Fatalf("member %d: %v at level %d, unknown %d, incarnation %d after %d", r, s.Status, s.Level, s.UnknownLevel, s.Incarnation, incarnation)
		}
	}
}

// session opens a session and returns the level that the client gets.
func (g *shard) session(client txn.ClientID) wire.Level {
	g.tb.Helper()
	var s txn.SessionReply
	answer := g.ask(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: client, First: 1}))
	if err := txn.SessionReplyBody.Decode(answer.Body, &s); err != nil {
		g.tb.Fatal(err)
	}
	return s.Level
}

// A shard takes a new level when its last member knows it and allows it. Until then members can go
// back to the old version. Afterwards the old version stays out, and the shard serves without it.
func TestALevelRisesWhenAllMembersKnowIt(t *testing.T) {
	g := newShard(t, bothKeys)
	g.put(1, "a", "1")
	g.atLevel(feature.Newest, "all are old")
	g.restart(0, newer)
	g.atLevel(feature.Newest, "one is new")
	g.restart(1, newer)
	g.atLevel(feature.Newest, "two are new")
	g.restart(0, feature.Newest)
	g.atLevel(feature.Newest, "one has gone back")
	g.restart(0, newer)
	g.atLevel(feature.Newest, "two are new again")
	g.restart(2, newer)
	g.levels[2].Allowed = feature.Newest
	g.members[2] = g.boot(2, g.members[2].disk, replica.UserSpace{})
	g.atLevel(feature.Newest, "one does not allow it")
	if l := g.session(2); l != feature.Newest {
		t.Errorf("a client gets level %d", l)
	}
	g.restart(2, newer)
	g.atLevel(newer, "all are new")
	if l := g.session(3); l != newer {
		t.Errorf("a client gets level %d after the upgrade", l)
	}

	g.restart(1, feature.Newest)
	g.staysOut(1)
	g.put(4, "b", "2")
	g.restart(1, newer)
	g.atLevel(newer, "the member is new again")
}

// No level is written while a member is away, because it may come back with the old version.
func TestNoLevelRisesWhileAMemberIsAway(t *testing.T) {
	g := newShard(t, bothKeys)
	for r := range wire.ReplicaID(members) {
		g.levels[r] = paxos.Levels{Known: newer, Allowed: feature.Newest}
		g.members[r] = g.boot(r, &replica.MemoryDisk{}, replica.UserSpace{})
	}
	g.atLevel(feature.Newest, "nobody allows the new level")
	for r := range wire.ReplicaID(members) {
		g.restart(r, newer)
		if r < 2 {
			g.settled()
		}
	}
	leader := g.leader()
	for end := g.now.Add(wire.Second); g.now < end; g.now = g.now.Add(iteration) {
		for _, m := range g.members {
			if in := m.inbox; m != g.members[2] {
				m.inbox = nil
				g.step(m, in...)
			}
		}
		if l := leader.engine.State().Level; l != feature.Newest {
			t.Fatalf("level %d without member 2", l)
		}
	}
	g.members[2].inbox = nil
	g.atLevel(newer, "all are back")
}

// raise lets the leader write the new level although old members take part. That can happen if a
// member goes back to the old version just when the entry is written.
func (g *shard) raise() {
	g.tb.Helper()
	l := g.leader()
	if err := l.engine.Core().Propose(g.now, participant.Encode(wire.KindLevel, twopc.LevelBody.Append(nil, &twopc.Level{To: newer}))); err != nil {
		g.tb.Fatal(err)
	}
}

// A member that meets an unknown level in its log, or in the snapshot that it needs because it lags
// behind, gives up its state and stays out.
func TestAMemberLeavesAtAnUnknownLevel(t *testing.T) {
	for _, lags := range []bool{false, true} {
		g := newShard(t, bothKeys)
		g.restart(0, newer)
		g.settled()
		g.restart(1, newer)
		g.settled()
		w := newWriter(g)
		old := g.members[2]
		if g.leader() == old {
			t.Fatal("the old member leads")
		}
		if lags {
			g.members[2] = &member{g: g, addr: wire.Addr{}, replica: old.replica, engine: old.engine} // it hears nothing
			base := g.leader().engine.State().Base
			for g.leader().engine.State().Base <= base+wire.Op(paxos.DefaultLimits().Window) {
				w.write(250, 1, 1000)
			}
		}
		before := old.engine.State()
		g.raise()
		g.run(20 * iteration)
		g.members[2] = old
		g.staysOut(2)
		if s := old.engine.State(); s.Incarnation <= before.Incarnation {
			t.Errorf("lags %v: it did not start again", lags)
		}
		g.put(10, "b", "2")
		g.restart(2, newer)
		g.atLevel(newer, fmt.Sprintf("lags %v: upgraded", lags))
	}
}

// Members of both versions restart in any order, while the others take part. All that have applied
// the same op have the same state, and none applies anything at a level that it does not know.
func TestMembersOfBothVersionsAgree(t *testing.T) {
	rose, outs := 0, 0
	for seed := range int64(30) {
		rng := rand.New(rand.NewSource(seed))
		g := newShard(t, bothKeys)
		hashes := map[wire.Op]uint64{}
		g.tap = func(*member, transport.Datagram) {
			for r, m := range g.members {
				s := m.engine.State()
				if s.Level > g.levels[r].Known {
					t.Fatalf("seed %d: member %d is at level %d", seed, r, s.Level)
				}
				if hash, seen := hashes[s.Applied]; seen && hash != m.engine.Hash() {
					t.Fatalf("seed %d: member %d has another state after op %d", seed, r, s.Applied)
				}
				hashes[s.Applied] = m.engine.Hash()
			}
		}
		for client := txn.ClientID(1); client < 10; client++ {
			r := wire.ReplicaID(rng.Intn(members))
			if out := g.outside(); out >= 0 {
				r, outs = wire.ReplicaID(out), outs+1
			}
			g.restart(r, feature.Newest+wire.Level(rng.Intn(2)))
			g.run(wire.Duration(rng.Intn(100)) * wire.Millisecond)
			g.put(client, fmt.Sprint("key", rng.Intn(5)), fmt.Sprint(client))
		}
		if g.leader().engine.State().Level == newer {
			rose++
		}
	}
	if rose < 5 || rose > 25 || outs < 5 {
		t.Errorf("the level has risen in %d of 30 runs, and members stayed out %d times: the test has become too weak", rose, outs)
	}
}

// outside waits until each member takes part or stays out. It returns one that stays out, or -1.
func (g *shard) outside() int {
	g.tb.Helper()
	for range 1000 {
		settled, out := true, -1
		for r, m := range g.members {
			s := m.engine.State()
			settled = settled && (s.Status == paxos.Normal || s.UnknownLevel != 0)
			if s.UnknownLevel != 0 {
				out = r
			}
		}
		if settled {
			return out
		}
		g.run(iteration)
	}
	g.tb.Fatal("a member neither takes part nor stays out")
	return -1
}

// A saved state with an unknown level is left to a newer version, whether a checkpoint has the
// level or the log raises it.
func TestASavedStateHasALevel(t *testing.T) {
	cfg := participant.Config{Map: topology.Map{Version: 1, Shards: 1}}
	raise := [][]byte{participant.Encode(wire.KindLevel, twopc.LevelBody.Append(nil, &twopc.Level{To: newer}))}
	for _, c := range []struct {
		known wire.Level
		newer bool
	}{{feature.Newest, true}, {newer, false}} {
		log := engine.NewSaved(cfg, c.known)
		if log.Newer() {
			t.Error("an empty log is newer")
		}
		log.Apply(1, wire.AppendValue(nil, &paxos.Batch{Commands: raise}))
		state := participant.New(cfg)
		state.Apply(1, 0, raise, nil)
		data, _, _, err := state.Snapshot().Piece(nil, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		checkpoint := engine.NewSaved(cfg, c.known)
		damaged := io.MultiReader(bytes.NewReader(data), iotest.ErrReader(io.ErrUnexpectedEOF))
		if err := checkpoint.Load(1, damaged); err == nil || checkpoint.Newer() || checkpoint.State().Applied() != 0 {
			t.Errorf("a checkpoint whose sum is wrong has an effect: %v", err)
		}
		if err := checkpoint.Load(1, bytes.NewReader(data)); err != nil {
			t.Fatal(err)
		}
		if log.Newer() != c.newer || checkpoint.Newer() != c.newer {
			t.Errorf("level %d, known %d: newer %v by the log, %v by the checkpoint", newer, c.known, log.Newer(), checkpoint.Newer())
		}
	}
}
