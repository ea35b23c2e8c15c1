package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
)

// holdsLarge returns a leader with eight values of the largest size, and their keys.
func holdsLarge(t *testing.T) (o *one, keys []string) {
	o = newOne(t)
	for i := range uint64(txn.BasicTransactionBytes / txn.BasicValueBytes) {
		keys = append(keys, fmt.Sprint("k", i))
		o.want(o.status(wire.KindSubmit, submit(i+1, large(keys[i]))), txn.StatusCommitted, keys[i])
	}
	o.replies = nil
	return o, keys
}

// answerBytes collects what is answered in one iteration, and returns its size.
func (o *one) answerBytes() (bytes int) {
	o.takeReady()
	for _, r := range o.replies {
		bytes += len(r.Body)
	}
	return bytes
}

// A read that is repeated many times, as by an attacker, gets one answer.
func TestARepeatedReadIsAnsweredOnce(t *testing.T) {
	o, keys := holdsLarge(t)
	for _, linearizable := range []bool{false, true} {
		body := readAs(1, linearizable, keys...)
		for range 700 {
			o.Request(o.now, alice, wire.KindRead, body)
		}
		o.takeReady()
		for _, ticket := range o.tickets {
			o.Confirmed(ticket)
		}
		if n := o.answerBytes(); len(o.replies) != 1 || n > txn.MaxReplyBytes {
			t.Errorf("%d answers of %d bytes in all", len(o.replies), n)
		}
		o.Tick(o.now.Add(wire.Millisecond))
		if o.takeReady(); len(o.replies) != 1 {
			t.Errorf("a copy is answered later")
		}
		o.replies = nil
	}
}

// The answers of one iteration are bounded, and in the end every read is answered.
func TestTheAnswersOfATurnAreBounded(t *testing.T) {
	o, keys := holdsLarge(t)
	const reads, scans = 50, 200
	for i := range uint64(reads) {
		o.Request(o.now, alice, wire.KindRead, readAs(i+1, false, keys...))
	}
	for i := range uint64(scans) {
		o.Request(o.now, alice, wire.KindScan, enc(&txn.ScanRequest{Nonce: reads + i + 1}))
	}
	answered := map[uint64]bool{}
	for range 2 * (reads + scans) {
		if n := o.answerBytes(); n > txn.MaxReplyBytes+maxAnswerBytes {
			t.Fatalf("%d bytes are answered in one turn", n)
		}
		for _, r := range o.replies {
			answered[nonceOf(t, r)] = true
		}
		o.replies = nil
		o.Tick(o.now)
	}
	if len(answered) != reads+scans || o.waits() != 0 {
		t.Errorf("%d of %d are answered, %d wait", len(answered), reads+scans, o.waits())
	}
}

func nonceOf(t *testing.T, r Reply) uint64 {
	t.Helper()
	var values txn.ReadReply
	var page txn.ScanReply
	switch {
	case r.Kind == wire.KindReadReply && txn.ReadReplyBody.Decode(r.Body, &values) == nil:
		return values.Nonce
	case r.Kind == wire.KindScanReply && txn.ScanReplyBody.Decode(r.Body, &page) == nil:
		return page.Nonce
	}
	t.Fatalf("%v", r.Kind)
	return 0
}

// A client that does not receive its answers delays only itself. Its reads wait without their
// answers.
func TestASlowReaderWaitsAlone(t *testing.T) {
	o, keys := holdsLarge(t)
	slow := true
	o.SetCanSend(func(to wire.Addr, _ int) bool { return to != alice || !slow })
	for i := range uint64(3) {
		o.Request(o.now, alice, wire.KindRead, readAs(i+1, false, keys[0]))
	}
	o.Request(o.now, bob, wire.KindRead, readAs(1, false, keys[0]))
	o.Request(o.now, alice, wire.KindRead, readAs(9, false, "absent"))
	o.takeReady()
	if len(o.replies) != 2 || o.replies[0].To != bob || nonceOf(t, o.replies[1]) != 9 {
		t.Errorf("%d answers, the first to %v", len(o.replies), o.replies[0].To)
	}
	if due, ok := o.NextDeadline(); !ok || due != o.now {
		t.Errorf("due at %d %v", due, ok)
	}
	slow = false
	o.Tick(o.now)
	if o.takeReady(); len(o.replies) != 5 {
		t.Errorf("%d answers when there is room", len(o.replies))
	}
	slow = true
	o.Request(o.now, alice, wire.KindRead, readAs(4, false, keys[0]))
	o.Tick(o.now.Add(times.DefaultReadTimeout))
	if o.takeReady(); len(o.replies) != 6 || o.refusal(o.replies[5]).Reason != txn.ReasonWaited {
		t.Errorf("%d answers when there was no room in time", len(o.replies))
	}
}

// Reads that wait for large answers are bounded, and leave room for all others.
func TestPostponedReadsAreBounded(t *testing.T) {
	o, keys := holdsLarge(t)
	o.SetCanSend(func(wire.Addr, int) bool { return false })
	for i := range uint64(maxPostponed) {
		o.Request(o.now, alice, wire.KindRead, readAs(i+1, false, keys[0]))
	}
	if o.takeReady(); len(o.replies) != 0 {
		t.Fatalf("%d replies", len(o.replies))
	}
	o.send(wire.KindRead, readAs(maxPostponed+1, false, keys[0]))
	o.wantOverload("too many reads of large values")
	if o.tooManyWait(&usualLimits) {
		t.Error("there is no room for others to wait")
	}
}
