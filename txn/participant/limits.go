package participant

// These limits are part of the replicated state: all replicas must use the same ones. A leader has
// further limits of its own, see package leader.
const (
	// maxSessions bounds the sessions of a shard.
	maxSessions = 1 << 16
	// maxDeleteSessions bounds the additional sessions for clients that want to delete when
	// maxSessions is reached. They admit nothing else.
	maxDeleteSessions = 1 << 10
	// maxRefusing bounds the records of one session if further ones would be refusals, which no
	// limit of the leader bounds. At the bound the session is closed, which refuses everything. A
	// client never has so many open transactions.
	maxRefusing = 1 << 14
	// maxCollected bounds the versions that one Collect removes, so that applying it takes less
	// than a millisecond.
	maxCollected = 512
	// maxSwept bounds the keys that one Sweep looks at. A leader has one Sweep in flight, which
	// must keep up with all the writes that are in flight at the same time.
	maxSwept = 4096
)
