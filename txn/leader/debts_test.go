package leader

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

var mallory = netip.MustParseAddrPort("10.6.6.6:666")

// One host opens as many sessions as it can. Others still get sessions, and a client cannot claim
// that a session belongs to another host.
func TestOneHostDoesNotTakeAllSessions(t *testing.T) {
	const maxSessions = 1 << 16 // see package participant
	o := newOne(t)
	o.from = mallory
	var last txn.Status
	for i := range txn.ClientID(maxSessions) {
		body := enc(&txn.OpenSession{Client: me + 1 + i, First: 1, Host: string(rune(i))})
		if r := o.do(wire.KindOpenSession, body); r.Kind != wire.KindSessionReply {
			last = o.txnReply(r).Status
			break
		}
		o.replies = nil
	}
	if n := o.Stats().Sessions; last != txn.StatusFull || n != 1+maxSessions/2 { // with that of me
		t.Fatalf("one host has %d sessions, and then %v", n, last)
	}
	o.from = alice
	for i := range txn.ClientID(1000) {
		if _, status := o.open(1<<40+i, 1, false); status != 0 {
			t.Fatalf("another host's session %d: %v", i, status)
		}
	}
	next := o.restored() // the next leader knows whose sessions they are
	next.Lead(0, 4)
	next.from = mallory
	if _, status := next.open(1<<50, 1, false); status != txn.StatusFull {
		t.Errorf("the next leader gives the host another session: %v", status)
	}
}

func TestAHostIsAnAddress(t *testing.T) {
	host := func(s string) netip.Addr { return wire.HostOf(netip.MustParseAddrPort(s)) }
	if host("10.0.0.1:1") != host("[::ffff:10.0.0.1]:2") || host("10.0.0.1:1") == host("10.0.0.2:1") {
		t.Error("IPv4")
	}
	if host("[fd00::1]:1") != host("[fd00::1]:2") || host("[fd00::1]:1") == host("[fd00::2]:1") {
		t.Error("IPv6")
	}
}

// lockedOut returns the share of a client's writes that have to wait while another host prepares
// transactions that have scanned the whole shard, and never finishes them.
func lockedOut(t *testing.T, o *one, each wire.Duration, repeat bool) (share float64) {
	const step = 10 * wire.Millisecond
	var written, late int
	seq, held := uint64(1000), []byte(nil)
	for now := wire.Duration(0); now < 60*wire.Second; now += step {
		if now%each == 0 {
			seq++
			p := twopc.Prepare{ID: tid(seq), LowWater: 1, Members: []twopc.Member{{Shard: 0, Generation: 2, Session: opened}, {Shard: 5, Generation: 4, Session: 9}}, Work: o.scanned("", "")}
			held = enc(&p)
			o.sendFrom(mallory, wire.KindPrepare, held)
			o.flush()
		} else if repeat {
			o.sendFrom(mallory, wire.KindPrepare, held)
		}
		for _, m := range o.pass(step) { // the other shard never heard of it
			var q twopc.Inquiry
			if err := twopc.InquiryBody.Decode(m.Body, &q); err != nil {
				t.Fatal(err)
			}
			o.found(m.To.Shard, twopc.InquiryReply{ID: q.ID, Status: txn.StatusRefused})
		}
		o.flush()
		o.replies = nil
		seq++
		o.send(wire.KindSubmit, enc(&txn.Submit{ID: tid(seq), Session: opened, LowWater: seq, Work: writes("k")}))
		o.flush()
		if written++; len(o.replies) == 0 {
			late++
		}
	}
	return float64(late) / float64(written)
}

func TestLocksThatAreLeftBehindDoNotStopOthers(t *testing.T) {
	for name, repeat := range map[string]bool{"silent": false, "repeating": true} {
		o := newPeer(t)
		share := lockedOut(t, o, 100*wire.Millisecond, repeat)
		if t.Logf("%s: %.1f %%", name, 100*share); share > 0.15 {
			t.Errorf("%s: %.0f %% of another client's writes had to wait", name, 100*share)
		}
		o.sendFrom(mallory, wire.KindPrepare, among(1<<20, writes("x"), 5))
		if why := o.refusal(o.replies[len(o.replies)-1]); why.Reason != txn.ReasonOverloaded || !strings.Contains(why.Detail, "left transactions unfinished") {
			t.Errorf("%s: %+v", name, why)
		}
		o.replies = nil
		o.send(wire.KindPrepare, among(1<<20+1, writes("y"), 5))
		o.flush()
		if len(o.replies) == 0 || o.replies[0].Kind != wire.KindTxnReply {
			t.Errorf("%s: another host may not prepare", name)
		}
	}
}

func TestLocksThatOutlastAnOutageAreNoDebt(t *testing.T) {
	o := newPeer(t)
	o.sendFrom(mallory, wire.KindPrepare, among(1000, writes("x"), 5))
	o.flush()
	asked := o.pass(7 * wire.Second)
	if len(asked) == 0 {
		t.Fatal("the leader asks nobody")
	}
	o.found(5, twopc.InquiryReply{ID: tid(1000), Status: txn.StatusRefused})
	o.flush()
	o.replies = nil
	o.sendFrom(mallory, wire.KindPrepare, among(1001, writes("x"), 5))
	o.flush()
	if len(o.replies) == 0 || o.replies[0].Kind != wire.KindTxnReply {
		t.Errorf("after the outage the host may not prepare: %+v", o.replies)
	}
}
