package leader

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/duty"
	"github.com/anodekv/anode/txn/leader/rollback"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// Feature levels. The log of a new shard begins at the first level, and old data may end at any. A
// leader takes no request until it has raised the level to [feature.Oldest]. So the rest of this
// package, and all clients, can rely on that level.

// levels is what a leader needs to raise the feature level.
type levels struct {
	allowed wire.Level // see SetLevel; it outlasts a term
	poll    rollback.LevelPoll
	began   wire.Time // when the role became raising
}

// SetLevel sets the feature level to which the shard may rise, or 0 if that is not known now. The
// leader raises the level of the shard to it.
func (l *Leader) SetLevel(allowed wire.Level) { l.levels.allowed = allowed }

// raise proposes a higher level than the shard's, if it may take one.
func (v *levels) raise(level wire.Level) (duties duty.List) {
	if to := v.poll.Limit(v.allowed); to > level {
		duties.Propose(wire.KindLevel, twopc.LevelBody.Append(nil, &twopc.Level{To: to}))
	}
	return duties
}

// check is the gate for the levels above [feature.Oldest]. A command that needs one waits while the
// level may still rise. It is refused for good if a member allows no higher level.
func (v *levels) check(level wire.Level, command participant.Command) *txn.Refusal {
	needed := participant.MissingLevel(command, level)
	if needed == 0 {
		return nil
	}
	return v.refuse(level, needed)
}

// refuse returns the refusal of a request that needs a higher level than the shard has.
func (v *levels) refuse(level, needed wire.Level) *txn.Refusal {
	why := participant.Malformed("the request needs feature level %d, and the shard is at level %d: "+
		"upgrade and start all its nodes, and check feature-level in their config files", needed, level)
	if v.allowed == 0 || v.allowed >= needed {
		why.Reason = txn.ReasonNotReady
	}
	return why
}

// RaiseState describes the raise to [feature.Oldest] for operators.
type RaiseState struct {
	// Raising means that this replica leads a shard below that level. It has done so since Began.
	Raising bool
	Began   wire.Time
	// Awaited are the shards that must answer first.
	Awaited []wire.ShardID
}

// Raise returns the state of the raise.
func (l *Leader) Raise() RaiseState {
	return RaiseState{Raising: l.role == raising, Began: l.levels.began, Awaited: l.levels.poll.Awaited()}
}

// whyRaising tells a client why the shard does not serve yet.
func (v *levels) whyRaising() string {
	if awaited := v.poll.Awaited(); len(awaited) > 0 {
		return fmt.Sprintf("the shard raises its feature level, and waits for %v: upgrade and start its nodes", awaited[0])
	}
	return "the shard raises its feature level, for which most of its members must run a current version"
}
