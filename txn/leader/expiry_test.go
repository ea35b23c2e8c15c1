package leader

import (
	"fmt"
	"math"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// due is when the key k of newExpiring expires.
const due = txn.Timestamp(50 * wire.Millisecond)

func expiring(at txn.Timestamp, keys ...string) txn.Work {
	w := writes(keys...)
	for i := range w.Writes {
		w.Writes[i].Expiry = txn.Expiry(at)
	}
	return w
}

// newExpiring returns a leader with the key k. Its wall clock equals its boot-time clock.
func newExpiring(t *testing.T) *one {
	o := newEarly(t)
	o.want(o.status(wire.KindSubmit, submit(1, expiring(due, "k"))), txn.StatusCommitted, "k")
	return o
}

// sweepsAt lets time pass, and reports whether the leader proposes something.
func (o *one) sweepsAt(wall txn.Timestamp) bool {
	before := len(o.pending)
	o.now = wire.Time(wall)
	o.Tick(o.now)
	o.takeReady()
	return len(o.pending) > before
}

// flushNow applies what is proposed, with the present time.
func (o *one) flushNow() {
	batch := o.pending
	o.pending = nil
	o.logAt(txn.Timestamp(o.now), batch...)
}

func TestTheLeaderSleepsUntilAKeyIsDue(t *testing.T) {
	o := newExpiring(t)
	o.status(wire.KindSubmit, submit(2, expiring(math.MaxInt64, "late")))
	if o.sweepsAt(due - 1) {
		t.Error("a Sweep before the expiry")
	}
	if at, _ := o.NextDeadline(); at != wire.Time(due) {
		t.Errorf("the deadline is %d", at)
	}
	if !o.sweepsAt(due) || o.sweepsAt(2*due) {
		t.Fatalf("%d Sweeps, want one", len(o.pending))
	}
	o.NotProposed(o.pending[0])
	if o.pending = nil; !o.sweepsAt(3 * due) {
		t.Fatal("a Sweep that the log has refused is not repeated")
	}
	o.flushNow()
	if at, _ := o.NextDeadline(); o.has("k") || at < o.now.Add(wire.Second) {
		t.Errorf("k exists: %v; the deadline is %d", o.has("k"), at)
	}
}

// The leader dies before its Sweep is chosen, and the clock of the next one is behind. Nobody has
// seen the key absent, so it does not come back.
func TestAKeyExpiresOnlyByTheLog(t *testing.T) {
	o := newExpiring(t)
	o.logAt(2*due, participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
	o.sweepsAt(2 * due)
	o.send(wire.KindRead, enc(&txn.ReadRequest{Keys: [][]byte{[]byte("k")}}))
	var r txn.ReadReply
	if err := txn.ReadReplyBody.Decode(o.replies[len(o.replies)-1].Body, &r); err != nil || !r.Values[0].Found || r.Values[0].Expires != due {
		t.Fatalf("%+v, %v", r, err)
	}
	next := o.restored()
	next.Lead(0, 4)
	if next.sweepsAt(due-1) || !next.sweepsAt(due) {
		t.Fatal("the next leader does not sweep by its own wall clocks")
	}
	if next.flushNow(); next.has("k") {
		t.Error("k has survived")
	}
	if v := next.s.Value([]byte("k")); next.shard.LastChange([]byte("k"), &v) != next.s.Applied() {
		t.Error("a read-only transaction would not notice the change")
	}
}

func TestEarlyRepliesBehindASweep(t *testing.T) {
	for _, key := range []string{"k", "later", "other"} {
		for _, reads := range []bool{true, false} {
			o := newExpiring(t)
			o.status(wire.KindSubmit, submit(2, join(expiring(due+1, "later"), writes("other"))))
			work := txn.Work{Writes: []txn.Write{{Key: []byte(key), Op: txn.OpIfEqual, Old: []byte("v")}}}
			if reads {
				work = join(o.saw(key), writes("x"))
			}
			early, final := txn.StatusCommitted, txn.StatusCommitted
			if key == "k" {
				early, final = 0, txn.StatusNo
			}
			o.sweepsAt(due)
			o.want(o.early(wire.KindSubmit, submit(3, work)), early, "the early reply about "+key)
			o.now *= 2 // the entry has a later time than the Sweep names
			o.flushNow()
			o.want(o.record(3).Status, final, "the log about "+key)
		}
	}
}

// A lock is renewed, on the fast path. The entry is lost, and the next leader merges the
// proposal after the lock's time has passed.
func TestAMergedProposalPrecedesTheSweep(t *testing.T) {
	o := newExpiring(t)
	renew := join(o.saw("k"), writes("k"))
	renew.Writes[0].Expiry = txn.TTL(wire.Duration(due))
	o.want(o.early(wire.KindSubmit, submit(2, renew)), txn.StatusCommitted, "the early reply")
	next := o.restored()
	if next.Elect(4); next.sweepsAt(2 * due) {
		t.Error("a Sweep before the log is applied")
	}
	next.logAt(2*due, o.pending...)
	if v := next.s.Value([]byte("k")); next.record(2).Status != txn.StatusCommitted || v.Expires != 3*due {
		t.Errorf("%+v, %+v", next.record(2), v)
	}
}

// Each transaction is prepared before the last one ends, so that k would always be locked.
func TestOverlappingReadersDoNotKeepAKey(t *testing.T) {
	o := newExpiring(t)
	o.status(wire.KindPrepare, prepare(2, o.saw("k")))
	seq := uint64(3)
	for at := due; at < 2*due && o.has("k"); at, seq = at+txn.Timestamp(2*wire.Millisecond), seq+1 {
		if o.sweepsAt(at) {
			t.Fatalf("the key is locked, but %q is proposed", o.pending)
		}
		o.send(wire.KindPrepare, prepare(seq, o.saw("k")))
		o.send(wire.KindAbort, abort(seq-1))
		o.flushNow()
		o.flushNow() // the Sweep follows the last lock at once
	}
	if o.has("k") {
		t.Error("k does not expire")
	}
	o.sweepsAt(2 * due)
	o.want(o.status(wire.KindPrepare, prepare(seq, o.saw("k"))), txn.StatusYes, "afterwards")
}

func TestManyKeysExpireInSeveralSweeps(t *testing.T) {
	o := newExpiring(t)
	var keys []string
	for i := range 5000 {
		keys = append(keys, fmt.Sprint(i))
	}
	o.status(wire.KindSubmit, submit(2, expiring(due-1, keys...)))
	o.sweepsAt(due)
	if o.flushNow(); !o.has("k") || o.has("0") {
		t.Error("the first Sweep must delete only the earliest keys")
	}
	o.sweepsAt(2 * due)
	o.flushNow()
	if s := o.Stats(); s.ExpiredKeys != 5001 || s.Store.Keys+s.Store.Expiring != 0 {
		t.Errorf("%+v", s)
	}
}
