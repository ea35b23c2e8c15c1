package leader

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// readAt reads a key at a time. It returns false if the read waits.
func (o *one) readAt(time txn.Timestamp, key string) (string, bool) {
	o.t.Helper()
	o.replies = nil
	o.puts++
	o.send(wire.KindRead, enc(&txn.ReadRequest{Nonce: o.puts, Keys: [][]byte{[]byte(key)}, Time: time, Linearizable: true}))
	return o.readReply()
}

func (o *one) readReply() (string, bool) {
	o.t.Helper()
	if len(o.replies) == 0 {
		return "", false
	}
	var r txn.ReadReply
	last := o.replies[len(o.replies)-1]
	if err := txn.ReadReplyBody.Decode(last.Body, &r); last.Kind != wire.KindReadReply || err != nil {
		o.t.Fatalf("%v: %v, want values", last.Kind, err)
	}
	if !r.Values[0].Found {
		return "absent", true
	}
	return string(r.Values[0].Value), true
}

func set(seq uint64, key, value string) []byte {
	return participant.Encode(wire.KindSubmit, submit(seq, txn.Work{Writes: []txn.Write{{Key: []byte(key), Value: []byte(value)}}}))
}

func TestReadsOfThePast(t *testing.T) {
	o := newOne(t)
	o.logAt(1000, set(1, "k", "one"))
	o.logAt(2000, set(2, "k", "two"))
	o.logAt(3000, participant.Encode(wire.KindSubmit, submit(3, deletes("k"))))
	for time, want := range map[txn.Timestamp]string{999: "absent", 1000: "one", 1999: "one", 2000: "two", 3000: "absent"} {
		if got, ok := o.readAt(time, "k"); !ok || got != want {
			t.Errorf("at %d: %q %v, want %q", time, got, ok, want)
		}
		page, ok := o.scan(txn.ScanRequest{Time: time})
		if !ok || len(page.Pairs) == 0 != (want == "absent") || len(page.Pairs) > 0 && string(page.Pairs[0].Value) != want {
			t.Errorf("scan at %d: %q, want %q", time, pageText(page), want)
		}
	}
	if len(o.tickets) > 0 {
		t.Error("the past needs no leader's round")
	}
}

// A read at a time ahead of the shard's clock is answered when an entry has moved the clock. The
// leader proposes one.
func TestAReadAheadOfTheClockMovesIt(t *testing.T) {
	o := newOne(t)
	o.logAt(1000, set(1, "k", "one"))
	if got, ok := o.readAt(1500, "k"); ok {
		t.Fatalf("the future is readable: %q", got)
	}
	o.Tick(o.now)
	o.Tick(o.now)
	o.takeReady()
	if len(o.pending) != 1 || o.pending[0][0] != byte(wire.KindAdvance) {
		t.Fatalf("proposed: %q, want the clock moved once", o.pending)
	}
	o.logAt(1400, o.pending...)
	o.pending = nil
	if got, ok := o.readReply(); ok {
		t.Fatalf("the clock stands at %d: %q", o.s.Clock(), got)
	}
	o.now = o.now.Add(times.AdvanceInterval)
	o.Tick(o.now)
	o.takeReady()
	o.logAt(1500, o.pending...)
	if got, ok := o.readReply(); !ok || got != "one" {
		t.Errorf("after the clock: %q %v", got, ok)
	}
	if _, ok := o.readAt(9000, "k"); ok {
		t.Fatal("it does not wait")
	}
	o.now = o.now.Add(times.DefaultReadTimeout)
	o.Tick(o.now)
	o.takeReady()
	if r := o.refusal(o.replies[0]); r.Reason != txn.ReasonWaited {
		t.Errorf("%+v", r)
	}
}

