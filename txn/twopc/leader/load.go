package leader

// load is what a leader knows about the time that its replica has to spare.
type load uint8

const (
	unmeasured load = iota
	idle
	busy
)

// SetIdle says whether the replica has time to spare. An idle leader copies moving slots without
// pauses. A busy one is quicker to tell clients that they should send no proposals.
func (l *Leader) SetIdle(spare bool) {
	if l.load = busy; spare {
		l.load = idle
	}
}
