package leader

import (
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// nextLevel is a feature level above the floor, whether or not it exists yet.
const nextLevel = feature.Oldest + 1

// A leader proposes the level that the members allow, once, and only if the shard is not there yet.
func TestTheLeaderRaisesTheLevel(t *testing.T) {
	o := newShardAt(t, Config{}, 1, feature.First)
	turn := func(when string, allowed wire.Level, want int) {
		t.Helper()
		before := len(o.pending)
		o.SetLevel(allowed)
		o.Tick(o.now.Add(wire.Millisecond))
		o.takeReady()
		if added := o.pending[before:]; len(added) != want || want > 0 && added[0][0] != byte(wire.KindLevel) {
			t.Errorf("%s: proposed %q", when, added)
		}
	}
	turn("a follower", feature.Oldest, 0)
	o.Lead(0, 3)
	turn("too few members are known", 0, 0)
	turn("all know the present level", feature.First, 0)
	for _, level := range []wire.Level{feature.Oldest, nextLevel} {
		turn("a higher one is allowed", level, 1)
		turn("it is proposed already", level, 0)
		o.flush()
		turn("it is reached", level, 0)
		if o.s.Level() != level || !o.Leads() {
			t.Errorf("level %d, want %d; serves: %t", o.s.Level(), level, o.Leads())
		}
	}
}

func TestARequestWaitsForItsLevelUnlessThatIsPinned(t *testing.T) {
	for allowed, want := range map[wire.Level]txn.Reason{0: txn.ReasonNotReady, nextLevel: txn.ReasonNotReady, feature.Oldest: txn.ReasonMalformed} {
		if why := (&levels{allowed: allowed}).refuse(feature.Oldest, nextLevel); why.Reason != want {
			t.Errorf("level %d is allowed: %+v", allowed, why)
		}
	}
}

// servesFromTheFloor sends each kind of request before and after the raise.
func servesFromTheFloor() string {
	o := newShardAt(panics{}, Config{}, 1, feature.Oldest-1)
	o.Lead(0, 3)
	for kind, body := range map[wire.Kind][]byte{
		wire.KindOpenSession: enc(&txn.OpenSession{Client: me + 1, First: 1}),
		wire.KindSubmit:      submit(1, writes("k")),
		wire.KindPrepare:     prepare(2, writes("k")),
		wire.KindRead:        enc(&txn.ReadRequest{Nonce: 1, Keys: [][]byte{[]byte("k")}}),
		wire.KindScan:        enc(&txn.ScanRequest{Nonce: 2}),
		wire.KindWatch:       enc(&txn.WatchRequest{Nonce: 3}),
		wire.KindUsers:       enc(&perm.UsersRequest{Nonce: 4}),
	} {
		o.replies = nil
		if o.send(kind, body); len(o.replies) != 1 || o.replies[0].Kind != wire.KindRefusal {
			return fmt.Sprintf("%v is taken below the floor", kind)
		}
		if why := o.refusal(o.replies[0]); why.Reason != txn.ReasonNotReady || !strings.Contains(why.Detail, "raises its feature level") {
			return fmt.Sprintf("%v: %+v", kind, why)
		}
	}
	o.raiseTo(feature.Oldest)
	if got := o.status(wire.KindSubmit, submit(1, writes("k"))); got != txn.StatusCommitted {
		return fmt.Sprintf("at the floor: %v", got)
	}
	return ""
}

// servesWithAnAppliedLog lets the last member allow a higher level while the first raise is in the
// log. A leader that loses count of its commands never ends a move, and never replies early.
func servesWithAnAppliedLog() string {
	o := newShardAt(panics{}, Config{}, 1, feature.First)
	o.Lead(0, 3)
	tick := func(allowed wire.Level) {
		o.SetLevel(allowed)
		o.Tick(o.now.Add(wire.Millisecond))
		o.takeReady()
	}
	applyFirst := func() {
		first := o.pending[0]
		o.pending = o.pending[1:]
		o.log(first)
	}
	tick(feature.Oldest)
	tick(nextLevel)
	applyFirst()
	o.send(wire.KindOpenSession, enc(&txn.OpenSession{Client: me + 1, First: 1}))
	tick(nextLevel)
	for len(o.pending) > 0 {
		applyFirst()
	}
	if u := &o.unapplied; u.applied != u.proposed() || o.s.Level() != nextLevel {
		return fmt.Sprintf("%d of %d commands count as applied, at level %d", u.applied, u.proposed(), o.s.Level())
	}
	return ""
}

// oldEntriesKeepTheirMeaning replays entries with fields that their level ignores.
func oldEntriesKeepTheirMeaning() string {
	o := newShardAt(panics{}, Config{}, 1, feature.Turns-1)
	var last twopc.Prepare
	if err := twopc.PrepareBody.Decode(prepare(1, writes("k")), &last); err != nil {
		return err.Error()
	}
	last.Last = 1
	if o.log(participant.Encode(wire.KindPrepare, enc(&last))); o.record(1).Status != txn.StatusYes {
		return "a last Prepare does more than vote"
	}
	o.log(participant.Encode(wire.KindSubmit, submit(2, expiring(due, "a"))))
	o.logAt(due, participant.Encode(wire.KindSweep, enc(&twopc.Sweep{Until: due, Spared: string(enc(new(spansOf("a"))))})))
	if o.has("a") {
		return "a Sweep spares a key"
	}
	return ""
}
