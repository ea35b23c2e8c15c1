package tapir

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Tally counts the early replies about one transaction at one shard. The zero Tally has none.
type Tally struct {
	view         wire.View
	incarnations []wire.Incarnation // of the members, as the leader of view knows them; nil without an early yes
	noted        [wire.MaxReplicas]noted
}

// noted is the latest reply of a follower that has recorded the transaction.
type noted struct {
	some        bool
	view        wire.View
	incarnation wire.Incarnation
}

// Yes counts the early yes of the leader of a view. The leader names the incarnations of all
// members of its shard, and with them how many there are.
func (t *Tally) Yes(view wire.View, incarnations []wire.Incarnation) {
	if n := len(incarnations); n == 0 || n > wire.MaxReplicas || t.incarnations != nil && view < t.view {
		return
	}
	t.view, t.incarnations = view, slices.Clone(incarnations)
}

// Noted counts a follower that has recorded the transaction, in a view and an incarnation.
func (t *Tally) Noted(by wire.ReplicaID, view wire.View, incarnation wire.Incarnation) {
	if int(by) < len(t.noted) && (!t.noted[by].some || view >= t.noted[by].view) {
		t.noted[by] = noted{true, view, incarnation}
	}
}

// Decided reports whether the shard has decided: the leader has said yes, and floor(3f/2)+1
// followers have recorded the transaction in the same view, each in the incarnation that the leader
// names. In an earlier incarnation a follower may have lost what it had recorded.
func (t *Tally) Decided() bool {
	n, held := len(t.incarnations), 0
	for r := range n {
		if wire.ReplicaID(r) != wire.ReplicaID(t.view%wire.View(n)) && t.noted[r] == (noted{true, t.view, t.incarnations[r]}) {
			held++
		}
	}
	return n > 0 && held >= wire.FastFollowers(n)
}
