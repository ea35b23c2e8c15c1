package paxos

// Earlier names of types.
//
// Deprecated: Use the names on the right.
type (
	Charter      = Formation
	Image        = SnapshotChunk
	ImagePiece   = SnapshotPiece
	ImageRequest = SnapshotRequest
)

// Earlier names of constants.
//
// Deprecated: Use the names on the right.
const (
	IgnoredHears    = IgnoredHasLeader
	IgnoredStranger = IgnoredUnknownSender
)

// Armament is an earlier name.
//
// Deprecated: Use [Core.ArmConfig].
func (c *Core) Armament() (a Arm, may bool) { return c.ArmConfig() }

// SendImage is an earlier name.
//
// Deprecated: Use [Core.SendSnapshot].
func (c *Core) SendImage(now Time, r SnapshotRequest, p SnapshotPiece) { c.SendSnapshot(now, r, p) }

// NextLife is an earlier name.
//
// Deprecated: Use [Promise.NextIncarnation].
func (p Promise) NextLife() Promise { return p.NextIncarnation() }

// SetAdopt has no effect.
//
// Deprecated: Frames are copied.
func (*Core) SetAdopt(func(body []byte) []byte) {}
