package sim

import (
	"slices"

	"github.com/anodekv/anode/paxos/wire"
)

// OnDisk implements [replica.AsyncJournal].
func (j *journal) OnDisk() (wire.View, wire.Op) {
	if j.s.c.plan.OnlyLevel != 0 {
		return j.last()
	}
	return j.Durable()
}

// WriteNow implements [replica.AsyncJournal]. The write overtakes the one that waits for its time.
func (j *journal) WriteNow() {
	if len(j.waiting) == 0 || j.s.c.plan.OnlyLevel != 0 {
		return
	}
	last := j.waiting[len(j.waiting)-1].JournalRecords
	j.whenWritten(j.s.c.w.between(30*wire.Microsecond, 2*wire.Millisecond), func() {
		j.write(1 + slices.IndexFunc(j.waiting, func(w written) bool { return w.JournalRecords == last }))
		j.s.plan(0)
	})
}
