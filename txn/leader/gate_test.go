package leader

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/participant"
)

var (
	closedForEveryKey = gate.Gate{Restore: 1, Client: clientOf(everyKey)}
	restoring         = txn.ReasonRestoring.String()
)

// setGate sends a gate as the user everyKey, and returns what the leader says until it is on disk.
func (o *hotShard) setGate(g gate.Gate) string {
	said := o.as(everyKey, wire.KindSetGate, &gate.Set{Nonce: o.next(), Credential: everyKey, Gate: g})
	o.expect("an answer before the disks have the gate", said, "")
	return o.writeDisks()
}

func (o *cachingShard) readOfRestore(number uint64) *txn.ReadRequest {
	m := o.plainRead()
	m.Restore = number
	return m
}

// gateScenarios are the rules for a shard that a restore has closed.
var gateScenarios = []struct {
	rule, mutants string
	play          func(*cachingShard)
}{
	{"other clients read nothing", "closed-shard-answers", func(o *cachingShard) {
		o.setGate(closedForEveryKey)
		o.expect("a read", o.as(root, wire.KindRead, o.plainRead()), restoring)
		o.expect("a scan", o.as(root, wire.KindScan, o.scanOf("a", "z")), restoring)
		o.expect("a validation", o.as(root, wire.KindValidate, &txn.ValidateRequest{Nonce: o.next(), Work: o.saw(cachedKey)}), restoring)
		o.expect("a watch", o.as(root, wire.KindWatch, o.watchOf("price/")), restoring)
		o.expect("a question for the time", o.as(root, wire.KindScan, o.scanOf("a", "a")), "ScanReply")
		o.expect("a read of the restore", o.as(everyKey, wire.KindRead, o.readOfRestore(1)), "ReadReply")
	}},
	{"a watch that waits sees no write of the restore", "closed-shard-feeds-watch", func(o *cachingShard) {
		o.expect("a watch", o.as(root, wire.KindWatch, o.watchOf("price/")), "")
		o.ask(everyKey, wire.KindSetGate, &gate.Set{Nonce: o.next(), Credential: everyKey, Gate: closedForEveryKey})
		o.goOn()
		said := o.as(everyKey, wire.KindSubmit, o.submitOf(everyKey, writes(cachedKey))) + o.writeDisks()
		o.expect("a refusal among "+said, strings.Contains(said, restoring), true)
	}},
	{"other clients write nothing", "", func(o *cachingShard) {
		o.setGate(closedForEveryKey)
		o.expect("a write", o.as(root, wire.KindSubmit, o.submitOf(root, writes("k"))), restoring)
		o.expect("a Prepare", o.as(root, wire.KindPrepare, o.ordinary(writes("k"))), restoring)
		o.expect("an empty transaction", o.as(root, wire.KindSubmit, o.submitOf(root)), committed)
		o.expect("a write of the restore", o.as(everyKey, wire.KindSubmit, o.submitOf(everyKey, writes("k"))), committed)
	}},
	{"the log votes down a write that the leader has not refused", "log-ignores-gate early-reply-ignores-gate", func(o *cachingShard) {
		o.setGate(closedForEveryKey)
		m := o.submitOf(root, writes("k"))
		_, _, foreseen := o.s.Foresee(&participant.Submit{Message: *m})
		o.expect("an early reply", foreseen, false)
		o.log(participant.Encode(wire.KindSubmit, enc(m)))
		o.expect("its status", o.statusOf(m.ID), txn.StatusNo)
	}},
	{"the kernel has no answers", "entry-survives-gate entry-added-while-closed", func(o *cachingShard) {
		o.ends(func() { o.setGate(closedForEveryKey) })
		o.addsNothing(func(m *txn.ReadRequest) { m.Restore = 1 })
	}},
	{"the node learns of a change at once", "", func(o *cachingShard) {
		changes := 0
		o.cfg.GateChanged = func() { changes++ }
		o.setGate(closedForEveryKey)
		o.setGate(closedForEveryKey)
		o.expect("changes", changes, 1)
	}},
	{"a snapshot has the gate", "", func(o *cachingShard) {
		o.setGate(closedForEveryKey)
		o.expect("the gate", participant.GateOf(&o.restored().s.Reader), closedForEveryKey)
	}},
	{"a late message changes nothing", "late-gate-counts", func(o *cachingShard) {
		o.setGate(closedForEveryKey)
		o.setGate(gate.Gate{Restore: 1, Client: 77})
		o.expect("the gate after a rival", participant.GateOf(&o.s.Reader), closedForEveryKey)
		o.setGate(gate.Gate{Restore: 1})
		o.setGate(closedForEveryKey)
		o.expect("a read after the end", o.as(root, wire.KindRead, o.plainRead()), "ReadReply")
		o.expect("a read of the restore", o.as(everyKey, wire.KindRead, o.readOfRestore(1)), restoring)
	}},
	{"nobody reads a time during the restore later", "past-of-restore-stays", func(o *cachingShard) {
		o.setGate(closedForEveryKey)
		m := o.get(cachedKey)
		m.Time = o.s.Clock()
		o.setGate(gate.Gate{Restore: 1})
		o.expect("a snapshot read", o.as(root, wire.KindRead, m), txn.ReasonTooOld)
	}},
	{"only a user who may write all keys closes it", "", func(o *cachingShard) {
		m := &gate.Set{Nonce: o.next(), Credential: billing, Gate: closedForEveryKey}
		o.expect("the answer", o.as(billing, wire.KindSetGate, m), txn.ReasonDenied)
		o.log(participant.Encode(wire.KindSetGate, enc(m)))
		o.expect("closed", participant.GateOf(&o.s.Reader).Closed(), false)
	}},
	{"below the level all members skip it", "", func(*cachingShard) {
		o := newShardAt(panics{}, Config{}, 1, feature.Gate-1)
		o.log(participant.Encode(wire.KindSetGate, enc(&gate.Set{Nonce: 1, Gate: closedForEveryKey})))
		must(o.s.Stats().Unreadable == 1, "the command is not skipped")
	}},
}

var gateMoveScenarios = []moveScenario{
	{"slots move during a restore", "move-drops-gate", func(w *moving) {
		w.a.write("a=1")
		w.a.log(wire.KindSetGate, &gate.Set{Gate: closedForEveryKey})
		w.moveTo(w.b)
		must(participant.GateOf(&w.b.s.Reader) == closedForEveryKey, "the target serves the keys")
	}},
}

func TestRulesOfAClosedShard(t *testing.T) {
	for _, s := range gateScenarios {
		if what := playCache(s.play); what != "" {
			t.Errorf("%s: %s", s.rule, strings.TrimSpace(what))
		}
	}
}
