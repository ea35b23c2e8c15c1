package paxos

// A replica that catches up gets one burst for each round trip. If the leader logs more than a
// burst in that time, the replica never catches up. That happens if it is far away, or if the
// machines are so busy that each turn takes long. So the leader adds to each burst twice as much as
// it has logged since the previous one.
//
// Invariant: the extra parts of all bursts to a replica are together at most twice what the leader
// has logged.

const (
	// extraFactor is by how much a burst grows for each entry and byte that the leader has logged.
	extraFactor = 2
	// maxExtraBytes and maxExtraEntries bound that.
	maxExtraBytes   = 4 << 20
	maxExtraEntries = 512
)

// bursts is what the leader remembers of its bursts to a replica.
//
// A request for something before op or offset may have been sent while that was on its way. It gets
// a usual burst, so that the extra part is not spent on duplicates.
type bursts struct {
	counted Op     // the end of the log at the last call of takeExtra, or 0
	op      Op     // the highest op in a burst of entries
	offset  uint64 // the end of the last long part of a snapshot
}

// extra is what a burst may have in addition to its usual size.
type extra struct{ entries, bytes int }

// takeExtra returns the extra part for the next burst to a replica.
func (c *Core) takeExtra(p *progress) (more extra) {
	op, last := p.bursts.counted, c.log.last()
	p.bursts.counted = last
	if op == 0 || op < c.log.base || !c.leads() {
		return more // it is the first burst for a long time
	}
	for ; op < last && more.bytes < maxExtraBytes; op++ {
		more.entries += extraFactor
		more.bytes += extraFactor * len(c.log.at(op+1))
	}
	return extra{min(more.entries, maxExtraEntries), min(more.bytes, maxExtraBytes)}
}
