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
