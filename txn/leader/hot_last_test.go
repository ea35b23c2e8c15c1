package leader

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

var lastScenarios = []hotScenario{
	{"last Prepares wait for no other, and ask the disks at once", "last-claims last-waits-for-write", func(o *hotShard) {
		o.ask(root, wire.KindPrepare, o.last(writes("h")))
		o.ask(root, wire.KindPrepare, o.last(writes("h")))
		o.expect("logged", len(o.pending), 2)
		o.Logged(100, Terms{})
		o.expect("a write", o.Ready().Write, true)
		o.goOn()
		o.expect("the votes", o.heard(), "committed, committed")
		o.wantPrepared()
	}},
	{"other shards learn of the commit from disk, for as long as they may ask", "last-forgets-members inquiry-not-held", func(o *hotShard) {
		id := o.commitLast(writes("h"))
		o.askedBy(twopc.Inquiry{Session: o.sessions[root], ID: id})
		o.expect("at once", o.heard(), "")
		o.expect("from disk", o.writeDisks(), "committed, InquiryReply")
		o.expect("counted", o.Traffic().LastPrepares, uint64(1))
		o.as(root, wire.KindOpenSession, &txn.OpenSession{Client: id.Client, First: o.next()})
		o.expect("after the session", o.statusOf(id), committed)
	}},
	{"a refusal stops it", "", func(o *hotShard) {
		m := o.last(writes("h"))
		o.askedBy(twopc.Inquiry{Session: o.sessions[root], ID: m.ID})
		o.as(root, wire.KindPrepare, m)
		o.expect("the key", o.has("h"), false)
	}},
	{"a new generation stops it", "", func(o *hotShard) {
		m := participant.Encode(wire.KindPrepare, enc(o.last(writes("h"))))
		o.s.RestoreCopy(wire.Generation(1).Base()+1, nil)
		o.expect("the result", o.s.Apply(o.s.Applied()+1, 0, [][]byte{m}, nil)[0].Status, txn.StatusLost)
	}},
	{"it commits after the other votes, or only votes", "last-ignores-vote-time last-commits-too-early", func(o *hotShard) {
		var r txn.TxnReply
		near, far := o.last(writes("h")), o.last(writes("h"))
		near.Last += participant.MaxAhead / 2
		far.Last += 2 * participant.MaxAhead
		o.answerTo(wire.KindPrepare, near, &r)
		o.expect("a later commit", r.Status == txn.StatusCommitted && r.Time > near.Last, true)
		o.expect("far ahead", o.as(root, wire.KindPrepare, far), votedYes)
	}},
	{"an unsure version saves no validation", "unsure-read-is-proof unsure-page-is-proof only-last-is-unsure", func(o *hotShard) {
		o.as(root, wire.KindSubmit, o.submitOf(root, writes("old", "gone")))
		o.commitLast(writes("h"), deletes("gone"))
		o.expect("a copy", o.as(root, wire.KindSubmit, o.submitOf(root, o.saw("h"), writes("g"))), committed)
		for key, want := range map[string]bool{"h": false, "gone": false, "g": false, "old": true} {
			o.expect(key, o.savesValidation(key), want)
		}
		var page txn.ScanReply
		o.answerTo(wire.KindScan, &txn.ScanRequest{Nonce: o.next(), Linearizable: true}, &page)
		o.expect("a page", page.Changed > o.s.Applied(), true)
		o.writeDisks()
		o.expect("from disk", o.savesValidation("h"), true)
	}},
	{"its validation is answered from disk", "unsure-validated unsure-range-validated", func(o *hotShard) {
		o.commitLast(writes("h"))
		o.expect("another key", o.validates(o.saw("x")), "ValidateReply")
		o.expect("the key", o.validates(o.saw("h")), "")
		o.expect("a range", o.validates(o.scanned("a", "z")), "")
		o.expect("from disk", o.writeDisks(), "committed, ValidateReply, ValidateReply")
	}},
	{"so is an ordinary vote on it", "unsure-vote-is-provisional unsure-vote-is-repeated", func(o *hotShard) {
		o.commitLast(writes("h"))
		o.expect("another key", o.as(root, wire.KindPrepare, o.ordinary(writes("x"))), votedYes)
		o.expect("the key", o.as(root, wire.KindPrepare, o.ordinary(writes("h"))), "")
		o.ask(root, wire.KindRead, o.get("h"))
		o.expect("votes for a reader", len(o.awaited), 0)
		o.expect("from disk", o.writeDisks(), "committed, yes, yes")
	}},
	{"neither gets an early reply", "unsure-vote-is-early last-is-early", func(o *hotShard) {
		o.cfg.Early = func() bool { return true }
		o.commitLast(writes("h"))
		o.expect("another key", o.early(wire.KindPrepare, enc(o.ordinary(writes("x")))), votedYes)
		o.expect("the key", o.early(wire.KindPrepare, enc(o.ordinary(writes("h")))), txn.Status(0))
		o.expect("a last one", o.early(wire.KindPrepare, enc(o.last(writes("y")))), txn.Status(0))
	}},
	{"the past and watches end before it", "unsure-past-is-read unsure-change-is-watched watch-sleeps-through-disks", func(o *hotShard) {
		watch, before, after := o.watchOf("h"), o.get("h"), o.get("h")
		before.Time = o.s.Clock()
		o.commitLast(writes("h"))
		after.Time = o.s.Clock()
		o.expect("an earlier time", o.as(root, wire.KindRead, before), "ReadReply")
		o.expect("its time", o.as(root, wire.KindRead, after), "")
		o.expect("a watch", o.as(root, wire.KindWatch, watch), "")
		o.expect("from disk", o.writeDisks(), "WatchReply, ReadReply, committed")
	}},
	{"a new leader doubts it, until the log says that it is on disk", "new-leader-is-sure proof-before-disks snapshot-lacks-unproven", func(o *hotShard) {
		elect := func() {
			o.after(times.AdvanceInterval + times.ProofDelay)
			o.flush()
			o.one = o.restored()
			o.SetDiskOp(0)
			o.Lead(o.now, 4)
		}
		o.commitLast(writes("h"))
		elect()
		o.expect("without a proof", o.savesValidation("h"), false)
		o.writeDisks()
		elect()
		o.expect("with one", o.savesValidation("h"), true)
	}},
	{"it gives way to a turn at once", "last-waits-for-turn", func(o *hotShard) {
		o.queue(root, 1)
		m := o.last(writes(hotKey))
		o.as(root, wire.KindPrepare, m)
		o.expect("its status", o.statusOf(m.ID), txn.StatusRefused)
	}},
	{"it waits for no lock while others wait for its own", "last-ignores-awaited", func(o *hotShard) {
		o.as(root, wire.KindPrepare, o.ordinary(writes("h")))
		m := o.last(writes("h"))
		m.Awaited = true
		o.expect("the vote", o.as(root, wire.KindPrepare, m), "no")
	}},
}
