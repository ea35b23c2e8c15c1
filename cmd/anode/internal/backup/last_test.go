package backup

import (
	"fmt"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// lastCommit is a cluster whose shard 1 has committed a transaction as the last participant.
type lastCommit struct {
	*stepping
	id   txn.ID
	time txn.Timestamp
}

func newLastCommit(t *testing.T) *lastCommit {
	w := &lastCommit{stepping: newStepping(t, true)}
	w.now += second
	w.settle()
	w.seq++
	w.id = txn.ID{Client: 7, Seq: w.seq}
	members := []twopc.Member{{Shard: 0, Session: w.shards[0].session}, {Shard: 1, Session: w.shards[1].session}}
	for id, m := range w.shards {
		p := twopc.Prepare{ID: w.id, LowWater: w.seq, Members: members, Last: w.time}
		p.Work.Writes = []txn.Write{{Key: w.key(id), Value: []byte("v")}}
		m.add(wire.KindPrepare, twopc.PrepareBody.Append(nil, &p), ignore)
		w.log(m)
		w.time = m.state.Clock()
	}
	return w
}

// end gives shard 0 an outcome, and lets the client's mark pass the transaction.
func (w *lastCommit) end(commit bool) {
	w.shards[0].add(wire.KindSettle, twopc.SettleBody.Append(nil, &twopc.Settle{ID: w.id, Commit: commit, Time: w.time}), ignore)
	later := txn.Submit{ID: txn.ID{Client: 7, Seq: w.seq + 1}, LowWater: w.seq + 1, Session: w.shards[1].session}
	w.shards[1].add(wire.KindSubmit, txn.SubmitBody.Append(nil, &later), ignore)
	w.now += second
	w.settle()
}

// restores compares the number of keys at a time, and at the last one that the backup offers.
func (w *lastCommit) restores(at time.Time, keys int) string {
	a := w.open()
	for _, at := range []time.Time{at, a.Times().Last().To} {
		path := w.dumpPath()
		if _, err := dumpTo(a, at, path); err != nil {
			return err.Error()
		}
		if got := read(w.t, path); len(got) != keys {
			return fmt.Sprintf("restored %q, want %d keys", got, keys)
		}
	}
	return ""
}

var lastScenarios = []struct {
	name, mutants string
	play          func(*lastCommit) string
}{
	{"only the node of the backup has it", "restore-trusts-last times-trust-last", func(w *lastCommit) string {
		w.end(false)
		if _, err := dumpTo(w.open(), timeOf(w.time), w.dumpPath()); err == nil {
			return "the time of the commit is restored"
		}
		return w.restores(time.Time{}, 0)
	}},
	{"and has it in a checkpoint", "", func(w *lastCommit) string {
		w.sync()
		w.backUp(w.into) // a first backup would begin with the checkpoint
		w.checkpoint(w.shards[1])
		w.end(false)
		return w.restores(time.Time{}, 0)
	}},
	{"the log shows that it was on disk", "times-ignore-proof", func(w *lastCommit) string {
		w.shards[1].add(wire.KindAdvance, twopc.AdvanceBody.Append(nil, &twopc.Advance{Durable: w.time}), ignore)
		w.end(true)
		return w.restores(timeOf(w.time), 2)
	}},
}

func TestARestoreHasALastCommitWholeOrNotAtAll(t *testing.T) {
	for _, s := range lastScenarios {
		if wrong := s.play(newLastCommit(t)); wrong != "" {
			t.Errorf("%s: %s", s.name, wrong)
		}
	}
}
