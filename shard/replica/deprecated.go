package replica

// Earlier names of types.
//
// Deprecated: Use the names on the right.
type (
	Abroad      = CrossShardMessage
	FastPath    = Offload
	FastStats   = OffloadStats
	ImageCounts = SnapshotCounts
	NoFastPath  = UserSpace
)

// ErrNoFastPath is an earlier name.
//
// Deprecated: Use [ErrNoOffload].
var ErrNoFastPath = ErrNoOffload

// FastPath is an earlier name.
//
// Deprecated: Use [Replica.Offload].
func (r *Replica) FastPath() OffloadStats { return r.Offload() }

// Rise is an earlier name.
//
// Deprecated: Use [Replica.AfterWait].
func (r *Replica) Rise() { r.AfterWait() }

// Adopting is implemented by an engine that asks for the memory of frames. It gets a function that
// returns nil.
//
// Deprecated: Copy the frame.
type Adopting interface {
	SetAdopt(adopt func(body []byte) []byte)
}
