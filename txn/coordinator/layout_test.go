package coordinator

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// In these scenarios shard 1 gives all its slots to the new shard 2, at the time 100.
var (
	upperHalf = slots.AtBootstrap(topology.NewMap(2), 1)
	released  = slots.Entry{Shard: 1, Version: 7, Changed: 100}
	taken     = slots.Entry{Shard: 2, Version: 9, Changed: 101, Slots: upperHalf, Sources: []slots.Source{{Shard: 1, Version: 7}}}
	retired   = slots.Entry{Shard: 1, Version: 8, Changed: 100, Removed: true}
)

// mover is a coordinator that follows moves, with sessions at the shards 0 and 1.
type mover struct {
	*Coordinator
	stays, leaves string // keys
	now           wire.Time
}

func newMover(t *testing.T) *mover {
	c, keys := early(t)
	c.cfg.LogOnly = func() bool { return true }
	m := &mover{Coordinator: c, stays: keys[0], leaves: keys[1]}
	m.learn()
	return m
}

func (m *mover) learn(entries ...slots.Entry) {
	m.SetLayout(m.now, slots.NewLayout(topology.NewMap(2), 3, entries))
}

// last returns the ID of the last transaction or session.
func (m *mover) last() txn.ID { return txn.ID{Client: 0xc, Seq: m.nextSeq - 1} }

func (m *mover) refuse(g wire.ShardID, kind wire.Kind, id txn.ID) {
	m.Step(m.now, Target{Shard: g}, wire.KindRefusal, enc(&txn.Refusal{Kind: kind, Nonce: m.nonce, ID: id, Reason: txn.ReasonWrongShard}))
}

func (m *mover) answer(g wire.ShardID, id txn.ID, status txn.Status) {
	m.Step(m.now, Target{Shard: g}, wire.KindTxnReply, enc(&txn.TxnReply{ID: id, Status: status, Level: feature.Newest}))
}

// expect runs one iteration. "Read2@9" is a read for shard 2 that names version 9, "ask" a question
// for the cluster metadata, and "1:moved" the result of token 1.
func (m *mover) expect(want string) Ready {
	m.Tick(m.now)
	r := m.Ready()
	var got []string
	for _, out := range r.Send {
		got = append(got, strings.TrimSuffix(fmt.Sprintf("%v%d@%d", out.Kind, uint32(out.To.Shard), versionIn(out)), "@0"))
	}
	if r.AskMetadata {
		got = append(got, "ask")
	}
	for _, done := range r.Done {
		got = append(got, fmt.Sprintf("%d:%v", done.Token, done.Result))
	}
	if strings.Join(got, " ") != want {
		panic(fmt.Sprintf("got %q, want %q", got, want))
	}
	return r
}

func versionIn(out Outgoing) uint64 {
	body := map[wire.Kind]any{
		wire.KindRead: new(txn.ReadRequest), wire.KindValidate: new(txn.ValidateRequest), wire.KindScan: new(txn.ScanRequest),
		wire.KindSubmit: new(txn.Submit), wire.KindPrepare: new(twopc.Prepare), wire.KindResolve: new(twopc.Resolve),
	}[out.Kind]
	if body == nil || wire.DecodeValue(out.Body, body) != nil {
		return 0
	}
	return reflect.ValueOf(body).Elem().FieldByName("Ownership").Uint()
}

var otherID = txn.ID{Client: 0xd, Seq: 5}

