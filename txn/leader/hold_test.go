package leader

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
)

// holdScenarios are the rules about answers and disks. Each returns what is wrong.
var holdScenarios = []struct {
	mutant string
	play   func(*testing.T) string
}{
	{"yes-not-held", func(t *testing.T) string {
		return behindDisks(t).holds("yes", func(o *one) { o.send(wire.KindPrepare, among(1, writes("k"), 5)) })
	}},
	{"no-not-held", func(t *testing.T) string {
		o := behindDisks(t)
		stale := o.saw("x")
		o.log(append([]byte{byte(wire.KindSubmit)}, submitHere(9, writes("x"))...))
		return o.holds("no", func(o *one) { o.send(wire.KindPrepare, among(1, join(stale, writes("k")), 5)) })
	}},
	{"commit-not-held", func(t *testing.T) string {
		return preparedOnDisks(t).holds("committed", func(o *one) { o.send(wire.KindCommit, commit(1)) })
	}},
	{"abort-not-held", func(t *testing.T) string {
		return preparedOnDisks(t).holds("aborted", func(o *one) { o.send(wire.KindAbort, abort(1)) })
	}},
	{"resolve-not-held", func(t *testing.T) string {
		return behindDisks(t).holds("refused", func(o *one) { o.send(wire.KindResolve, resolveHere(1)) })
	}},
	{"inquiry-not-held", func(t *testing.T) string {
		return behindDisks(t).holds("refused", func(o *one) { o.askedBy(twopc.Inquiry{Generation: 2, Session: opened, ID: tid(1)}) })
	}},
	{"lost-not-held", func(t *testing.T) string {
		return behindDisks(t).holds("lost", func(o *one) { o.askedBy(twopc.Inquiry{Generation: 1, Session: 1, ID: tid(1)}) })
	}},
	{"failed-proposal-not-held", failedProposalsWait},
	{"failure-in-unwritten-view", failuresWaitForTheView},
	{"early-no-before-disks", earlyNoNeedsDisks},
	{"held-outlives-term", heldEndsWithTerm},
	{"awaited-vote-is-final", awaitedVotes},
	{"old-client-decides-early", earlyWithFiveReplicas},
}

func TestAnswersWaitForDisks(t *testing.T) {
	for _, s := range holdScenarios {
		if wrong := s.play(t); wrong != "" {
			t.Errorf("%s: %s", s.mutant, wrong)
		}
	}
}

// behindDisks returns a leader whose disks lack the last applied entry.
func behindDisks(t *testing.T) *one {
	o := newPeer(t)
	o.SetDiskOp(o.s.Applied() - 1)
	return o
}

// preparedOnDisks returns a leader whose disks have the yes-vote for transaction 1.
func preparedOnDisks(t *testing.T) *one {
	o := behindDisks(t)
	o.send(wire.KindPrepare, among(1, writes("k"), 5))
	o.flush()
	o.said(o.s.Applied())
	return o
}

func (o *one) askedBy(q twopc.Inquiry) {
	o.Inquiry(o.now, peer, enc(&q))
	o.takeReady()
}

// said lets the disks reach an op, and returns the answers since the last call.
func (o *one) said(disk wire.Op) (all []string) {
	o.SetDiskOp(disk)
	o.takeReady()
	for _, r := range o.replies {
		var q twopc.InquiryReply
		switch {
		case r.Kind == wire.KindRefusal:
			all = append(all, o.refusal(r).Reason.String())
		case r.Kind == wire.KindInquiryReply && twopc.InquiryReplyBody.Decode(r.Body, &q) == nil:
			all = append(all, q.Status.String())
		case o.txnReply(r).Provisional:
			all = append(all, "provisional "+o.txnReply(r).Status.String())
		default:
			all = append(all, o.txnReply(r).Status.String())
		}
	}
	o.replies = nil
	return all
}

// holds makes a request twice, so that the log answers one and the record the other. Both answers
// must wait for the disks.
func (o *one) holds(want string, request func(*one)) string {
	request(o)
	o.flush()
	request(o)
	o.flush()
	if got := o.said(o.s.Applied() - 1); len(got) > 0 {
		return fmt.Sprintf("%q before the disks have the entry", got)
	}
	if all, _ := o.AwaitedOps(); all != o.s.Applied() {
		return fmt.Sprintf("the leader waits for op %d, and op %d is applied", all, o.s.Applied())
	}
	if got := o.said(o.s.Applied()); !slices.Equal(got, []string{want, want}) {
		return fmt.Sprintf("%q, want %s twice", got, want)
	}
	return ""
}

// provisionally returns a Prepare that asks for a provisional vote.
func provisionally(seq uint64, w txn.Work) []byte {
	var p twopc.Prepare
	_ = twopc.PrepareBody.Decode(among(seq, w, 5), &p)
	p.Provisional = true
	return enc(&p)
}

func heldEndsWithTerm(t *testing.T) string {
	o := behindDisks(t)
	o.send(wire.KindPrepare, among(1, writes("k"), 5))
	o.flush()
	o.Follow(4)
	if got := o.said(o.s.Applied()); len(got) > 0 {
		return fmt.Sprintf("%q after the end of the term", got)
	}
	return ""
}

// A leader repeats a vote when a request waits for it. That is no way around the disks.
func awaitedVotes(t *testing.T) string {
	for _, body := range [][]byte{among(1, writes("k"), 5), provisionally(1, writes("k"))} {
		o := behindDisks(t)
		o.send(wire.KindPrepare, body)
		o.flush()
		o.Request(o.now, bob, wire.KindSubmit, submitHere(2, writes("k")))
		for _, r := range o.Ready().Replies {
			if m := o.txnReply(r); !m.Provisional {
				return fmt.Sprintf("%+v before the disks have the vote", m)
			}
		}
		if _, urgent := o.AwaitedOps(); urgent != o.s.Applied() {
			return "a request waits for the vote, and its write is not urgent"
		}
	}
	return ""
}