// A transaction that was prepared before the time of a read may commit before it. One that was
// prepared later cannot.
func TestAReadOfThePastWaitsForWhatIsPreparedBelow(t *testing.T) {
	o := newOne(t)
	o.logAt(1000, set(1, "k", "one"))
	o.logAt(2000, participant.Encode(wire.KindPrepare, prepare(2, writes("k"))))
	o.logAt(5000, participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
	if got, ok := o.readAt(1999, "k"); !ok || got != "one" {
		t.Errorf("below the vote: %q %v", got, ok)
	}
	if page, ok := o.scan(txn.ScanRequest{Time: 1999}); !ok || pageText(page) != "k " {
		t.Errorf("scan below the vote: %q %v", pageText(page), ok)
	}
	if _, ok := o.scan(txn.ScanRequest{Time: 3000}); ok {
		t.Error("a scan does not wait for what is prepared below it")
	}
	if got, ok := o.readAt(3000, "k"); ok {
		t.Errorf("above the vote: %q", got)
	}
	o.logAt(6000, participant.Encode(wire.KindCommit, enc(&twopc.Commit{ID: tid(2), Time: 2500, Secret: ours.commit})))
	if got, ok := o.readReply(); !ok || got != "v" {
		t.Errorf("after the commit at 2500: %q %v", got, ok)
	}
}

func TestThePastIsRefusedOnceCollected(t *testing.T) {
	o := newOne(t)
	o.logAt(1000, set(1, "k", "one"))
	o.logAt(2000, set(2, "k", "two"))
	o.logAt(3000, participant.Encode(wire.KindCollect, enc(&twopc.Collect{Below: 2500})))
	o.readAtRefused(2499, txn.ReasonTooOld)
	if got, ok := o.readAt(2500, "k"); !ok || got != "two" {
		t.Errorf("at the horizon: %q %v", got, ok)
	}
}

func (o *one) readAtRefused(time txn.Timestamp, want txn.Reason) {
	o.t.Helper()
	o.replies = nil
	o.puts++
	o.send(wire.KindRead, enc(&txn.ReadRequest{Nonce: o.puts, Keys: [][]byte{[]byte("k")}, Time: time}))
	if r := o.refusal(o.replies[0]); r.Reason != want {
		o.t.Errorf("at %d: %+v, want %v", time, r, want)
	}
}

// readOfDay reads a key at a time of day.
func (o *one) readOfDay(time txn.Timestamp) Reply {
	o.t.Helper()
	o.replies = nil
	o.puts++
	o.send(wire.KindRead, enc(&txn.ReadRequest{Nonce: o.puts, Keys: [][]byte{[]byte("k")}, Time: time, TimeOfDay: true}))
	if len(o.replies) != 1 {
		o.t.Fatalf("%d answers", len(o.replies))
	}
	return o.replies[0]
}

// The clocks of a shard were an hour ahead when it was written to. Until that hour has passed, the
// shard refuses to say what it held at a time of day, because the answer would lack what was
// written since. It still answers reads at the time of a commit.
func TestAClockThatWasAheadTellsNoTimeOfDay(t *testing.T) {
	const (
		begin = txn.Timestamp(1_000_000 * wire.Second)
		hour  = txn.Timestamp(3600 * wire.Second)
	)
	o := newOne(t)
	at := func(wall txn.Timestamp) { o.SetTime(o.now, wall) }
	at(begin)
	o.logAt(begin, set(1, "k", "one"))
	if r := o.readOfDay(begin); r.Kind != wire.KindReadReply {
		t.Errorf("all is well: %v", r.Kind)
	}
	at(begin + hour)
	o.logAt(begin+hour, set(2, "k", "two"))

	refused := func(p *one, time txn.Timestamp) {
		t.Helper()
		if r := p.refusal(p.readOfDay(time)); r.Reason != txn.ReasonClock {
			t.Errorf("%d s later: %+v", (time-begin)/txn.Timestamp(wire.Second), r)
		}
	}
	now := begin + 2*txn.Timestamp(wire.Second)
	at(now)
	refused(o, now)
	o.logAt(now, set(3, "k", "three"))
	refused(o, now)
	if got, ok := o.readAt(o.s.Clock(), "k"); !ok || got != "three" {
		t.Errorf("by the time of a commit: %q", got)
	}

	next := o.restored() // the state goes to another leader, and the hour passes
	next.Lead(0, 4)
	next.SetTime(0, begin+hour+2)
	refused(next, begin+hour-1)
	if r := next.readOfDay(begin + hour + 1); r.Kind != wire.KindReadReply {
		t.Errorf("when the hour is over: %v", r.Kind)
	}
}
