package leader

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/turn"
	"github.com/anodekv/anode/txn/twopc"
)

// story is a scenario that panics unless it goes as told, with the mutants that make it do so.
type story struct {
	name, mutants string
	play          func(*testing.T)
}

func see(holds bool, what string) {
	if !holds {
		panic("it is not so that " + what)
	}
}

func TestStories(t *testing.T) {
	for _, s := range slices.Concat(turnStories, readerStories, overloadStories, memoryStories) {
		if wrong := mutant.Complaint(func() { s.play(t) }); wrong != "" {
			t.Errorf("%s (%s): %s", s.name, s.mutants, wrong)
		}
	}
}

func spansOf(keys string) (s turn.Spans) {
	for key := range strings.FieldsSeq(keys) {
		s = append(s, turn.Prefix([]byte(key)))
	}
	return s
}

// take asks for a turn at some prefixes. Its rank is also the nonce.
func (o *one) take(rank uint64, purpose turn.Purpose, stable, written string) {
	o.send(wire.KindRead, enc(&txn.ReadRequest{Nonce: rank, Turn: rank, Purpose: purpose, Stable: spansOf(stable), Written: spansOf(written)}))
}

// grants expects that these turns were granted since the last call.
func (o *one) grants(want ...uint64) {
	var got []uint64
	for _, reply := range o.replies {
		if r := new(txn.ReadReply); reply.Kind == wire.KindReadReply && txn.ReadReplyBody.Decode(reply.Body, r) == nil && r.Granted {
			got = append(got, r.Nonce)
		}
	}
	o.replies = nil
	see(slices.Equal(got, want), fmt.Sprint(want, " are granted, but ", got))
}

func (o *one) submitIn(rank, seq uint64, work ...txn.Work) {
	o.send(wire.KindSubmit, enc(&txn.Submit{ID: tid(seq), Session: 1, LowWater: 1, Work: join(work...), Turn: rank}))
	o.flush()
}

func (o *one) prepareIn(rank, seq uint64, work ...txn.Work) {
	var p twopc.Prepare
	see(twopc.PrepareBody.Decode(prepare(seq, join(work...)), &p) == nil, "a Prepare is decoded")
	p.Turn = rank
	o.send(wire.KindPrepare, enc(&p))
	o.flush()
}

func (o *one) after(d wire.Duration) {
	o.pass(d)
	o.flush()
}

// says expects the last answer about a transaction. Status 0 means none.
func (o *one) says(seq uint64, status txn.Status, blocked bool) {
	var last txn.TxnReply
	for _, r := range o.replies {
		if r.Kind == wire.KindTxnReply && o.txnReply(r).ID.Seq == seq {
			last = o.txnReply(r)
		}
	}
	see(last.Status == status && last.Blocked == blocked, fmt.Sprintf("%d is %v, blocked %v: %+v", seq, status, blocked, last))
}

