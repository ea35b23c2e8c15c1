package participant

import (
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
)

// A new generation continues at an op that no earlier generation had. So nothing that a client read
// or opened before is taken for something of this generation, and what was before the generation is
// not known.
func TestGenerationsDoNotMix(t *testing.T) {
	s := newState()
	s.RestoreEmpty(2)
	base := wire.Generation(2).Base()
	if s.Applied() != base {
		t.Fatalf("begins at op %d, the generation at %d", s.Applied(), base)
	}
	s.RestoreEmpty(2) // has no effect
	s.Apply(base+1, 1000, [][]byte{Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: 1, First: 1}))}, nil)
	s.RestoreEmpty(2)
	if s.Applied() != base+1 {
		t.Fatalf("op %d after one entry", s.Applied())
	}
	if s.store.Horizon() < 1000 {
		t.Errorf("can be read at %d, and began at 1000", s.store.Horizon())
	}
	if absent := txn.After(7); s.store.Floor().Compare(absent) <= 0 {
		t.Errorf("an absent key read at %v, in another generation, can be validated", absent)
	}
	if absent := txn.After(base + 1); s.store.Floor().Compare(absent) > 0 {
		t.Errorf("an absent key read at %v, in this generation, cannot be validated", absent)
	}
}

// continued returns the state of a shard that has lost its data, except for one replica's copy,
// with which a generation has begun. Transaction 1 has written a, and 2 is prepared on b. What
// followed is lost.
func continued(t failer) *one {
	o := newOne(t)
	o.want(o.status(wire.KindSubmit, submit(1, writes("a"))), txn.StatusCommitted, "before")
	o.want(o.status(wire.KindPrepare, prepare(2, writes("b"))), txn.StatusYes, "before")
	o.RestoreCopy(wire.Generation(1).Base()+1, nil)
	return o
}

// A generation that begins with a copy has the data of the copy. An earlier request is answered
// from its record and not executed a second time. If the copy has no record of it, it is not
// executed at all. Prepared transactions can be settled.
func TestAGenerationBeginsWithACopy(t *testing.T) {
	o := continued(t)
	base := wire.Generation(1).Base()
	if o.Applied() != base+1 || !o.has("a") || o.has("b") {
		t.Errorf("applied %d, a %v, b %v", o.Applied(), o.has("a"), o.has("b"))
	}
	o.Apply(base+2, 1<<40, nil, nil)
	if o.Apply(base+3, 1<<41, nil, nil); o.store.Horizon() != 1<<40 {
		t.Errorf("can be read from %d on, and the generation began at %d", o.store.Horizon(), 1<<40)
	}
	o.want(o.status(wire.KindSubmit, submit(1, writes("a"))), txn.StatusCommitted, "a late copy of what had committed")
	if at := o.Value([]byte("a")).At; at.Op > base {
		t.Errorf("it was executed again, at %v", at)
	}
	o.want(o.status(wire.KindSubmit, submit(3, writes("c"))), txn.StatusExpired, "what the copy does not know")
	o.want(o.status(wire.KindPrepare, prepare(4, writes("d"))), txn.StatusLost, "the same, over several shards")
	o.want(o.status(wire.KindCommit, commit(4)), txn.StatusLost, "its outcome")
	o.want(o.status(wire.KindResolve, resolve(4)), txn.StatusLost, "a question about it")
	o.wantPrepared(2)
	o.want(o.status(wire.KindPrepare, prepare(2, writes("b"))), txn.StatusYes, "a vote is not withdrawn")
	o.want(o.status(wire.KindCommit, commit(2)), txn.StatusCommitted, "what was prepared")
	if !o.has("b") || o.has("c") || o.alarms != 0 {
		t.Errorf("b %v, c %v, %d alarms", o.has("b"), o.has("c"), o.alarms)
	}

	r := o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1}))
	if r.Session != base+1 {
		t.Errorf("the first request for the session, which was not answered then: %+v", r)
	}
	own := enc(&txn.Submit{ID: tid(5), Session: r.Session, LowWater: 1, Work: join(o.saw("a", "x"), writes("e"))})
	o.want(o.status(wire.KindSubmit, own), txn.StatusCommitted, "in that session")
}

