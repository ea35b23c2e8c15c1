package coordinator

import (
	"cmp"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/turn"
	"github.com/cespare/xxhash/v2"
)

// Delayed Commits. No caller waits for a Commit. So it is sent with the client's next Submit or
// Prepare for that shard, and shares its datagram and its log entry. It remains a command of its
// own, with its own reply. The protocol tolerates any delay of a message, so only the time for
// which keys stay locked is at stake. Therefore a Commit is sent at once when
//
//   - the leader reports that a request waits for the transaction,
//   - this client reads a key that the transaction writes, or
//   - no caller is left, because the program may end then.

// mayDelay reports whether the Commits of a committed transaction may wait. A client that asks for
// the fast path does not delay them, because a proposal shares its datagram with nothing.
func (c *Coordinator) mayDelay(t *transaction) bool {
	return !t.urgent && c.callers() > 0 && t.yes == len(t.participants) && t.outcome.Result != 0 && t.participants[0].tally == nil
}

// delayCommits delays the Commits of a transaction, except those that somebody waits for.
func (c *Coordinator) delayCommits(now wire.Time, t *transaction) {
	c.stats.Delayed++
	for i := range t.participants {
		p := &t.participants[i]
		shard := p.shard
		if len(shard.delayed) == 0 {
			shard.delayedUntil = now.Add(times.MaxCommitDelay)
			c.delaying = append(c.delaying, shard)
		}
		shard.delayed = append(shard.delayed, p)
		if p.awaited {
			c.sendDelayed(now, shard)
		}
	}
}

// sendDelayed sends the delayed Commits for a shard.
func (c *Coordinator) sendDelayed(now wire.Time, s *shard) {
	if len(s.delayed) == 0 {
		return
	}
	for _, p := range s.delayed {
		if !p.vote.final() { // otherwise transaction recovery was faster
			c.askOutcome(now, p, wire.KindCommit)
		}
	}
	clear(s.delayed)
	s.delayed = s.delayed[:0]
	c.delaying = slices.DeleteFunc(c.delaying, func(other *shard) bool { return other == s })
}

// sendDue sends the Commits whose time has come, and all if no caller is left.
func (c *Coordinator) sendDue(now wire.Time) {
	for len(c.delaying) > 0 && (c.delaying[0].delayedUntil <= now || c.callers() == 0) {
		c.sendDelayed(now, c.delaying[0])
	}
}

// onAwaited handles the report that a request waits for the locks of a participant.
func (c *Coordinator) onAwaited(now wire.Time, p *participant) {
	if p.awaited = true; !p.transaction.merged {
		copy(p.shard.awaited[1:], p.shard.awaited[:])
		p.shard.awaited[0] = p.written
	}
	c.hurry(now, p.transaction)
	if p.transaction.stage == stageCommitting && p.request == nil {
		c.sendDelayed(now, p.shard)
	}
}

// expectWaiters decides whether a new transaction over several shards is urgent, and returns the
// rank for its Prepares. If a request has waited for the last transaction with its keys at a
// shard, another one will probably wait for this one.
func (t *transaction) expectWaiters() (rank uint64) {
	for i := 0; i < len(t.participants) && !t.merged; i++ {
		p := &t.participants[i]
		if j := slices.Index(p.shard.awaited[:], p.written); j >= 0 && p.written != 0 {
			p.shard.awaited[j], rank = 0, turn.Urgent
		}
	}
	if t.last != nil { // its own caller waits for the disks
		rank = turn.Urgent
	}
	rank = cmp.Or(t.rank, rank)
	t.urgent = rank != 0
	return rank
}

// sendBeforeRead sends the delayed Commits for a shard if a read may have to wait for one of them.
func (c *Coordinator) sendBeforeRead(now wire.Time, shard *shard, keys [][]byte) {
	for i := 0; i < len(keys) && len(shard.delayed) > 0; i++ {
		bits := filterOf(keys[i])
		if slices.ContainsFunc(shard.delayed, func(p *participant) bool { return p.written&bits == bits }) {
			c.sendDelayed(now, shard)
		}
	}
}

// keyFilter is a Bloom filter of a few keys.
type keyFilter uint64

func filterOf(key []byte) keyFilter {
	h := xxhash.Sum64(key) >> 32 // the lower bits choose the shard
	return 1<<(h%64) | 1<<(h/64%64)
}

func filterOfWrites(writes []txn.Write) (f keyFilter) {
	for i := range writes {
		f |= filterOf(writes[i].Key)
	}
	return f
}
