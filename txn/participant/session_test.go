package participant

import (
	"fmt"
	"math/rand"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

func endSession(session wire.Op, mark uint64) []byte {
	return enc(&txn.EndSession{Client: me, First: 1, Session: session, LowWater: mark})
}

// A command that names an ended session is refused and never executed again, even if it was
// executed in that session, and even if a late copy of the client's first request opens another
// session.
func TestNothingIsExecutedAgainInAnEndedSession(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindSubmit, submit(2, writes("k"))), txn.StatusCommitted, "a write")
	o.want(o.status(wire.KindEndSession, endSession(1, 3)), txn.StatusExpired, "the end")
	if len(o.sessions) != 0 || o.records != 0 {
		t.Fatalf("%d sessions and %d records are left", len(o.sessions), o.records)
	}
	late := func(when string) {
		t.Helper()
		o.want(o.status(wire.KindSubmit, submit(2, writes("k"))), txn.StatusExpired, when+": a late copy of the write")
		o.want(o.status(wire.KindSubmit, submit(3, writes("l"))), txn.StatusExpired, when+": a write that the session never had")
		o.want(o.status(wire.KindPrepare, prepare(4, writes("m"))), txn.StatusExpired, when+": a prepare")
		o.want(o.status(wire.KindEndSession, endSession(1, 3)), txn.StatusExpired, when+": a copy of the end")
		if o.has("l") || o.has("m") || o.records != 0 || o.locks.Len() != 0 || o.alarms != 0 {
			t.Errorf("%s: something was executed", when)
		}
	}
	late("ended")
	o = newOne(t)
	o.do(wire.KindSubmit, submit(2, writes("k")))
	o.do(wire.KindEndSession, endSession(1, 3))
	o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1}))
	if s := o.sessions[me]; s == nil || s.op == 1 {
		t.Fatalf("%+v: want a session opened by another op", s)
	}
	late("opened by a late copy")
	if len(o.sessions) != 1 {
		t.Error("the end of one session ended another")
	}
}

// The network may duplicate an OpenSession after the client has closed its session. The session
// that the copy opens does not know what was committed before, and must not report it as refused.
func TestALateSessionDoesNotDenyACommit(t *testing.T) {
	o := newOne(t)
	o.want(o.status(wire.KindSubmit, submit(2, writes("k"))), txn.StatusCommitted, "a write")
	o.status(wire.KindEndSession, endSession(1, 3))
	o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1}))
	for range 2 {
		o.want(o.status(wire.KindResolve, enc(&twopc.Resolve{ID: tid(2)})), txn.StatusNone, "another client's question")
	}
	if len(o.sessions) != 0 {
		t.Error("the late session is still open")
	}

	// A session that has been used is the client's own, and it refuses what it does not know.
	o = newOne(t)
	o.want(o.status(wire.KindSubmit, submit(2, writes("k"))), txn.StatusCommitted, "a write")
	o.want(o.status(wire.KindResolve, enc(&twopc.Resolve{ID: tid(3)})), txn.StatusRefused, "a question about the next transaction")
	o.want(o.status(wire.KindSubmit, submit(3, writes("l"))), txn.StatusRefused, "the next transaction")
}

// A prepared transaction outlives its session. So does a commit that others may ask about, unless
// the client has stated that all have applied it.
func TestAnEndLeavesWhatOthersNeed(t *testing.T) {
	for _, c := range []struct {
		mark    uint64
		records int
	}{{1, 1}, {3, 0}} {
		o := newOne(t)
		o.want(o.status(wire.KindPrepare, prepare(2, writes("k"))), txn.StatusYes, "a prepare")
		if c.mark == 1 {
			o.want(o.status(wire.KindEndSession, endSession(1, 1)), txn.StatusExpired, "the end")
			if len(o.Prepared()) != 1 {
				t.Fatal("a vote was withdrawn")
			}
		}
		o.want(o.status(wire.KindCommit, commit(2)), txn.StatusCommitted, "the commit")
		if c.mark != 1 {
			o.want(o.status(wire.KindEndSession, endSession(1, c.mark)), txn.StatusExpired, "the end")
		}
		if !o.has("k") || o.records != c.records || len(o.sessions) != c.records {
			t.Errorf("mark %d: %d records and %d sessions, want %d", c.mark, o.records, len(o.sessions), c.records)
		}
	}
}

// open opens a session for a client on a host.
func (o *one) open(host string, client txn.ClientID, first uint64, clears bool) Result {
	o.t.Helper()
	return o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: client, First: first, DeletesOnly: clears, Host: host}))
}

// crowded returns a state with as many sessions as there can be, but for those that admit only
// deletes.
func crowded(t *testing.T) *one {
	o := &one{t: t, State: newState()}
	var batch [][]byte
	for i := range maxSessions {
		batch = append(batch, Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: txn.ClientID(i + 1), First: 1, Host: fmt.Sprint("host", i)})))
	}
	o.log(batch...)
	return o
}