// What a client has read before the loss and commits afterwards is validated. If it found a key
// absent, the key may have been written in the lost end.
func TestReadsFromBeforeACopy(t *testing.T) {
	for name, c := range map[string]struct {
		seen txn.Work
		want txn.Status
	}{
		"a version that is there":   {txn.Work{Reads: []txn.Read{{Key: []byte("a"), Found: true, At: txn.Position{Op: 2}}}}, txn.StatusCommitted},
		"a version that is lost":    {txn.Work{Reads: []txn.Read{{Key: []byte("a"), Found: true, At: txn.Position{Op: 9}}}}, txn.StatusNo},
		"a key that was absent":     {txn.Work{Reads: []txn.Read{{Key: []byte("x"), At: txn.After(9)}}}, txn.StatusNo},
		"a range in the lost end":   {txn.Work{Ranges: []txn.Range{{Start: []byte("a"), End: []byte("b"), At: txn.After(9)}}}, txn.StatusNo},
		"a range before the copy's": {txn.Work{Ranges: []txn.Range{{Start: []byte("a"), End: []byte("b"), At: txn.After(2)}}}, txn.StatusNo},
	} {
		o := continued(t)
		r := o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 10}))
		body := enc(&txn.Submit{ID: tid(11), Session: r.Session, LowWater: 10, Work: join(c.seen, writes("z"))})
		o.want(o.status(wire.KindSubmit, body), c.want, name)
	}
}

// The other replicas of the shard get a snapshot of the copy, and with it the generation.
func TestASnapshotHasItsGeneration(t *testing.T) {
	o := continued(t)
	other := newState()
	other.RestoreEmpty(1)
	staging := other.Stage()
	for n, cursor := o.Snapshot(), []byte(nil); ; {
		data, next, last, err := n.Piece(cursor, 100)
		if err == nil {
			err = staging.Add(data)
		}
		if err != nil {
			t.Fatal(err)
		}
		if cursor = next; last {
			break
		}
	}
	other.Restore(staging)
	if other.Hash() != o.Hash() || other.Generation() != 1 || len(other.Prepared()) != 1 {
		t.Errorf("generation %d, prepared %v", other.Generation(), other.Prepared())
	}
}

// Nobody settles a transaction among the participants before it is frozen at all of them.
func TestAFrozenTransactionIgnoresItsCoordinator(t *testing.T) {
	o := frozen(t)
	o.want(o.status(wire.KindCommit, commit(1)), txn.StatusYes, "a commit")
	o.want(o.status(wire.KindSettle, enc(&twopc.Settle{ID: tid(1), Commit: true, Because: 5})), txn.StatusYes, "an outcome from before")
	o.want(o.status(wire.KindSettle, enc(&twopc.Settle{ID: tid(1), Frozen: true})), txn.StatusAborted, "an outcome for a frozen transaction")
	o.want(o.status(wire.KindCommit, commit(1)), txn.StatusLost, "a late commit")
	o.checkSums()
}

// frozen returns a state with a transaction that is prepared and frozen.
func frozen(t failer) *one {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, writes("k"))), txn.StatusYes, "prepare")
	if r := o.do(wire.KindResolve, enc(&twopc.Resolve{ID: tid(1), Freeze: true})); r.Status != txn.StatusYes || !r.Frozen {
		o.t.Errorf("frozen: %+v", r)
	}
	return o
}

// cutAt returns the body of a Rollback from a time on.
func cutAt(at txn.Timestamp) []byte {
	return enc(&twopc.Rollback{Cuts: []txn.Timestamp{twopc.Never, at}})
}

