package admin

// SlotsStatus describes the hash slots of a shard. Only its leader knows how far a move has come.
type SlotsStatus struct {
	Owned   int `json:"owned" metric:"slots_owned" help:"Hash slots that the shard owns, of 16,384."`
	Awaited int `json:"awaited" metric:"slots_awaited" help:"Hash slots that the plan gives to the shard, and that it does not own yet."`
	Foreign int `json:"foreign" metric:"slots_foreign" help:"Hash slots that the shard does not own, but has keys of: they are arriving, or have just left."`
	// Moving counts the slots that are on their way to the shard Target. Step is copying, holding
	// or released.
	Moving int     `json:"moving" metric:"slots_moving" help:"Hash slots that the shard is moving to another shard."`
	Target *uint32 `json:"target,omitempty"`
	Step   string  `json:"step,omitempty"`
	// Waits says in words what keeps the shard from going on, if anything.
	Waits     string `json:"waits,omitempty"`
	Finished  uint64 `json:"finished" metric:"moves_total,result=finished" help:"Moves of hash slots that the replica has ended as the leader of their source."`
	Cancelled uint64 `json:"cancelled" metric:"moves_total,result=cancelled"`
	Restarted uint64 `json:"restarted" metric:"move_restarts_total" help:"Copies of hash slots that the replica has begun again."`
	Sent      uint64 `json:"sent_bytes" metric:"move_sent_bytes_total" help:"Bytes of keys and values that the replica has sent to other shards."`
}
