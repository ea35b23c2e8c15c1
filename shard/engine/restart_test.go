package engine_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

// BenchmarkRestart measures how a replica loads its data: a checkpoint with 1,000,000 keys, and
// 200,000 puts after it.
func BenchmarkRestart(b *testing.B) {
	const keys, puts = 1_000_000, 200_000
	for name, written := range map[string]int{"checkpoint": 0, "checkpoint and journal": puts} {
		b.Run(name, func(b *testing.B) {
			w := newJournaled(b)
			for i := range keys {
				w.put(i)
			}
			w.checkpoint()
			for range written {
				w.put(rand.IntN(keys))
			}
			w.flush()
			if err := w.journal.Close(); err != nil {
				b.Fatal(err)
			}
			var used time.Duration
			for b.Loop() {
				b.StopTimer()
				cfg := w.cfg
				cfg.Dir = filepath.Join(b.TempDir(), "copy")
				if err := os.CopyFS(cfg.Dir, os.DirFS(w.cfg.Dir)); err != nil {
					b.Fatal(err)
				}
				runtime.GC()
				used -= processorTime(b)
				b.StartTimer()
				state := engine.NewSaved(w.shard, feature.Newest)
				j, _, err := journal.Open(cfg, state)
				if err != nil {
					b.Fatal(err)
				}
				used += processorTime(b)
				if got := state.State().Hash(); got != w.state.Hash() {
					b.Fatalf("the state after op %d is another one", state.State().Applied())
				}
				j.Abandon()
			}
			b.ReportMetric(used.Seconds()/float64(b.N), "cpu-s/op")
		})
	}
}

// processorTime returns how much processor time the process has used.
func processorTime(t testing.TB) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// journaled writes the journal of a replica that serves puts of one client.
type journaled struct {
	testing.TB
	cfg     journal.Config
	shard   participant.Config
	journal *journal.Journal
	state   *participant.State
	op      wire.Op
	seq     uint64
	batch   [][]byte
}

func newJournaled(t testing.TB) *journaled {
	w := &journaled{TB: t, shard: participant.Config{Map: topology.NewMap(1)}}
	w.cfg = journal.Config{Dir: filepath.Join(t.TempDir(), "journal"), Incarnation: 1}
	w.state = participant.New(w.shard)
	w.state.RestoreEmpty(0)
	var err error
	if w.journal, _, err = journal.Open(w.cfg, engine.NewSaved(w.shard, feature.Newest)); err != nil {
		t.Fatal(err)
	}
	w.append(&paxos.JournalRecords{Enter: &paxos.Enter{Begins: paxos.Empty}})
	w.command(wire.KindOpenSession, txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: 1, First: 1}))
	w.flush()
	return w
}

func (w *journaled) append(r *paxos.JournalRecords) {
	for {
		err := w.journal.Append(r)
		if err == nil {
			return
		}
		if err != journal.ErrFull {
			w.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
}

// put writes a value of 100 bytes.
func (w *journaled) put(key int) {
	w.seq++
	w.command(wire.KindSubmit, txn.SubmitBody.Append(nil, &txn.Submit{
		ID: txn.ID{Client: 1, Seq: w.seq}, Session: 1, LowWater: max(w.seq, 64) - 63,
		Work: txn.Work{Writes: []txn.Write{{Key: fmt.Appendf(nil, "user%012d", key), Value: make([]byte, 100)}}},
	}))
}

// command adds a command to the next entry, which has up to 16.
func (w *journaled) command(k wire.Kind, body []byte) {
	if w.batch = append(w.batch, participant.Encode(k, body)); len(w.batch) == 16 {
		w.flush()
	}
}

func (w *journaled) flush() {
	proposed := int64(w.op) * int64(wire.Millisecond)
	body := wire.AppendInt(wire.AppendStruct(nil, 2), proposed)
	body = wire.AppendList(body, w.batch, wire.AppendElem)
	w.op++
	w.append(&paxos.JournalRecords{Entries: []paxos.Entry{{Op: w.op, Body: body}}, Chosen: w.op})
	w.state.Apply(w.op, txn.Timestamp(proposed), w.batch, nil)
	w.batch = w.batch[:0]
}

func (w *journaled) checkpoint() {
	w.flush()
	snapshot := w.state.Snapshot()
	c, err := w.journal.BeginCheckpoint(w.op, &paxos.JournalRecords{Enter: &paxos.Enter{From: w.op}, Chosen: w.op})
	if err != nil {
		w.Fatal(err)
	}
	for cursor, last := []byte(nil), false; !last; {
		var data []byte
		if data, cursor, last, err = snapshot.Piece(cursor, 1<<20); err != nil {
			w.Fatal(err)
		}
		if _, err = c.Write(data); err != nil {
			w.Fatal(err)
		}
	}
	if err := c.Commit(); err != nil {
		w.Fatal(err)
	}
}
