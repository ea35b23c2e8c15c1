package status

import "github.com/anodekv/anode/internal/wire"

// Change is a change of a shard's members, as one of them sees it. It is zero if the shard has the
// members of the plan.
type Change struct {
	// Wanted are the members of the plan.
	Wanted []string
	// Waits is what the present step waits for, and Nodes are those that it waits for. Only a
	// leader knows the nodes. The other members report [WaitLeader], or nothing while the shard has
	// a leader.
	Waits Wait
	Nodes []string
	// For is the time since the change last made progress.
	For wire.Duration
}

// Wait is what a change of members waits for. It is the same in JSON and metrics.
type Wait string

const (
	// WaitLeader: the shard has no leader that serves, or its leader transfers leadership.
	WaitLeader Wait = "leader"
	// WaitLevel: the feature level of the shard is too low.
	WaitLevel Wait = "feature_level"
	// WaitAnswer: a node of the next members does not answer, or is a member that recovers.
	WaitAnswer Wait = "answer"
	// WaitCopy: a new member copies the data, or waits for its turn to do so.
	WaitCopy Wait = "copy"
	// WaitSwitch: the step is in the log, and the next members take over.
	WaitSwitch Wait = "switch"
)

// Zone is a set of nodes that can fail together.
type Zone struct {
	Name  string
	Nodes []string
}

// Learner is a replica that copies the data of a shard, and is no member yet.
type Learner struct {
	Shard uint32
	// Copied is how many bytes of the shard's snapshot it has, and Total is their number, or 0 if
	// that is not known.
	Copied, Total int64
	// Ready: it has the state on its disk, and follows the log.
	Ready bool
}
