package participant

import (
	"fmt"
	"math/rand"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Three callers write a and b, c, and d. Another one has no write at this shard.
var (
	mergedWork  = writes("a", "b", "c", "d")
	mergedParts = txn.Parts{0, 0, 2, 255}
)

const (
	shownApart = "a:0 b:0 c:2 d:255"
	shownAsOne = "a:0 b:0 c:0 d:0"
)

func mergedSubmit(parts txn.Parts) []byte {
	return enc(&txn.Submit{ID: tid(1), Session: 1, LowWater: 1, Work: mergedWork, Parts: parts})
}

func mergedPrepare(parts txn.Parts) []byte {
	members := []twopc.Member{{Shard: 0, Session: 1}, {Shard: 5, Session: 9}}
	return enc(&twopc.Prepare{ID: tid(1), LowWater: 1, Members: members, Work: mergedWork, Secrets: hashes, Parts: parts})
}

func oneAt(t failer, level wire.Level) *one {
	o := newOne(t)
	o.do(wire.KindLevel, enc(&twopc.Level{To: level}))
	return o
}

// shown returns the keys that a watch shows after a stamp, each with its part of transaction 1.
func (s *State) shown(after txn.Stamp) string {
	reply, _ := s.history.Read(&txn.WatchRequest{After: after}, txn.Stamp{}, s.Resolve().Time)
	var all []string
	for _, c := range reply.Changes {
		all = append(all, fmt.Sprintf("%s:%d", c.Key, c.Stamp.Tie-txn.StampOf(tid(1), c.Stamp.Time).Tie))
	}
	return strings.Join(all, " ")
}

func restored(t *testing.T, from *one) *one {
	to := &one{t: t, State: newState()}
	to.Restore(copyOf(t, rand.New(rand.NewSource(1)), from.Snapshot(), to.State))
	return to
}

// partsScenario returns a shard that has committed a merged transaction.
type partsScenario struct {
	name, mutant, want string
	play               func(*testing.T) *one
}

func (s *partsScenario) wrong(t *testing.T) string {
	if got := s.play(t).shown(txn.EndOf(0)); got != s.want {
		return fmt.Sprintf("%s: a watch shows %q, want %q", s.name, got, s.want)
	}
	return ""
}

var partsScenarios = []partsScenario{
	{"at one shard", "parts-share-a-stamp", shownApart, func(t *testing.T) *one {
		o := oneAt(t, feature.Parts)
		o.do(wire.KindSubmit, mergedSubmit(mergedParts))
		return o
	}},
	{"the memory of the log is reused before the commit", "parts-in-log", shownApart, func(t *testing.T) *one {
		o, command := oneAt(t, feature.Parts), Encode(wire.KindPrepare, mergedPrepare(mergedParts))
		o.log(command)
		clear(command)
		o.do(wire.KindCommit, commit(1))
		return o
	}},
	{"transaction recovery commits it", "parts-lost-at-commit", shownApart, func(t *testing.T) *one {
		o := oneAt(t, feature.Parts)
		o.do(wire.KindPrepare, mergedPrepare(mergedParts))
		o.do(wire.KindSettle, enc(&twopc.Settle{ID: tid(1), Commit: true}))
		return o
	}},
	{"snapshots before and after the commit", "snapshot-without-parts", shownApart, func(t *testing.T) *one {
		o := oneAt(t, feature.Parts)
		o.do(wire.KindPrepare, mergedPrepare(mergedParts))
		o = restored(t, o)
		o.do(wire.KindCommit, commit(1))
		return restored(t, o)
	}},
	// An older version may be in the shard, and all replicas must show the same stamps.
	{"below their level", "parts-below-their-level", shownAsOne, func(t *testing.T) *one {
		o := oneAt(t, feature.Parts-1)
		o.do(wire.KindSubmit, mergedSubmit(mergedParts))
		return o
	}},
	{"the level rises after the vote", "parts-below-their-level", shownAsOne, func(t *testing.T) *one {
		o := oneAt(t, feature.Parts-1)
		o.do(wire.KindPrepare, mergedPrepare(mergedParts))
		o.do(wire.KindLevel, enc(&twopc.Level{To: feature.Parts}))
		o.do(wire.KindCommit, commit(1))
		return o
	}},
	{"the numbers descend", "parts-unchecked", shownAsOne, func(t *testing.T) *one {
		o := oneAt(t, feature.Parts)
		o.do(wire.KindSubmit, mergedSubmit(txn.Parts{1, 0, 2, 3}))
		return o
	}},
	{"numbers are missing", "parts-unchecked", shownAsOne, func(t *testing.T) *one {
		o := oneAt(t, feature.Parts)
		o.do(wire.KindPrepare, mergedPrepare(txn.Parts{1, 2}))
		o.do(wire.KindCommit, commit(1))
		return o
	}},
}

func TestEachPartHasItsOwnStamp(t *testing.T) {
	for _, s := range partsScenarios {
		if why := s.wrong(t); why != "" {
			t.Error(why)
		}
	}
}

func TestAWatchResumesAfterEachPart(t *testing.T) {
	o := oneAt(t, feature.Parts)
	stamp := txn.StampOf(tid(1), o.do(wire.KindSubmit, mergedSubmit(mergedParts)).Time)
	for part, want := range map[uint8]string{0: "c:2 d:255", 1: "c:2 d:255", 2: "d:255", 255: ""} {
		if got := o.shown(stamp.OfPart(part)); got != want {
			t.Errorf("after part %d: %q, want %q", part, got, want)
		}
	}
}

// Commands and prepared transactions are reused.
func TestPartsDoNotPassToTheNextTransaction(t *testing.T) {
	o := oneAt(t, feature.Parts)
	o.do(wire.KindPrepare, mergedPrepare(mergedParts))
	o.do(wire.KindCommit, commit(1))
	o.do(wire.KindPrepare, prepare(2, mergedWork))
	stamp := txn.StampOf(tid(2), o.do(wire.KindCommit, commit(2)).Time)
	if got := o.shown(stamp); got != "" {
		t.Errorf("%q is shown after the stamp of a transaction that is not merged", got)
	}
}

func TestASnapshotWithPartsThatDoNotFitIsRefused(t *testing.T) {
	for _, parts := range []txn.Parts{nil, mergedParts, {0, 1}} {
		item := snapshotRecord{Seq: 1, Status: txn.StatusYes, Prepare: mergedPrepare(parts)}
		if _, err := item.record(me); (err != nil) != slices.Equal(parts, txn.Parts{0, 1}) {
			t.Errorf("parts %v: %v", parts, err)
		}
	}
}
