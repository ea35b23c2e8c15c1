package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/move"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/twopc"
)

// moveScenario is a story about slots, and the mutants that it catches.
type moveScenario struct {
	name, mutants string
	play          func(*moving)
}

func moveScenarios() []moveScenario {
	return slices.Concat(copyScenarios, versionScenarios, lossScenarios, shardScenarios, cacheMoveScenarios, gateMoveScenarios)
}

func TestMoves(t *testing.T) {
	for _, s := range moveScenarios() {
		if wrong := playMove(s.play); wrong != "" {
			t.Errorf("%s: %s", s.name, wrong)
		}
	}
}

// tryRelease logs the Release that a's leader would have made at an op.
func (w *moving) tryRelease(op wire.Op) (released bool) {
	w.a.log(wire.KindMove, &move.Step{Action: move.Release, Attempt: w.a.own().Out.Attempt, Op: op, Users: w.b.s.Users().Digest()})
	return !w.a.owns()
}

var copyScenarios = []moveScenario{
	{"keys change after their batch", "copy-misses-writes purge-keeps-keys", func(w *moving) {
		w.a.write("a=1", "b=1", "c=1", "d=1", "e=1")
		w.a.log(wire.KindSubmit, w.a.submit(writes("{s}")))
		w.copyTo(w.b, 2)
		w.a.write("a=2", "b", "0=new", "e=2")
		w.moveTo(w.b)
		w.b.shows("0=new a=2 c=1 d=1 e=2")
		w.onlyOwner(w.b)
		must(w.a.s.Store().Stats().Versions == 1 && len(w.a.own().Foreign) == 0, "a keeps %+v", w.a.s.Store().Stats())
	}},
	{"a write overtakes the Release", "release-misses-write", func(w *moving) {
		w.copyTo(w.b, 1)
		op := w.a.s.Applied()
		w.a.write("a=1")
		must(!w.tryRelease(op) && w.tryRelease(w.a.s.Applied()), "only the second Release should count")
	}},
	{"transactions are prepared", "release-while-prepared release-despite-range", func(w *moving) {
		w.copyTo(w.b, 1)
		at := txn.After(w.a.s.Applied())
		for _, work := range []txn.Work{writes("{m}a"), {Reads: []txn.Read{{Key: []byte("{m}a"), At: at}}}, {Ranges: []txn.Range{{At: at}}}} {
			p := w.a.prepare(work)
			w.a.log(wire.KindPrepare, p)
			must(!w.tryRelease(w.a.s.Applied()), "a releases while %+v is prepared", work)
			w.a.log(wire.KindSettle, &twopc.Settle{ID: p.ID})
		}
		w.a.log(wire.KindPrepare, w.a.prepare(writes("{s}")))
		must(w.tryRelease(w.a.s.Applied()), "a key that stays prevents the Release")
	}},
	{"the target lacks a revocation", "release-without-users blocked-move-stays", func(w *moving) {
		page, _ := perm.Page(slices.Values([]*perm.Record{new(revoked(billing))}))
		w.a.log(wire.KindSetUser, &perm.SetUser{Records: page})
		w.plan(w.b)
		w.pass(5 * wire.Second)
		must(!w.tryRelease(w.a.s.Applied()) && strings.Contains(w.a.Slots().Waits, "user records"), "a: %+v", w.a.Slots())
		w.pass(10 * wire.Second)
		must(w.b.own().In.Attempt == 0, "the move keeps others from its target")
		w.b.log(wire.KindSetUser, &perm.SetUser{Records: page})
		w.moveTo(w.b)
	}},
	{"the source's disks stall", "last-load-before-disk slots-fact-before-disk", func(w *moving) {
		w.copyTo(w.b, 1)
		w.a.stalled, w.blocked = true, nil
		w.pass(wire.Second)
		must(!w.a.owns() && !w.b.owns() && len(w.metadata.Slots) == 0, "somebody acts on a Release that a power cut can take")
		w.a.stalled = false
		w.onlyOwner(w.b)
	}},
	{"the target's disks stall", "load-answered-before-disk", func(w *moving) {
		w.releaseTo(w.b)
		w.b.stalled, w.blocked = true, nil
		w.pass(wire.Second)
		must(w.b.owns() && w.a.own().Out.Number != 0, "a finishes although a power cut can take the last Load")
	}},
	{"the target fails just before the end", "release-to-silent-target", func(w *moving) {
		w.copyTo(w.b, 2)
		w.pass(30 * wire.Second)
		must(w.a.owns() && w.a.Slots().Cancelled > 0, "a: %+v", w.a.Slots())
	}},
	{"an old batch comes late", "batch-loaded-twice", func(w *moving) {
		w.a.write("a=1")
		w.copyTo(w.b, 2)
		old := w.sent[slices.IndexFunc(w.sent, func(m shardMessage) bool { return len(m.load().Keys) > 0 })]
		w.a.write("a=2")
		w.releaseTo(w.b)
		w.deliver(old)
		w.moveTo(w.b)
		w.b.shows("a=2")
	}},
	{"the target drops its copy after the Release", "batch-after-gap", func(w *moving) {
		w.a.write("a=1", "b=1", "c=1")
		w.releaseTo(w.b)
		w.until("b drops and purges", func() bool { return len(w.b.own().Foreign) == 0 })
		w.moveTo(w.b)
		w.b.shows("a=1 b=1 c=1")
	}},
	{"the target is lost after the Release", "copy-hides-incoming", func(w *moving) {
		w.a.write("a=1")
		w.releaseTo(w.b)
		w.b.hasCopy = true
		page := bodyOf[txn.ScanReply](w.b.request(wire.KindScan, &txn.ScanRequest{Copy: true}), wire.KindScanReply)
		w.a.shows("")
		must(len(page.Pairs) == 1, "a dump of b's copy has %v", page.Pairs)
	}},
	{"a purge is due when a move ends", "purge-with-finish", func(w *moving) {
		w.metadata.AddPlan(metadata.Plan{Counter: 1, Slots: []slots.Set{2: slots.OfPrefix([]byte("{s}"))}})
		w.until("c has {s}", func() bool { return w.a.Slots().Finished == 1 })
		w.sent = nil
		w.releaseTo(w.b)
		w.replay(wire.KindLoad)
		w.now = w.now.Add(2 * w.a.cfg.Retention)
		w.a.SetTime(w.now, txn.Timestamp(w.now))
		proposed := w.a.Ready().Propose
		must(len(proposed) == 1 && wire.Kind(proposed[0][0]) == wire.KindMove, "%d commands can share the entry of the Finish", len(proposed))
	}},
	{"a key expires while fast writers are held back", "no-expiry-in-hold", func(w *moving) {
		n := 0
		w.plan(w.b)
		w.until("the writers outrun the copy", func() bool {
			for range 8 {
				n++
				w.a.write(fmt.Sprintf("%d=%0200d", n, n))
			}
			return w.a.Slots().Step == slots.Holding
		})
		w.blocked = func(shardMessage) bool { return true }
		work := writes("{m}a")
		work.Writes[0].Expiry = -txn.Expiry(10 * wire.Millisecond)
		w.a.log(wire.KindSubmit, w.a.submit(work))
		w.pass(25 * wire.Millisecond)
		must(w.a.Slots().Step == slots.Holding && w.a.Stats().ExpiredKeys == 1, "the key waits for the end of the hold")
	}},
	{"released slots come before another copy", "released-slots-wait", func(w *moving) {
		w.releaseTo(w.b)
		w.until("b drops and purges", func() bool { return len(w.b.own().Foreign) == 0 })
		w.b.log(wire.KindLoad, &move.Load{Source: 2, Target: 1, Move: 99, Attempt: 99, Slots: slots.Between(0, 1)})
		w.blocked = nil
		w.onlyOwner(w.b)
	}},
	{"a whole copy comes again", "slots-taken-twice", func(w *moving) {
		w.a.write("a=1")
		w.moveTo(w.b)
		w.moveTo(w.c)
		w.onlyOwner(w.c)
		w.cancelPlan()
		w.replay(wire.KindLoad)
		w.onlyOwner(w.c)
	}},
	{"the source gets a new leader during the copy", "copy-onto-old-keys", func(w *moving) {
		w.a.write("a=1", "b=1", "c=1")
		w.copyTo(w.b, 2)
		w.a.write("a")
		w.a.start(w.a.save())
		w.moveTo(w.b)
		w.b.shows("b=1 c=1")
		w.b.write("b")
		w.moveTo(w.a)
		w.a.shows("c=1")
	}},
	{"a copy rests only while its leader is busy", "", func(w *moving) {
		for n := range 20 {
			w.a.write(fmt.Sprintf("%d=%0200d", n, n))
		}
		w.copyTo(w.b, 1)
		for _, w.a.Load = range []Load{Idle, Busy} {
			w.pass(1)  // the next batch is under way
			w.a.open() // a client writes meanwhile
			w.pass(1)
			w.replay(wire.KindLoad)
			w.sent = nil
			w.a.settle()
			must((len(w.sent) > 0) == (w.a.Load == Idle), "with load %d, %d batches follow at once", w.a.Load, len(w.sent))
		}
	}},
	{"both get new leaders after the Release", "", func(w *moving) {
		w.a.write("a=1")
		w.releaseTo(w.b)
		w.a.start(w.a.save())
		w.b.start(w.b.save())
		w.moveTo(w.b)
		w.b.shows("a=1")
		must(w.a.Slots().Restarted == 0, "the slots wait for a second copy")
	}},
	{"the plan is cancelled", "", func(w *moving) {
		w.a.write("a=1", "b=1", "c=1")
		w.copyTo(w.b, 2)
		w.cancelPlan()
		w.blocked = nil
		w.onlyOwner(w.a)
		must(w.b.s.Store().Stats().Versions == 0, "b keeps its copy")
	}},
	{"the target has no room", "load-without-room", func(w *moving) {
		w.a.write("a=" + strings.Repeat("v", 1000))
		w.b.SetMemory(1000, "n2")
		w.plan(w.b)
		w.pass(20 * wire.Second)
		must(w.a.owns() && strings.Contains(w.a.Slots().Waits, "no room for the keys on node n2"), "a: %+v", w.a.Slots())
		w.b.SetMemory(1<<20, "n2")
		w.moveTo(w.b)
	}},
	{"a writer is faster than the copy", "writers-not-held-back", func(w *moving) {
		w.plan(w.b)
		for written := 0; written < 2000; written++ {
			w.a.request(wire.KindSubmit, w.a.submit(writes(fmt.Sprintf("{m}%04d", 9999-written))))
			w.until("the write is answered", func() bool { return len(w.a.replies) > 0 })
			if w.pass(wire.Duration(written % 2)); statusOf(w.a.lastReply()) != txn.StatusCommitted {
				must(reasonOf(w.a.lastReply()) == txn.ReasonWrongShard, "the write that waited gets %v", w.a.lastReply())
				w.moveTo(w.b)
				must(w.b.s.Store().Stats().Keys == written, "b has %d of %d keys", w.b.s.Store().Stats().Keys, written)
				return
			}
		}
		must(false, "the move does not end")
	}},
	{"keys expire", "foreign-key-expires load-drops-expiry", func(w *moving) {
		work := writes("{m}a", "{m}b")
		work.Writes[0].Expiry, work.Writes[1].Expiry = -txn.Expiry(wire.Second), -txn.Expiry(60*wire.Second)
		w.a.log(wire.KindSubmit, w.a.submit(work))
		before, _ := w.a.s.Store().Latest([]byte("{m}b"))
		w.releaseTo(w.b)
		w.pass(2 * wire.Second)
		w.a.log(wire.KindSweep, &twopc.Sweep{Until: txn.Timestamp(w.now)}) // as in old logs, it names no keys
		must(w.a.Stats().ExpiredKeys+w.b.Stats().ExpiredKeys == 0, "a key expires at a shard that does not own it")
		w.moveTo(w.b)
		w.pass(wire.Second)
		w.b.shows("b=v")
		after, _ := w.b.s.Store().Latest([]byte("{m}b"))
		must(after.Expires == before.Expires && after.Steady != 0, "the expiry was %+v, and is %+v", before, after)
	}},
	{"the source's clocks are ahead", "load-leaves-clock", func(w *moving) {
		w.a.ahead = txn.Timestamp(wire.Second)
		first := w.a.write("a=1")
		w.moveTo(w.b)
		must(w.b.write("a=2") > first, "a later write has an earlier time")
	}},
	{"the target's clocks are ahead", "finish-leaves-clock", func(w *moving) {
		w.b.ahead = txn.Timestamp(wire.Second)
		w.moveTo(w.b)
		must(w.a.s.Clock() > w.b.s.Clock(), "there is a time at which a backup of neither shard has the keys")
	}},
}
