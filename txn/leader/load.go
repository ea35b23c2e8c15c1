package leader

// Load is what a leader knows about the time that its replica has to spare.
type Load uint8

const (
	// Unmeasured is the zero value.
	Unmeasured Load = iota
	// Idle lets a leader copy moving slots without pauses.
	Idle
	// Busy makes it quicker to tell clients that they should send no proposals.
	Busy
)
