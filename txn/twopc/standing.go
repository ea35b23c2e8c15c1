package twopc

// Standing says what can still become of a yes-vote. The keys are locked in every standing.
//
//	               ┌──> Binding     by transaction recovery
//	Withdrawable ──┼──> Withdrawn   by the coordinator
//	               └──> Doubtful    by an accepted loss
type Standing uint8

const (
	// Binding is a yes that nobody can take back. A Prepare without [Prepare.Withdrawal] gets one
	// from the start.
	Binding Standing = iota
	// Withdrawable is a yes from which only the coordinator may conclude a commit.
	Withdrawable
	// Withdrawn is a yes that the coordinator has taken back. Once that is on disk, it aborts the
	// transaction like a no.
	Withdrawn
	// Doubtful is a yes that was withdrawable in the copy with which a shard began again. The lost
	// end of the log may have made it binding, or withdrawn it. So it counts as a lost vote.
	Doubtful
)
