package paxos

import "github.com/anodekv/anode/paxos/wire"

// Flow control for large entries. While they are on their way they look lost, and to send them
// again would only delay them more.
const (
	// windowBytes bounds the bytes in flight, as Limits.Window bounds the number of entries. One
	// entry of any size is always sent.
	windowBytes = 16 << 20
	// burstBytes ends a usual burst of entries to one replica with the entry that exceeds it.
	burstBytes = 256 << 10
	// paceBytes is what every replica can receive in a millisecond: half of the capacity of a
	// network of 1 Gbit/s.
	paceBytes = 64 << 10
	// instantBytes is the size up to which entries are assumed to arrive at once. Larger ones
	// travel by TCP, and heartbeats overtake them.
	instantBytes = 16<<10 - wire.HeaderSize
	// largeBatchBytes bounds an entry with several large commands. A follower receives it in one
	// piece, and it stays in the processor's cache from one copy to the next.
	largeBatchBytes = 128<<10 - wire.HeaderSize
	// expectedBytes is about the size of the entries that a follower is given time for.
	expectedBytes = 1 << 20
)

// travelTime returns how long entries of this size may take to arrive.
func travelTime(bytes int) Duration {
	if bytes <= instantBytes {
		return 0
	}
	return Duration(bytes) * wire.Millisecond / paceBytes
}

// sent records that entries of this size are on their way to the replica.
func (p *progress) sent(now Time, bytes int) {
	if d := travelTime(bytes); d > 0 {
		p.arriveBy = max(p.arriveBy, now.Add(p.slowStart(bytes))).Add(d)
	}
}

// expect records that a new entry is on its way to a follower. Only the first ones that it lacks
// count, because they arrive in order. Otherwise the wait would grow for ever under a load above
// paceBytes, and a lost entry would not be repeated.
func (p *progress) expect(now Time, op Op, bytes int) {
	if bytes <= instantBytes {
		return
	}
	p.lastLarge = max(p.lastLarge, op)
	if p.expected < expectedBytes {
		p.expected += bytes
		p.sent(now, bytes)
	}
}

// arrived begins the wait anew for a follower that has acknowledged entries.
func (c *Core) arrived(p *progress) {
	p.arriveBy, p.expected = 0, 0
	from, end := max(p.acked, c.log.base), p.lastLarge
	lacks := p.acked <= p.resent && p.resent != 0 && p.acked < c.log.last()
	if lacks {
		end = p.resent // what follows the last burst is probably lost, too
	}
	for op := from + 1; op <= min(end, from+Op(c.cfg.Limits.Window)) && p.expected < expectedBytes; op++ {
		p.expect(c.now, op, len(c.log.at(op)))
	}
	if p.expected > 0 { // TCP's window is open, so the next part needs at most one round trip
		p.arriveBy = c.now.Add(p.roundTrip.Smoothed() + travelTime(p.expected))
	}
	if lacks {
		p.expected = expectedBytes
	}
}

// arriving reports whether entries are still on their way, so that it is too early to send anything
// again.
func (p *progress) arriving(now Time) bool { return now < p.arriveBy }
