package engine

// alarms reports the contradictions of [Engine.Transactions] when they happen, because their count
// may end with the process.
type alarms struct {
	report   func(total uint64)
	reported uint64
}

// OnAlarm sets a function that is called when the replica has met a contradiction, before it sends
// anything else. So that a flood fills no log, the next call waits until the total has doubled.
func (e *Engine) OnAlarm(report func(total uint64)) { e.alarms.report = report }

func (a *alarms) note(total uint64) {
	if total >= max(1, 2*a.reported) && a.report != nil {
		a.reported = total
		a.report(total)
	}
}