// afterPowerCut returns the state of a shard that has lost its end, and has to roll back. Each
// transaction has written or prepared the key of its number. Transaction 3, over several shards,
// has committed at time 300.
func afterPowerCut(t failer) *one {
	o := newOne(t)
	at := func(time txn.Timestamp, kind wire.Kind, body []byte) {
		o.Apply(o.Applied()+1, time, [][]byte{Encode(kind, body)}, nil)
	}
	at(10, wire.KindLevel, enc(&twopc.Level{To: feature.Rollback}))
	at(100, wire.KindSubmit, submit(1, writes("1", "both")))
	at(200, wire.KindPrepare, prepare(2, writes("2")))
	at(250, wire.KindPrepare, prepare(3, writes("3")))
	at(300, wire.KindCommit, enc(&twopc.Commit{ID: tid(3), Time: 300, Secret: ours.commit}))
	at(400, wire.KindSubmit, submit(4, join(writes("4", "both"), deletes("1"))))
	at(500, wire.KindPrepare, prepare(5, writes("5")))
	o.RestoreCopy(wire.Generation(1).Base()+1, nil)
	return o
}

// A rollback restores what the shard held at that time. What it removes counts as lost, and nobody
// is told that it has committed.
func TestARollbackRestoresThePast(t *testing.T) {
	o := afterPowerCut(t)
	if e := o.Ending(); !o.RollbackDue() || e.Time != 500 || len(e.Prepared) != 2 || len(o.EndingCommits()) != 1 {
		t.Fatalf("%+v, recent %+v", e, o.EndingCommits())
	}
	o.do(wire.KindRollback, cutAt(300))
	if !o.has("1") || o.has("3") || o.has("4") || o.Value([]byte("both")).At.Op != 3 || o.RollbackDue() {
		t.Errorf("1 %v, 3 %v, 4 %v, both of %v", o.has("1"), o.has("3"), o.has("4"), o.Value([]byte("both")).At)
	}
	if n := o.Stats(); n.RolledBack != 4 || n.Alarms > 0 {
		t.Errorf("%+v", n)
	}
	o.wantPrepared(2)
	o.checkSums()
	o.want(o.status(wire.KindSubmit, submit(1, writes("1", "both"))), txn.StatusCommitted, "what remains")
	o.want(o.status(wire.KindSubmit, submit(4, join(writes("4", "both"), deletes("1")))), txn.StatusExpired, "what was removed")
	o.want(o.status(wire.KindCommit, enc(&twopc.Commit{ID: tid(3), Time: 300, Secret: ours.commit})), txn.StatusLost, "the same, over several shards")
	o.want(o.status(wire.KindPrepare, prepare(5, writes("5"))), txn.StatusLost, "a vote that was removed")
	o.want(o.status(wire.KindCommit, enc(&twopc.Commit{ID: tid(2), Time: 300, Secret: ours.commit})), txn.StatusYes, "a commit that relies on a lost vote")
	o.do(wire.KindRollback, cutAt(50)) // has no effect
	if !o.has("1") {
		t.Error("the shard has rolled back twice")
	}
}

// A shard that loses data again before it has rolled back gives the others the same answers. After
// the rollback it still knows the commits that remain.
func TestAnEndingDoesNotChange(t *testing.T) {
	o := afterPowerCut(t)
	before := *o.Ending()
	o.RestoreCopy(wire.Generation(2).Base()+1, nil)
	if now := o.Ending(); now.Time != before.Time || len(now.Prepared) != len(before.Prepared) {
		t.Errorf("%+v has become %+v", before, now)
	}
	o.do(wire.KindRollback, cutAt(twopc.Never))
	if time, ok := o.Committed(tid(3)); !ok || time != 300 || !o.has("3") || !o.has("4") || o.Stats().RolledBack > 0 {
		t.Errorf("committed %v at %d, 3 %v, 4 %v", ok, time, o.has("3"), o.has("4"))
	}
}

