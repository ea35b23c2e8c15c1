package txn

// Limits of a read that several callers share, see [ReadOptions].
const (
	// MaxSharedKeys bounds its keys: [ReadReply] has a bit for each.
	MaxSharedKeys = 64
	// MaxSharedBytes bounds the values of the answer, so that it needs no TCP.
	MaxSharedBytes = 12 << 10
)
