package admin

import "github.com/anodekv/anode/txn/topology"

// ChangeStatus describes a change of a shard's members. It is zero if there is none.
type ChangeStatus struct {
	// Wanted are the members of the plan.
	Wanted []string `json:"wanted,omitempty" metric:"members_wanted" help:"Members that the plan wants for the shard; 0 if it has these members."`
	// Waits is what the present step waits for: leader, feature_level, answer, copy or switch.
	// Nodes are those that it waits for. Only the leader knows them.
	Waits string   `json:"waits,omitempty"`
	Nodes []string `json:"waits_for,omitempty"`
}

// LearnerStatus describes a replica that copies the data of a shard, and is no member yet.
type LearnerStatus struct {
	Shard topology.ID `json:"shard"`
	// Copied is how many bytes of the shard's snapshot it has, and Total is their number, or 0 if
	// that is not known.
	Copied int64 `json:"copied_bytes" metric:"learner_copied_bytes" help:"Bytes of the shard's snapshot that a new member has copied."`
	Total  int64 `json:"total_bytes" metric:"learner_total_bytes" help:"Size of the snapshot that a new member copies; 0 if it is not known."`
	// Ready: it has the state on its disk, and follows the log.
	Ready bool `json:"ready" metric:"learner_ready" help:"Whether a new member has copied the shard, and waits to take part."`
}