func earlyWithFiveReplicas(t *testing.T) string {
	for _, c := range []struct {
		replicas   int
		full, want bool
	}{{3, false, true}, {5, false, false}, {5, true, true}, {7, false, true}, {9, false, false}} {
		o := newEarly(t)
		o.Propose(o.now, alice, o.proposal(wire.KindSubmit, enc(&txn.Submit{ID: tid(2), Session: 1, Work: writes("k"), FullQuorum: c.full})))
		o.Logged(2, Terms{View: 3, Incarnations: make([]wire.Incarnation, c.replicas)})
		if got := len(o.Ready().Replies) > 0; got != c.want {
			return fmt.Sprintf("%+v: early reply %v", c, got)
		}
	}
	return ""
}

func TestOnlyAProvisionalVoteComesBeforeTheDisks(t *testing.T) {
	o := behindDisks(t)
	disk := o.s.Applied()
	o.send(wire.KindSubmit, submitHere(1, writes("single")))
	o.send(wire.KindPrepare, provisionally(2, writes("k")))
	o.flush()
	if got := o.said(disk); !slices.Equal(got, []string{"committed", "provisional yes"}) {
		t.Errorf("before the write: %q", got)
	}
	if all, urgent := o.AwaitedOps(); all != o.s.Applied() || urgent != 0 {
		t.Errorf("the leader waits for op %d, urgently for %d", all, urgent)
	}
	if got := o.said(o.s.Applied()); !slices.Equal(got, []string{"yes"}) {
		t.Errorf("after the write: %q", got)
	}
	// With sync or memory, the disk op is never behind.
	o.SetDiskOp(o.s.Applied() + 1)
	o.send(wire.KindPrepare, provisionally(3, writes("other")))
	o.flush()
	if got := o.said(o.s.Applied()); !slices.Equal(got, []string{"yes"}) {
		t.Errorf("with the entry on disk: %q", got)
	}
}

func TestTheOnlyAnswerIsUrgent(t *testing.T) {
	for kind, body := range map[wire.Kind][]byte{wire.KindPrepare: among(1, writes("k"), 5), wire.KindResolve: resolveHere(1)} {
		o := behindDisks(t)
		o.send(kind, body)
		o.flush()
		if _, urgent := o.AwaitedOps(); urgent != o.s.Applied() {
			t.Errorf("%v: the write is not urgent", kind)
		}
	}
}

func TestDisksThatHangAreExplainedAndBoundTheAnswers(t *testing.T) {
	o := preparedOnDisks(t)
	disk := o.s.Applied()
	o.send(wire.KindCommit, commit(1))
	o.flush()
	o.now = o.now.Add(times.SlowDisks)
	o.send(wire.KindCommit, commit(1))
	if got := o.said(disk); !slices.Equal(got, []string{txn.ReasonWaited.String()}) {
		t.Errorf("a repeated request gets %q", got)
	}
	for range maxHeld {
		o.replyFromDisk(wire.Caller{Addr: alice}, wire.KindTxnReply, func(b []byte) []byte { return append(b, 0) })
	}
	if n := o.Stats().Held; n != maxHeld {
		t.Errorf("%d answers are held", n)
	}
}

// A client that was told "committed" does not conflict with that transaction while it waits for
// disks. Another client's Prepare waits no longer than before.
func TestAPrepareWaitsForTheEarlierOneOfItsClient(t *testing.T) {
	o := behindDisks(t)
	o.send(wire.KindPrepare, provisionally(2, join(o.saw("read"), writes("written"))))
	o.flush()
	o.send(wire.KindPrepare, provisionally(3, writes("written")))
	o.send(wire.KindPrepare, provisionally(4, writes("read")))
	o.send(wire.KindPrepare, provisionally(1, writes("written")))
	for range 10 {
		o.pass(times.DefaultLockTimeout)
	}
	o.wantPending(1)
	o.flush()
	o.send(wire.KindCommit, commit(2))
	o.flush()
	o.wantPrepared(3, 4)
}

func TestThatSlowDisksAreNoDebtOfTheClient(t *testing.T) {
	for _, c := range []struct{ ownLate, otherLate bool }{{false, false}, {true, false}, {false, true}} {
		o := behindDisks(t)
		o.send(wire.KindPrepare, among(1, writes("k"), 5))
		o.flush()
		if !c.ownLate {
			o.said(o.s.Applied())
		}
		o.askedBy(twopc.Inquiry{Generation: 2, Session: opened, ID: tid(1)})
		o.recovery.Contended(o.now)
		o.pass(times.DefaultRecoverAfter)
		o.SetDiskOp(o.s.Applied())
		o.found(5, twopc.InquiryReply{ID: tid(1), Status: txn.StatusYes, Late: c.otherLate})
		var answer twopc.InquiryReply
		if err := twopc.InquiryReplyBody.Decode(o.replies[len(o.replies)-1].Body, &answer); err != nil || answer.Late != c.ownLate {
			t.Errorf("%+v: the other shard gets %+v, %v", c, answer, err)
		}
		o.flush()
		if owes := o.recovery.Debt(o.now, alice) > 0; o.record(1).Status != txn.StatusCommitted || owes == (c.ownLate || c.otherLate) {
			t.Errorf("%+v: %v, in debt: %v", c, o.record(1).Status, owes)
		}
	}
}