var turnStories = []story{
	{"the oldest goes first, and its commit passes the turn on", "turn-outlives-commit", func(t *testing.T) {
		o := newOne(t)
		for _, rank := range []uint64{10, 30, 20} {
			o.take(rank, turn.ForAttempt, "a", "a")
		}
		see(o.refusal(o.replies[1]).Reason == txn.ReasonQueued, "a client learns that it waits")
		o.grants(10)
		o.submitIn(10, 1, writes("a"))
		o.grants(20)
		o.take(20, txn.PurposeEnd, "", "")
		o.grants(30)
	}},
	{"turns that only read, or only write blindly, go together", "", func(t *testing.T) {
		o := newOne(t)
		o.take(1, turn.ForAttempt, "a", "b")
		o.take(2, turn.ForAttempt, "a", "b")
		o.grants(1, 2)
	}},
	{"nobody waits for a younger turn", "older-yields", func(t *testing.T) {
		o := newOne(t)
		o.take(20, turn.ForAttempt, "a", "a")
		o.take(10, turn.ForAttempt, "a", "a")
		o.grants(20, 10)
		o.prepareIn(20, 1, writes("a"))
		o.says(1, txn.StatusRefused, true)
		o.prepareIn(10, 2, writes("a"))
		o.says(2, txn.StatusYes, false)
	}},
	{"a put waits briefly, and goes before the next turn", "turn-bars-nobody puts-wait-for-all-turns", func(t *testing.T) {
		o := newOne(t)
		o.take(1, turn.ForAttempt, "a", "a")
		o.take(2, turn.ForAttempt, "a", "a")
		o.submitIn(0, 1, writes("a1"))
		o.says(1, 0, false)
		o.grants(1)
		o.take(1, txn.PurposeEnd, "", "")
		o.flush()
		o.says(1, txn.StatusCommitted, false)
		o.submitIn(0, 2, writes("a2"))
		o.after(times.DefaultLockTimeout)
		o.says(2, txn.StatusRefused, true)
		see(!o.has("a2"), "the refused put has no effect")
	}},
	{"what a turn will outdate is not just blocked", "", func(t *testing.T) {
		o := newOne(t)
		o.take(1, turn.ForAttempt, "a", "a")
		o.submitIn(0, 1, o.scanned("a", "c"), deletes("b"))
		o.says(1, txn.StatusRefused, false)
		o.submitIn(0, 2, o.saw("a"), writes("x"))
		o.says(2, txn.StatusCommitted, false)
	}},
	{"a lock only blocks those that have not read its key", "lock-is-conflict", func(t *testing.T) {
		o := newOne(t)
		o.prepareIn(0, 1, writes("a"))
		o.prepareIn(0, 2, o.saw("b"), writes("a"))
		o.prepareIn(0, 3, o.saw("a"), writes("c"))
		o.after(times.DefaultLockTimeout)
		o.says(2, txn.StatusNo, true)
		o.says(3, txn.StatusNo, false)
	}},
	{"a run begins after the earlier writers", "turn-overtakes-log turn-overtakes-locks", func(t *testing.T) {
		o := newOne(t)
		o.send(wire.KindPrepare, prepare(1, writes("a")))
		o.take(1, turn.ForAttempt, "a", "")
		o.flush()
		o.grants()
		o.do(wire.KindCommit, commit(1))
		o.grants(1)
	}},
	{"a command behind a Commit gets no early reply", "early-behind-commit", func(t *testing.T) {
		o := newExpiring(t)
		old := o.saw("a")
		o.prepareIn(1, 10, writes("a"))
		o.send(wire.KindCommit, commit(10))
		see(o.early(wire.KindSubmit, submit(11, join(old, writes("b")))) == 0, "it gets none")
		see(len(o.pending) == 2, "it is logged")
		o.flush()
		o.says(11, txn.StatusNo, false)
	}},
	{"the locks of the last leader are not old", "inherited-lock-is-old", func(t *testing.T) {
		o := newOne(t)
		o.now = wire.Time(wire.Second)
		o.prepareIn(0, 1, writes("a"))
		o.Lead(o.now, 6)
		o.take(1, turn.ForCommit, "a", "a")
		o.grants(1)
	}},
	{"a Sweep for which the log has no room pauses", "refused-sweep-spins", func(t *testing.T) {
		o := newExpiring(t)
		var keys []string
		for i := range 5000 {
			keys = append(keys, fmt.Sprint("a", i))
		}
		o.submitIn(0, 100, expiring(txn.Timestamp(wire.Millisecond), keys...))
		o.take(1, turn.ForAttempt, "a", "")
		o.pass(2 * times.SweepInterval)
		o.now = o.now.Add(25 * wire.Millisecond)
		o.take(1, txn.PurposeEnd, "", "")
		o.NotProposed(o.pending[0])
		o.takeReady()
		see(len(o.pending) == 1, "no time has passed")
	}},
	{"a coordinator that takes only final votes learns of a waiter, too", "", func(t *testing.T) {
		o := newOne(t)
		o.SetDiskOp(o.s.Applied())
		o.prepareIn(0, 1, writes("a"))
		o.prepareIn(0, 2, writes("a"))
		see(len(o.awaited) == 0, "no vote leaves before the disks have it")
		o.SetDiskOp(o.s.Applied())
		o.takeReady()
		see(len(o.awaited) == 1, "it is told")
	}},
	{"no command follows a forged Commit", "follows-forged-commit", func(t *testing.T) {
		o := newOne(t)
		o.prepareIn(0, 1, writes("a"))
		o.submitIn(0, 2, writes("a"))
		o.do(wire.KindCommit, enc(&twopc.Commit{ID: tid(1), Secret: twopc.Secret{9}}))
		o.says(2, 0, false)
	}},
	{"a Sweep spares the keys that it names", "", func(t *testing.T) {
		o := newOne(t)
		o.submitIn(0, 1, expiring(due, "a\xff", "b"))
		o.logAt(due, participant.Encode(wire.KindSweep, enc(&twopc.Sweep{Until: due, Spared: string(enc(new(spansOf("a\xff"))))})))
		see(!o.has("b") && o.has("a\xff"), "all replicas delete the same keys")
	}},
	{"a commit waits for them in its turn", "turn-waits-briefly", func(t *testing.T) {
		o := newOne(t)
		o.prepareIn(0, 1, writes("a"))
		o.take(1, turn.ForCommit, "a", "a")
		o.grants(1)
		o.prepareIn(1, 2, writes("a"))
		o.after(3 * times.DefaultLockTimeout)
		o.do(wire.KindCommit, commit(1))
		o.says(2, txn.StatusYes, false)
	}},
	{"a transaction in doubt stops only its own keys", "turn-waits-for-doubt", func(t *testing.T) {
		o := newPeer(t)
		o.do(wire.KindPrepare, among(2, writes("a1"), 5))
		o.after(times.DefaultRecoverAfter)
		o.take(1, turn.ForTimestamp, "a", "")
		o.send(wire.KindSubmit, submitHere(3, writes("a2")))
		o.flush()
		o.says(3, txn.StatusCommitted, false)
	}},
	{"also if the turn has begun to wait before the doubt", "turn-outwaits-doubt", func(t *testing.T) {
		o := newPeer(t)
		o.do(wire.KindPrepare, among(2, writes("a1"), 5))
		o.after(times.DefaultRecoverAfter * 3 / 4)
		o.take(1, turn.ForTimestamp, "a", "")
		o.after(times.DefaultRecoverAfter / 4)
		o.take(1, turn.ForTimestamp, "a", "") // the retransmission
		o.send(wire.KindSubmit, submitHere(3, writes("a2")))
		o.flush()
		o.says(3, txn.StatusCommitted, false)
	}},
	{"a moment waits for an older commit, and for no run", "moment-waits-for-run moment-yields", func(t *testing.T) {
		o := newOne(t)
		o.take(1, turn.ForAttempt, "a", "a")
		o.take(2, turn.ForCommit, "b", "b")
		o.take(3, turn.ForTimestamp, "a", "")
		o.take(4, turn.ForTimestamp, "b", "")
		o.grants(1, 2, 3)
		o.prepareIn(3, 1, o.scanned("a", "b"))
		o.says(1, txn.StatusYes, false)
	}},
	{"dead clients delay the others once", "turn-never-expires dead-keep-places", func(t *testing.T) {
		o := newOne(t)
		for rank := range uint64(5) {
			o.take(rank+1, turn.ForAttempt, "a", "a")
		}
		o.after(times.DefaultRecoverAfter - 1)
		o.take(1, txn.PurposeAlive, "", "")
		o.after(times.DefaultRecoverAfter - 1)
		o.take(5, turn.ForAttempt, "a", "a")
		o.grants(1)
		o.after(1)
		o.grants(5)
	}},
	{"a late copy gets no turn", "late-copy-takes-turn", func(t *testing.T) {
		o := newOne(t)
		o.take(1, turn.ForAttempt, "a", "a")
		o.submitIn(1, 1, writes("a"))
		o.take(1, turn.ForAttempt, "a", "a")
		o.grants(1)
	}},
	{"a user has turns at its own keys, and yields like others", "turn-beyond-rights refusal-without-credential", func(t *testing.T) {
		o := newGuarded(t)
		o.as(billing, wire.KindRead, &txn.ReadRequest{Nonce: 1, Turn: 1, Purpose: turn.ForAttempt, Stable: []txn.Range{{}}})
		o.as(everyKey, wire.KindRead, &txn.ReadRequest{Turn: 1, Purpose: txn.PurposeEnd})
		o.as(everyKey, wire.KindSubmit, o.submitOf(everyKey, writes("tax/a")))
		o.as(everyKey, wire.KindSubmit, o.submitOf(everyKey, writes("price/a")))
		o.after(times.DefaultLockTimeout)
		see(o.has("tax/a") && !o.has("price/a"), "only the user's keys are stable")
	}},
	{"expiry waits for one turn", "expiry-spoils-turn", func(t *testing.T) {
		o := newExpiring(t)
		o.submitIn(0, 100, expiring(txn.Timestamp(wire.Millisecond), "a"))
		o.take(1, turn.ForAttempt, "a", "")
		o.pass(2 * times.SweepInterval)
		o.take(2, turn.ForAttempt, "a", "")
		see(len(o.pending) == 0, "the key stays")
		o.take(1, txn.PurposeEnd, "", "")
		o.pass(times.SweepInterval)
		see(len(o.pending) == 1, "the key expires")
	}},
	{"expiry waits for the next turn if the last one has saved the key", "", func(t *testing.T) {
		o := newExpiring(t)
		for _, rank := range []uint64{1, 2} {
			o.submitIn(0, 100*rank, expiring(txn.Timestamp(o.now+1), "a"))
			o.take(rank, turn.ForAttempt, "a", "a")
			o.pass(2 * times.SweepInterval)
			see(len(o.pending) == 0, "the key stays")
			o.submitIn(rank, 100*rank+1, writes("a"))
			o.after(2 * times.SweepInterval)
		}
	}},
	{"transactions that yield do not fill their session", "refusals-pile-up", func(t *testing.T) {
		o := newOne(t)
		o.take(1, turn.ForAttempt, "a", "a")
		o.prepareIn(0, 1, writes("a"))
		o.send(wire.KindSubmit, enc(&txn.Submit{ID: tid(2), Session: 1, LowWater: 2, Work: writes("a")}))
		o.after(times.DefaultLockTimeout)
		o.says(2, txn.StatusRefused, true)
		see(o.Stats().Records == 1, "a refused Submit raises the mark")
		var p twopc.Prepare
		see(twopc.PrepareBody.Decode(prepare(3, writes("a")), &p) == nil, "a Prepare is decoded")
		p.LowWater = 3
		see(o.status(wire.KindPrepare, enc(&p)) == txn.StatusRefused, "a Prepare yields")
		see(o.record(2) == nil, "it raises the mark, too")
	}},
}
