package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// continued counts lost shards that continued from a copy, and inherited counts the keys that they
// had.
const (
	continued = "lost group that continued from a surviving copy"
	inherited = "key that survived in a lost group"
)

// copied is the state of a replica: the position of the newest version of each key that exists.
type copied map[string]txn.Position

// bestCopy returns the state of the replica that has applied the most, among those that have kept
// their state, or nil.
func (c *cluster) bestCopy(g wire.ShardID) copied {
	var best *hosted
	for _, s := range running(c.shards[g]) {
		if !s.engine.State().Role.HasState || s.dropped() {
			continue
		}
		if best == nil || s.engine.Participant().Applied() > best.engine.Participant().Applied() {
			best = s
		}
	}
	if best == nil {
		return nil
	}
	held := copied{}
	for key, versions := range best.engine.Participant().Store().Chains() {
		if newest := &versions[len(versions)-1]; !newest.Deleted && best.engine.Participant().Ownership().Slots.HasKey(key) {
			held[string(key)] = newest.At
		}
	}
	return held
}

// expectCopy checks that a replica that begins a new epoch has everything that the best copy had.
// Entries in the copy's own log may have changed keys since, or deleted them without a trace.
func (c *cluster) expectCopy(s *hosted) {
	held := c.copies[s.shard]
	if held == nil {
		return
	}
	delete(c.copies, s.shard)
	c.situations[continued]++
	for key, at := range held {
		if !s.engine.Participant().Ownership().Slots.HasKey([]byte(key)) {
			continue
		}
		v, ok := s.engine.Participant().Store().Latest([]byte(key))
		deleted := c.deleted[key] || strings.HasPrefix(key, lockPrefix) || strings.HasPrefix(key, scratchPrefix)
		if !ok && !deleted || ok && v.At.Compare(at) < 0 {
			c.w.fail("%v: begins an epoch with %q of %v, and a copy had that of %v", s, key, v.At, at)
		}
		c.situations[inherited]++
	}
}

// serves reports whether the lost shard serves again.
func (l *loss) serves() bool {
	return slices.ContainsFunc(running(l.c.shards[l.shard]), func(s *hosted) bool {
		now := s.engine.State()
		return now.Role.Serving && now.Epoch >= l.c.decided[l.shard]
	})
}

// judgeAfter checks the history of all shards since the lost shard serves again. Each earlier write
// may exist or be missing, because the loss may have removed a part of a transaction. A shard
// without a surviving copy must have none of the writes that were committed before the loss.
func (l *loss) judgeAfter() error {
	final, err := l.readFinal()
	if err != nil {
		return err
	}
	var after check.History
	// A transaction with a vote from before the loss can still commit in the other shards, and
	// changes the total of the accounts then. lastTorn is when the last of them has ended.
	var lastTorn int64
	for i, t := range l.history {
		if t.Start >= int64(l.reopenedAt) {
			after = append(after, t)
			continue
		}
		if t.Outcome == check.Aborted {
			continue
		}
		for _, op := range onlyWrites(t).Ops {
			if (slices.Contains(l.shardsIn(i, op.Key), l.shard) || l.exposed.HasKey([]byte(op.Key))) && t.Start <= int64(l.lossAt) {
				if t.End != check.Never { // an expiry has no end, and changes no account
					lastTorn = max(lastTorn, t.End)
				}
				if l.survivors == 0 && l.only.HasKey([]byte(op.Key)) && t.Outcome == check.Committed && t.End < int64(l.lossAt) {
					continue
				}
			}
			after = append(after, check.Txn{Client: len(after) + len(l.clients), Start: t.Start, End: t.End, Outcome: check.Unknown, Ops: []check.Op{op}})
		}
	}
	bank := check.Accounts{Keys: l.plan().accounts(), Balance: programs.Balance}
	for _, key := range bank.Keys {
		n, err := programs.Balance(final[key])
		if err != nil {
			return err
		}
		bank.Total += n
	}
	audits := slices.DeleteFunc(slices.Clone(after), func(t check.Txn) bool { return t.Start < lastTorn })
	for name, v := range map[string]check.Verdict{
		"registers": check.Registers(after), "transactions": check.Transactions(after), "bank": check.Bank(audits, bank),
	} {
		if !v.OK {
			return fmt.Errorf("the history after the loss is wrong: %s: %s", name, v)
		}
	}
	return nil
}
