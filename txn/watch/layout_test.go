package watch

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// followMove watches a slot that moves from shard 1 to shard 2 at the time 100. It panics if the
// watch goes wrong.
func followMove() {
	bootstrap := topology.NewMap(2)
	slot := slots.Between(topology.Slots-1, topology.Slots)
	released := slots.Entry{Shard: 1, Version: 7, Changed: 100}
	taken := slots.Entry{Shard: 2, Version: 9, Changed: 101, Slots: slots.AtBootstrap(bootstrap, 1)}
	retired := slots.Entry{Shard: 1, Version: 8, Changed: 100, Removed: true}

	var w *Watch
	begin := func(after txn.Stamp) { w = New(1, txn.Selection{}, after, []Shard{{ID: 0}, {ID: 1}}) }
	learn := func(want error, entries ...slots.Entry) {
		if err := w.SetLayout(slots.NewLayout(bootstrap, 3, entries), slot); !errors.Is(err, want) {
			panic(fmt.Sprintf("the facts %v cause %v, want %v", entries, err, want))
		}
	}
	// round lets the shards settle what is needed. "1@7>50" asks shard 1, with version 7, for the
	// changes after the time 50.
	round := func(want string, resolved txn.Timestamp) {
		var got []string
		for _, q := range w.Requests() {
			got = append(got, fmt.Sprintf("%d@%d>%d", uint32(q.ID), uint64(q.Ownership), int64(q.After.Time)))
			_ = w.Add([]Reply{{q.ID, txn.WatchReply{Through: txn.EndOf(max(resolved, q.Need))}}})
		}
		if strings.Join(got, " ") != want {
			panic(fmt.Sprintf("the watch asks %q, want %q", got, want))
		}
	}

	begin(txn.EndOf(50)) // it runs during the move
	learn(nil)
	round("1@0>50", 100)
	learn(slots.ErrMoving, released)
	learn(nil, released, taken)
	round("2@9>100", 0)

	begin(txn.EndOf(50)) // it resumes afterwards
	learn(slots.ErrRemoved, retired, taken)
	learn(nil, released, taken)
	round("1@7>50 2@9>50", 0)
	round("2@9>100", 0)

	begin(txn.Stamp{Time: 100, Tie: 5}) // other commits may have this time
	learn(nil, released, taken)
	round("1@7>100 2@9>100", 0)
}

func TestWatchFollowsAMove(t *testing.T) {
	if wrong := mutant.Complaint(followMove); wrong != "" {
		t.Error(wrong)
	}
}