// A generation begins with transactions that were decided on the fast path and are in no log. A
// rollback keeps them, and the other shards learn that a vote is there. What was lost may have had
// their times.
func TestAGenerationBeginsWithMergedProposals(t *testing.T) {
	o := newOne(t)
	o.do(wire.KindLevel, enc(&twopc.Level{To: feature.Rollback}))
	o.Apply(o.Applied()+1, 100, [][]byte{Encode(wire.KindSubmit, submit(1, writes("1")))}, nil)
	op := wire.Generation(1).Base() + 1
	o.RestoreCopy(op, [][]byte{
		Encode(wire.KindSubmit, submit(1, writes("1"))), Encode(wire.KindSubmit, submit(2, writes("2"))), Encode(wire.KindPrepare, prepare(3, writes("3"))),
	})
	if e := o.Ending(); e.Time != 100 || len(e.Prepared) != 1 || e.Prepared[0].ID != tid(3) || e.Prepared[0].Time <= 100 {
		t.Errorf("%+v", e)
	}
	if one, two := o.Value([]byte("1")).At.Op, o.Value([]byte("2")).At.Op; one != 3 || two != op {
		t.Errorf("the writes have the ops %d and %d", one, two)
	}
	o.do(wire.KindRollback, cutAt(twopc.Never))
	o.wantPrepared(3)
	o.want(o.status(wire.KindSubmit, submit(2, writes("2"))), txn.StatusCommitted, "the client asks for the result")
	o.checkSums()
}

// mergedOnAnOldCopy returns the state of a generation whose copy ends while transaction 1 locks a.
// In the lost end, 1 has ended, and the merged transactions 2 and 3 have succeeded. The copy has
// the no of 4, which is merged, too.
func mergedOnAnOldCopy(t failer) *one {
	o := newOne(t)
	o.want(o.status(wire.KindPrepare, prepare(1, writes("a"))), txn.StatusYes, "before")
	o.want(o.status(wire.KindPrepare, prepare(4, writes("a"))), txn.StatusNo, "before")
	o.RestoreCopy(wire.Generation(1).Base()+1, [][]byte{
		Encode(wire.KindPrepare, prepare(4, writes("a"))),
		Encode(wire.KindPrepare, prepare(2, writes("a"))), Encode(wire.KindSubmit, submit(3, writes("a"))),
	})
	return o
}

// A conflict that a merged transaction meets in the copy says nothing about its first result.
func TestAMergedProposalThatFailsIsLost(t *testing.T) {
	o := mergedOnAnOldCopy(t)
	o.want(o.status(wire.KindResolve, resolve(2)), txn.StatusLost, "another participant asks")
	o.want(o.status(wire.KindCommit, commit(2)), txn.StatusLost, "the coordinator has the first vote")
	o.want(o.status(wire.KindSubmit, submit(3, writes("a"))), txn.StatusExpired, "the client asks for the result")
	o.want(o.status(wire.KindResolve, resolve(4)), txn.StatusNo, "a no of the log")
	o.wantPrepared(1)
	if o.alarms != 0 {
		t.Errorf("%d alarms", o.alarms)
	}
	o.checkSums()
}

// The list of recent commits is bounded by time. At the first feature level there is none, because
// older versions would have another state.
func TestRecentCommitsAreForgotten(t *testing.T) {
	o := newOne(t)
	commitAt := func(seq uint64, time txn.Timestamp) {
		o.Apply(o.Applied()+1, time, [][]byte{Encode(wire.KindPrepare, prepare(seq, writes("k"))), Encode(wire.KindCommit, commit(seq))}, nil)
	}
	commitAt(1, 1)
	if _, ok := o.Committed(tid(1)); ok {
		t.Error("remembered at the first level")
	}
	o.do(wire.KindLevel, enc(&twopc.Level{To: feature.Rollback}))
	commitAt(2, 100)
	commitAt(3, 100+times.RecentTime)
	commitAt(4, 200+times.RecentTime)
	for seq, want := range map[uint64]bool{2: false, 3: true, 4: true} {
		if _, ok := o.Committed(tid(seq)); ok != want {
			t.Errorf("transaction %d: %v", seq, ok)
		}
	}
	if again := newRecentCommits(o.recent.list); again.digest != o.recent.digest {
		t.Errorf("digest %x, of the list %x", o.recent.digest, again.digest)
	}
}
