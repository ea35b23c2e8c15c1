package slots

import "github.com/anodekv/anode/internal/wire"

// Step is how far the source of a move has come.
type Step string

// The steps of a move, in their order.
const (
	Copying  Step = "copying"  // the source serves, and sends its keys
	Holding  Step = "holding"  // it holds back writes, and sends the last changes
	Released Step = "released" // it no longer serves the slots, and waits for the target to take them
)

// Progress describes what a shard does about its slots. Only a leader knows all of it.
type Progress struct {
	// Owned counts the slots of the shard. Foreign counts the other ones of which it has keys: they
	// are arriving, or have left and are kept for snapshot reads.
	Owned, Foreign int
	// Step is empty unless the shard gives Slots to Target. Bytes are those that have arrived.
	Step   Step
	Target wire.ShardID
	Slots  Set
	Bytes  int64
	// Receiving: the shard is the target of a move.
	Receiving bool
	// Reclaiming: the shard has lost data, and serves when it knows which slots are its own.
	Reclaiming bool
	// Waits says in words what keeps the shard from going on, if anything.
	Waits string
	// These count what this replica has done as a leader: moves that it has finished or cancelled,
	// copies that it has begun again, and bytes that it has sent.
	Finished, Cancelled, Restarted, Sent uint64
}
