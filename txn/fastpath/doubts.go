package fastpath

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// A transaction may go on with the answer of a leader before followers have confirmed it. If it
// writes, its commit validates the answer anyway. Otherwise it needs the confirmation only at its
// end. So ten reads wait for far followers once, and not ten times.

// shardBits is the number of shards that a Doubt tells apart.
const shardBits = 64

// Doubt names answers that were used before their confirmation. It may include some of other
// transactions, which costs a validation at worst. The zero Doubt names none.
type Doubt struct {
	first, last uint64 // numbers of answers
	shards      uint64 // a bit for each
}

// And returns a doubt that includes both.
func (d Doubt) And(o Doubt) Doubt {
	if d == (Doubt{}) || o == (Doubt{}) {
		return cmp.Or(d, o)
	}
	return Doubt{min(d.first, o.first), max(d.last, o.last), d.shards | o.shards}
}

// Verdict is what has become of a [Doubt].
type Verdict uint8

// The verdicts.
const (
	Open        Verdict = iota // followers may still confirm it
	Confirmed                  // all of its answers
	Unconfirmed                // its reads need a validation
)

// Doubts are the unconfirmed answers of one client.
type Doubts struct {
	answers uint64
	open    []unconfirmed
	// failed has the number of the last answer of each shard that was not confirmed in time.
	failed [shardBits]uint64
}

type unconfirmed struct {
	number    uint64
	bit       wire.ShardID
	followers *Followers
	question  uint64
	members   Members
	until     wire.Time
}

// Add adds an answer for which [Followers.Confirm] should be true by some time.
func (all *Doubts) Add(g wire.ShardID, fs *Followers, question uint64, m *Members, until wire.Time) Doubt {
	all.answers++
	u := unconfirmed{all.answers, g % shardBits, fs, question, *m, until}
	all.open = append(all.open, u)
	return Doubt{u.number, u.number, 1 << u.bit}
}

// Len returns the number of answers that are open.
func (all *Doubts) Len() int { return len(all.open) }

// Settle removes the answers that are confirmed, or late.
func (all *Doubts) Settle(now wire.Time) {
	all.open = slices.DeleteFunc(all.open, func(u unconfirmed) bool {
		if u.followers.Confirm(u.question, &u.members) {
			return true
		}
		if now < u.until {
			return false
		}
		all.failed[u.bit] = max(all.failed[u.bit], u.number)
		return true
	})
}

// NextDeadline returns when the next answer is late, or 0 if none is open.
func (all *Doubts) NextDeadline() (due wire.Time) {
	for i := range all.open {
		due = min(cmp.Or(due, all.open[i].until), all.open[i].until)
	}
	return due
}

// Verdict returns what the last call of Settle has found.
func (all *Doubts) Verdict(d Doubt) Verdict {
	for bit, failed := range &all.failed {
		if d.shards>>bit&1 != 0 && failed >= d.first {
			return Unconfirmed
		}
	}
	for i := range all.open {
		if u := &all.open[i]; d.shards>>u.bit&1 != 0 && u.number >= d.first && u.number <= d.last {
			return Open
		}
	}
	return Confirmed
}