func (o *one) expire(client txn.ClientID) {
	s := o.sessions[client]
	o.log(Encode(wire.KindExpire, enc(&twopc.Expire{Client: client, Session: s.op, Used: s.lastUsed})))
}

// restored returns the state that a replica has after it received a snapshot.
func (o *one) restored() *State {
	s := newState()
	s.Restore(copyOf(o.t, rand.New(rand.NewSource(1)), o.Snapshot(), s))
	return s
}

// When all sessions are taken, a client can still delete, and nothing else. It gets a full session
// when there is one.
func TestReservedSessionsAdmitOnlyDeletes(t *testing.T) {
	const late = maxSessions + 1
	o := crowded(t)
	id := func(seq uint64) txn.ID { return txn.ID{Client: late, Seq: seq} }
	o.want(o.open("late", late, 1, false).Status, txn.StatusFull, "one session too many")
	s := o.open("late", late, 2, true)
	if again := o.open("late", late, 2, true); !s.DeletesOnly || again.Session != s.Session || !again.DeletesOnly {
		t.Fatalf("%+v, and again %+v", s, again)
	}
	submit := func(seq uint64, session wire.Op, w txn.Work) txn.Status {
		return o.status(wire.KindSubmit, enc(&txn.Submit{ID: id(seq), Session: session, Work: w}))
	}
	o.want(submit(3, s.Session, writes("k")), txn.StatusFull, "a put")
	prepared := enc(&twopc.Prepare{ID: id(4), Members: []twopc.Member{{Shard: 0, Session: s.Session}}, Work: deletes("k")})
	o.want(o.status(wire.KindPrepare, prepared), txn.StatusFull, "a part of a larger transaction")
	if o.find(id(3)) != nil || o.find(id(4)) != nil || o.has("k") || o.locks.Len() != 0 {
		t.Error("a refused transaction left something behind")
	}
	o.want(submit(5, s.Session, deletes("k")), txn.StatusCommitted, "a delete")
	o.want(o.open("late", late, 6, false).Status, txn.StatusFull, "a full session")
	o.want(submit(7, s.Session, deletes("k")), txn.StatusCommitted, "a delete after a full session was refused")

	o.expire(1)
	full := o.open("late", late, 8, true)
	if full.Session == 0 || full.DeletesOnly {
		t.Fatalf("there is room: %+v", full)
	}
	o.want(submit(9, full.Session, writes("k")), txn.StatusCommitted, "a put")
	if o.deleteSessions != 0 || len(o.sessions) != maxSessions {
		t.Errorf("%d sessions, %d for deletes", len(o.sessions), o.deleteSessions)
	}
}

// Sessions for deletes are bounded, expire like others, and are part of snapshots.
func TestSessionsForDeletesAreBounded(t *testing.T) {
	o := crowded(t)
	for i := range txn.ClientID(maxDeleteSessions) {
		if s := o.open(fmt.Sprint("late", i), maxSessions+1+i, 1, true); !s.DeletesOnly {
			t.Fatalf("session %d: %+v", i, s)
		}
	}
	o.want(o.open("late", 1<<30, 1, true).Status, txn.StatusFull, "one too many")
	if s := o.open("host4", 5, 2, true); s.Session == 0 || s.DeletesOnly {
		t.Errorf("a client with a full session opens another one: %+v", s)
	}
	if copied := o.restored(); copied.deleteSessions != maxDeleteSessions || copied.Hash() != o.Hash() {
		t.Errorf("a snapshot has %d sessions for deletes", copied.deleteSessions)
	}
	o.expire(maxSessions + 1)
	if o.deleteSessions != maxDeleteSessions-1 {
		t.Errorf("%d sessions for deletes when one has expired", o.deleteSessions)
	}
	if s := o.open("late", 1<<30, 2, true); !s.DeletesOnly {
		t.Errorf("there is room again: %+v", s)
	}
}

func TestASnapshotKeepsAnAbortThatIsOwed(t *testing.T) {
	o := newOne(t)
	o.log(Encode(wire.KindLevel, enc(&twopc.Level{To: feature.Whole})))
	o.status(wire.KindPrepare, prepare(2, writes("k")))
	o.status(wire.KindSubmit, enc(&txn.Submit{ID: tid(3), Session: 1, LowWater: 3, Unfinished: 2, Work: writes("x")}))
	to := &one{t: t, State: newState()}
	to.Restore(copyOf(t, rand.New(rand.NewSource(1)), o.Snapshot(), to.State))
	to.status(wire.KindAbort, abort(2))
	to.want(to.status(wire.KindResolve, resolve(2)), txn.StatusAborted, "the outcome below the mark")
	to.status(wire.KindEndSession, endSession(1, 3))
	if to.checkSums(); to.records > 0 {
		t.Errorf("%d records outlast the session", to.records)
	}
}
