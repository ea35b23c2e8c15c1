package conn

import (
	"cmp"
	"sync"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// Shards keep old versions for a few seconds after a read. A client reminds them of the snapshots
// and transactions that last longer.
//
// Under overload all transactions last longer, and their reminders would prolong them further. So
// those go only to the shards that need them, and begin later while answers are late. And a
// transaction sends none while its first read is under way: if that takes seconds, it may run
// again.

// Shards is a set of shards. With more than 64 it may include others, which costs only messages.
type Shards uint64

// AllShards includes each shard.
const AllShards = ^Shards(0)

// With returns a set that also has a shard.
func (s Shards) With(shard wire.ShardID) Shards { return s | 1<<(shard%64) }

func (s Shards) has(shard wire.ShardID) bool { return s.With(shard) == s }

// need says which versions a reader needs: those since a commit time, or since a time of the loop.
type need struct {
	at    txn.Timestamp
	since wire.Time
	// bounded means that a call will end it. Otherwise its reader can be forgotten.
	bounded bool
}

// needs counts the readers of old versions. It is safe for concurrent use.
type needs struct {
	mu       sync.Mutex
	readers  map[need]readers
	remindAt wire.Time // guarded by the mutex of the connection
}

type readers struct {
	n           int
	first, last wire.Time // of their reads
	shards      Shards
}

// count adds to the readers with the need of one, and records its last read.
func (all *needs) count(one *Reader, add int) {
	of := one.need
	if step := txn.Timestamp(times.NeedStep); of.at > step {
		of.at -= of.at % step
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	r, found := all.readers[of]
	if !found {
		r.first, r.last = one.readAt, one.readAt
		add = cmp.Or(add, 1) // a forgotten reader counts again
	}
	r.n += add
	r.last = max(r.last, one.readAt)
	r.shards |= one.shards
	if add < 0 && r.n <= 0 {
		delete(all.readers, of)
	} else {
		all.readers[of] = r
	}
}

// reminder has the oldest time that is read, and the age of the oldest transaction. Zero is none.
type reminder struct {
	at  txn.Timestamp
	age wire.Duration
	to  Shards
}

// due returns the reminder that is due, or one to no shard. It drops the forgotten readers.
//
// A leader keeps what a read needs for at least 3 s. Congestion is at most 2 s, and the next look
// can be 1.5 s away, so a transaction can wait for a quarter of it. A snapshot cannot, because it
// also needs shards that it has not read yet.
func (all *needs) due(now wire.Time, congestion wire.Duration) (m reminder) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for of, r := range all.readers {
		switch {
		case !of.bounded && now.Sub(r.last) >= times.ReaderForgotten:
			delete(all.readers, of)
		case now.Sub(r.first) < times.KeepVersionsEvery:
		case of.at != 0:
			m.at = min(cmp.Or(m.at, of.at), of.at)
			m.to |= r.shards
		default:
			m.age = max(m.age, now.Sub(of.since))
			m.to |= r.shards
		}
	}
	if m.at == 0 && m.age < times.KeepVersionsEvery+congestion/4 {
		return reminder{}
	}
	return m
}

// remindOfReaders sends a reminder if one is due.
func (c *Conn) remindOfReaders(now wire.Time) {
	if now < c.needs.remindAt {
		return
	}
	c.needs.remindAt = now.Add(times.KeepVersionsEvery)
	if m := c.needs.due(now, c.coord.Congestion()); m.to != 0 {
		c.coord.KeepVersionsAt(m.to.has, m.at, m.age)
	}
}

// Reader is one reader of old versions. The zero value needs none yet.
type Reader struct {
	// Bounded means that [Conn.ReleaseVersions] will end it. Otherwise it can be forgotten.
	Bounded bool
	counted bool
	need    need
	shards  Shards
	readAt  wire.Time // of the last read that was counted
}

// Counted reports whether the connection keeps versions for the reader.
func (r *Reader) Counted() bool { return r.counted }

// KeepVersions records a read at a time, where 0 is the present. The first one of a reader decides
// which versions it needs. Each can add shards that must keep them.
func (c *Conn) KeepVersions(r *Reader, at txn.Timestamp, shards Shards) {
	grows := shards&^r.shards != 0
	r.shards |= shards
	switch {
	case !r.counted:
		now := c.Now()
		r.counted, r.readAt = true, now
		r.need = need{at: at, bounded: r.Bounded}
		if at == 0 {
			r.need.since = now - now%wire.Time(times.NeedStep)
		}
		c.needs.count(r, 1)
	case !r.Bounded, grows:
		r.readAt = c.Now()
		c.needs.count(r, 0)
	}
}

// Fork returns a reader that needs the same versions, also after r has ended. It can be forgotten.
func (r *Reader) Fork(c *Conn) Reader {
	if !r.counted {
		return Reader{}
	}
	fork := *r
	if r.Bounded {
		fork.Bounded, fork.need.bounded = false, false
		fork.readAt = c.Now()
	}
	c.needs.count(&fork, 1)
	return fork
}

// ReleaseVersions undoes [Conn.KeepVersions].
func (c *Conn) ReleaseVersions(r *Reader) {
	if r.counted {
		c.needs.count(r, -1)
		r.counted, r.shards = false, 0
	}
}
