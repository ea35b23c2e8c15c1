package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// unreportedWait lets requests wait for prepared transactions. It returns what their coordinator
// was wrongly told, or "".
func unreportedWait(t *testing.T) string {
	o := newOne(t)
	for i, key := range []string{"unused", "written", "read"} {
		o.status(wire.KindPrepare, prepare(uint64(1+i), writes(key)))
	}
	o.send(wire.KindSubmit, submit(5, writes("written")))
	o.send(wire.KindSubmit, submit(6, writes("written")))
	o.send(wire.KindRead, enc(&txn.ReadRequest{Nonce: 1, Keys: [][]byte{[]byte("read")}}))
	o.send(wire.KindPrepare, prepare(4, writes("claimed")))
	o.send(wire.KindSubmit, submit(7, writes("claimed")))
	o.flush()
	if got := fmt.Sprint(o.awaited); got != "[2 3 4]" {
		return "reported as awaited: " + got
	}
	return ""
}

func TestACoordinatorLearnsOnceThatARequestWaits(t *testing.T) {
	if wrong := unreportedWait(t); wrong != "" {
		t.Error(wrong)
	}
}

// waitsForFailedClaim reports whether a request goes on waiting for a Prepare that has failed.
func waitsForFailedClaim(t *testing.T) bool {
	o := newOne(t)
	stale := o.saw("x")
	o.put("x")
	o.send(wire.KindPrepare, prepare(1, join(stale, writes("k"))))
	o.send(wire.KindSubmit, submit(2, writes("k")))
	o.flush()
	return o.waits() > 0
}

func TestAFailedPrepareWakesItsWaiters(t *testing.T) {
	if waitsForFailedClaim(t) {
		t.Error("the request still waits")
	}
}

// repeatsLaterLevel reports whether a repeated vote has a level that a power loss may still take.
func repeatsLaterLevel(t *testing.T) bool {
	o := newShardAt(t, Config{}, 1, feature.Oldest)
	o.Lead(0, 3)
	o.status(wire.KindPrepare, prepare(1, writes("k")))
	voted := o.s.Level()
	o.raiseTo(nextLevel)
	o.send(wire.KindSubmit, submit(2, writes("k")))
	return o.awaitedLevel != voted
}

func TestARepeatedVoteHasTheLevelOfTheVote(t *testing.T) {
	if repeatsLaterLevel(t) {
		t.Error("it has another level")
	}
}
