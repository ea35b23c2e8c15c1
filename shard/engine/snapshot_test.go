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

// writer is a client that overwrites keys.
type writer struct {
	g       *shard
	session txn.SessionReply
	seq     uint64
}

func newWriter(g *shard) *writer {
	w := &writer{g: g, seq: 1}
	answer := g.ask(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: 9, First: 1}))
	if err := txn.SessionReplyBody.Decode(answer.Body, &w.session); err != nil {
		g.tb.Fatalf("%v: %v", answer.Kind, err)
	}
	return w
}

// write sends n transactions at once, each with some of the keys, and waits until they are applied.
func (w *writer) write(n, each, keys int) {
	w.g.step(w.g.leader(), w.transactions(n, each, keys)...)
	w.g.answers = nil
	w.g.run(3 * iteration)
}

func (w *writer) transactions(n, each, keys int) []transport.Datagram {
	in := make([]transport.Datagram, n)
	for i := range in {
		s := txn.Submit{ID: txn.ID{Client: 9, Seq: w.seq}, Session: w.session.Session, LowWater: w.seq - min(w.seq-1, 2000)}
		for k := range each {
			key := (w.seq*uint64(each) + uint64(k)) % uint64(keys)
			s.Work.Writes = append(s.Work.Writes, txn.Write{Key: fmt.Appendf(nil, "key-%06d", key), Value: fmt.Appendf(nil, "value %060d", w.seq)})
		}
		w.seq++
		in[i] = w.g.datagram(clientAddr, w.g.client(wire.KindSubmit, txn.SubmitBody.Append(nil, &s)), w.g.keys.Client)
	}
	return in
}

// settled waits until all members have applied the same op, and compares their state.
func (g *shard) settled() {
	g.tb.Helper()
	for range 1000 {
		g.run(iteration)
		a, b, c := g.members[0].engine.State(), g.members[1].engine.State(), g.members[2].engine.State()
		if a.Status == paxos.Normal && b.Status == paxos.Normal && c.Status == paxos.Normal &&
			a.Applied == a.Last && b.Applied == a.Last && c.Applied == a.Last {
			for _, m := range g.members {
				if m.engine.Hash() != g.members[0].engine.Hash() {
					g.tb.Fatalf("members hold different states after op %d", a.Last)
				}
			}
			return
		}
	}
	g.tb.Fatal("the members do not come together within two seconds")
}

// While keys are overwritten, the memory stays bounded by the keys and a bounded log. A replica
// that restarts copies a snapshot, because no member has the whole log any more.
func TestLogsStayBounded(t *testing.T) {
	const keys, overwrites, burst = 1000, 100_000, 250
	g := newShard(t, bothKeys)
	w := newWriter(g)
	limits := paxos.DefaultLimits()
	slack := limits.BatchBytes + 128
	for range overwrites / burst {
		w.write(burst, 1, keys)
		for i, m := range g.members {
			if s := m.engine.State(); s.LogBytes > limits.KeepBytes+slack {
				t.Fatalf("after %d writes member %d keeps %d bytes of log, the limit is %d", w.seq-1, i, s.LogBytes, limits.KeepBytes)
			}
		}
	}
	g.settled()
	for i, m := range g.members {
		s := m.engine.State()
		if s.Base == 0 || s.LogBytes < limits.KeepBytes/2 {
			t.Errorf("member %d keeps %d bytes of log from op %d: the test has become too short", i, s.LogBytes, s.Base)
		}
		if st := m.engine.Participant().Stats(); st.Store.Keys != keys || st.Records > 2*2000+burst {
			t.Errorf("member %d holds %d keys and %d records", i, st.Store.Keys, st.Records)
		}
	}
	g.members[2] = g.boot(2, g.members[2].disk, replica.UserSpace{})
	g.settled()
	if n := g.members[2].engine.State().Snapshots.Restored; n != 1 {
		t.Errorf("%d snapshots restored", n)
	}
}

// The shard serves while it sends a snapshot. In each iteration its source sends a limited number
// of bytes. The receiver asks for the next burst before it loads the last one.
func TestShardServesWhileStateIsSent(t *testing.T) {
	const keys = 40_000
	g := newShard(t, bothKeys)
	w := newWriter(g)
	for range keys / 4000 {
		w.write(200, 20, keys)
	}
	for g.leader().engine.State().Base < 100 {
		w.write(200, 20, keys)
	}
	g.settled()
	limits := paxos.DefaultLimits()
	back := g.boot(2, g.members[2].disk, replica.UserSpace{})
	g.members[2] = back
	leader, served, ahead := g.leader(), 0, 0
	g.tap = func(_ *member, d transport.Datagram) {
		sent, staged := leader.engine.State().Snapshots.BytesOut, back.engine.State().Snapshots.BytesIn
		if d.Addr == back.addr && staged < sent {
			ahead++
		}
	}
	for iterations := 0; back.engine.State().Status != paxos.Normal; iterations++ {
		before := leader.engine.State()
		w.write(1, 1, keys)
		after := leader.engine.State()
		if n := after.Snapshots.BytesOut - before.Snapshots.BytesOut; n > uint64(3*(limits.Burst*limits.BatchBytes+512<<10)) {
			t.Fatalf("%d bytes of snapshots sent in three turns", n)
		}
		if after.Applied > before.Applied && after.Snapshots.BytesOut > before.Snapshots.BytesOut {
			served++
		}
		if iterations > 2000 {
			t.Fatalf("no end: %+v", back.engine.State())
		}
	}
	g.settled()
	if in := back.engine.State().Snapshots; in.Restored != 1 || in.BytesIn < keys*60 || served < 5 {
		t.Errorf("%+v, and %d writes were served meanwhile", in, served)
	}
	if bursts := served; ahead < bursts {
		t.Errorf("%d of %d requests left before the previous burst was staged", ahead, bursts)
	}
	g.run(3 * wire.Second)
	if out := leader.engine.State().Snapshots; out.Taken != 1 {
		t.Errorf("%d snapshots taken for one receiver", out.Taken)
	}
}
