package status

// Share counts the hash slots of one shard, by the entries that a node knows.
type Share struct {
	// Owned are those that it has now, and Wanted those that it has when the plan is carried out.
	// Awaited are the wanted ones that have yet to arrive.
	Owned, Wanted, Awaited int
	// Unused: the shard was added, and has never had slots.
	Unused bool
}

// Move describes how a shard gives hash slots to another shard. Only its leader knows all of it.
type Move struct {
	// Step is copying, holding or released, or empty if the shard gives no slots away now.
	Step   string
	Target uint32
	// Slots counts the slots of the move, and Bytes what has arrived at the target.
	Slots int
	Bytes int64
	// Waits says in words what keeps the shard from going on, if anything.
	Waits string
	// Foreign counts the slots of which the shard has keys without owning them.
	Foreign int
	// Receiving: the shard is the target of a move.
	Receiving bool
}
