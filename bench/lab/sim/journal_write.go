package sim

import (
	"slices"

	"github.com/anodekv/anode/paxos"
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
	last, life := j.waiting[len(j.waiting)-1].JournalRecords, j.s.starts
	j.s.c.w.after(j.s.c.w.between(30*wire.Microsecond, 2*wire.Millisecond), func() { j.finishAsked(last, life) })
}

// finishAsked ends a write of the records up to last, when the disk no longer hangs.
func (j *journal) finishAsked(last *paxos.JournalRecords, life int) {
	switch {
	case life != j.s.starts:
	case j.hangs:
		j.s.c.w.after(wire.Millisecond, func() { j.finishAsked(last, life) })
	default:
		j.write(1 + slices.IndexFunc(j.waiting, func(w written) bool { return w.JournalRecords == last }))
		j.s.plan(0)
	}
}
