package leader

import (
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/twopc"
)

// Old versions stay while somebody reads them and memory allows. A leader keeps what a read has
// needed for a few seconds. A client that needs it for longer says so to all replicas again and
// again. So the shards that it asks only late know of it, and so does the next leader.

// readers has the oldest times that were needed in the present period, and in the one before.
type readers struct {
	period wire.Duration
	endsAt wire.Time
	oldest [2]txn.Timestamp
}

func newReaders(retention wire.Duration) readers {
	return readers{period: retention / times.GraceDivisor, endsAt: math.MinInt64}
}

// need records that the versions since a time are needed.
func (r *readers) need(now wire.Time, since txn.Timestamp) {
	r.advance(now)
	r.oldest[0] = min(r.oldest[0], since)
}

// needed returns the time since which versions are needed.
func (r *readers) needed(now wire.Time) txn.Timestamp {
	r.advance(now)
	return min(r.oldest[0], r.oldest[1])
}

func (r *readers) advance(now wire.Time) {
	switch {
	case now >= r.endsAt.Add(r.period):
		r.endsAt, r.oldest = now.Add(r.period), [2]txn.Timestamp{twopc.Never, twopc.Never}
	case now >= r.endsAt:
		r.endsAt, r.oldest = r.endsAt.Add(r.period), [2]txn.Timestamp{twopc.Never, r.oldest[0]}
	}
}

// keepVersions takes the word of a client that it still reads.
func (l *Leader) keepVersions(m txn.KeepVersions) {
	if m.Since != 0 {
		l.readers.need(l.now, m.Since)
		l.mover.Read(l.moverInstant(), m.Since)
	}
	if m.Age > 0 {
		l.keepLast(m.Age)
	}
}

// keepLast keeps the versions of a recent time, and all later ones. A read of an absent key or of a
// range needs that, because it cannot be validated once a later tombstone is removed. Such a
// tombstone can have the time of an earlier vote.
func (l *Leader) keepLast(age wire.Duration) {
	age += l.readers.period / 2
	since := min(l.state.Clock(), l.wall()) - txn.Timestamp(age)
	l.readers.need(l.now, max(since, l.garbage.readingBefore(l.now, age)))
}