var moveScenarios = []struct {
	name, mutant string
	play         func(*mover)
}{
	{"all requests name the version", "", func(m *mover) {
		m.learn(slots.Entry{Shard: 1, Version: 7, Slots: upperHalf})
		m.Read(0, 1, txn.KeyRead{Keys: [][]byte{[]byte(m.leaves)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
		m.Scan(0, 2, Scan{Pages: []Page{{Shard: 1}}})
		m.Commit(0, 3, Commit{Work: txn.Work{Reads: []txn.Read{{Key: []byte(m.leaves)}}}})
		m.Commit(0, 4, Commit{Work: putWork(m.leaves)})
		m.Commit(0, 5, Commit{Work: putWork(m.stays, m.leaves)})
		m.Outcome(0, 6, otherID)
		m.expect("Read1@7 Scan1@7 Validate1@7 Submit1@7 Prepare0 Prepare1@7 Resolve0 Resolve1@7")
	}},
	{"only calls that need a moving key wait", "", func(m *mover) {
		m.learn(released)
		m.Read(0, 1, txn.KeyRead{Keys: [][]byte{[]byte(m.leaves)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
		m.Commit(0, 2, Commit{Work: putWork(m.stays, m.leaves)})
		m.Outcome(0, 3, otherID)
		m.Commit(0, 4, Commit{Work: putWork(m.stays)})
		m.expect("Submit0 ask")
		m.Cancel(0, 2)
		m.learn(released, taken)
		m.expect("2:cancelled 1:moved 3:moved")
	}},
	{"a refused read does not wait for ever", "suspended-for-ever", func(m *mover) {
		m.Read(0, 1, txn.KeyRead{Keys: [][]byte{[]byte(m.leaves)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
		m.refuse(1, wire.KindRead, txn.ID{})
		m.Commit(0, 2, Commit{Work: putWork(m.leaves)})
		m.expect("Read1 ask")
		m.now, _ = m.NextDeadline()
		m.expect("ask")
		m.now = wire.Time(times.MaxSuspended)
		m.expect("ask 1:moved 2:moved")
		m.Commit(m.now, 3, Commit{Work: putWork(m.leaves)})
		m.expect("Submit1")
	}},
	{"a refused transaction is repeated when the log has refused it", "", func(m *mover) {
		m.Commit(0, 1, Commit{Work: putWork(m.leaves)})
		m.refuse(1, wire.KindSubmit, m.last())
		m.expect("Submit1 Resolve1 ask")
		m.learn(released, taken)
		m.expect("")
		m.answer(1, m.last(), txn.StatusRefused)
		m.expect("1:moved")
	}},
	{"a transaction that was sent may commit before the move", "sent-transaction-moves", func(m *mover) {
		m.Commit(0, 1, Commit{Work: putWork(m.leaves)})
		m.learn(released, taken)
		m.answer(1, m.last(), txn.StatusCommitted)
		m.expect("Submit1 1:committed")
	}},
	{"a no because of the version is no conflict", "version-is-conflict", func(m *mover) {
		m.Commit(0, 1, Commit{Work: putWork(m.stays, m.leaves)})
		m.answer(1, m.last(), txn.StatusNo)
		m.expect("Prepare0 Prepare1 Abort0 ask")
		m.learn(released, taken)
		m.expect("1:moved")
	}},
	{"a transaction keeps its version in a new session", "resubmitted-in-new-layout", func(m *mover) {
		m.Commit(0, 1, Commit{Work: putWork(m.leaves)})
		m.learn(released, taken)
		m.answer(1, m.last(), txn.StatusExpired)
		m.Step(0, Target{Shard: 1}, wire.KindSessionReply, enc(&txn.SessionReply{Level: feature.Newest, Client: 0xc, First: m.last().Seq, Session: 20}))
		m.expect("Submit1 OpenSession1 Submit1")
	}},
	{"a read leaves a former owner that is silent", "read-stays-at-source", func(m *mover) {
		m.Read(0, 1, txn.KeyRead{Keys: [][]byte{[]byte(m.leaves)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
		m.Read(0, 2, txn.KeyRead{Keys: [][]byte{[]byte(m.stays)}, ReadOptions: txn.ReadOptions{Linearizable: true}})
		m.learn(released, taken)
		m.expect("Read1 Read0 1:moved")
	}},
	{"a read of the past asks former owners", "past-read-at-target", func(m *mover) {
		m.learn(released, taken)
		keys := [][]byte{[]byte(m.leaves)}
		m.Read(0, 1, txn.KeyRead{Keys: keys, ReadOptions: txn.ReadOptions{Time: 102}})
		m.Read(0, 2, txn.KeyRead{Keys: keys, ReadOptions: txn.ReadOptions{Time: 100}})
		m.Step(0, Target{Shard: 1}, wire.KindScanReply, enc(&txn.ScanReply{Nonce: m.nonce - 1, Pairs: []txn.Pair{{Key: keys[0], Value: []byte("v")}}}))
		m.Step(0, Target{Shard: 2}, wire.KindScanReply, enc(&txn.ScanReply{Nonce: m.nonce}))
		if v := m.expect("Read2@9 Scan1@7 Scan2@9 2:values").Done[0].Values[0]; !v.Found || string(v.Value) != "v" {
			panic("the value is missing")
		}
		m.learn(retired, taken)
		m.Read(0, 3, txn.KeyRead{Keys: keys, ReadOptions: txn.ReadOptions{Time: 100}})
		m.expect("3:rejected")
	}},
	{"an outcome is asked of new and former owners", "lookup-skips-source", func(m *mover) {
		m.Outcome(0, 1, otherID)
		m.answer(0, otherID, txn.StatusRefused)
		m.refuse(1, wire.KindResolve, otherID)
		m.expect("Resolve0 Resolve1 ask")
		m.learn(released, taken)
		m.Outcome(0, 2, otherID)
		m.expect("Resolve0 Resolve1@7 Resolve2@9 1:moved")
	}},
	{"a removed shard may have committed", "removed-shard-refuses", func(m *mover) {
		m.learn(retired, taken)
		m.Outcome(0, 1, otherID)
		m.answer(0, otherID, txn.StatusRefused)
		m.answer(2, otherID, txn.StatusRefused)
		m.expect("Resolve0 Resolve2@9 1:forgotten")
	}},
	{"nothing waits for a removed shard", "removed-shard-is-awaited", func(m *mover) {
		m.Commit(0, 1, Commit{Work: putWork(m.stays, m.leaves)})
		m.answer(1, m.last(), txn.StatusYes)
		m.learn(retired, taken)
		m.answer(0, m.last(), txn.StatusCommitted)
		m.expect("Prepare0 Prepare1 Commit1 1:committed")
		m.End(0)
		m.expect("EndSession0")
	}},
}

func TestMoves(t *testing.T) {
	for _, s := range moveScenarios {
		if wrong := mutant.Complaint(func() { s.play(newMover(t)) }); wrong != "" {
			t.Errorf("%s: %s", s.name, wrong)
		}
	}
}
