package sim

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

// Situations of transactions whose clients have crashed.
const (
	diedSending     = "client crashes between two datagrams of a commit"
	diedUnanswered  = "client crashes before the reply to a commit"
	diedCommitting  = "client crashes after the reply, before all shards had the outcome"
	diedIdle        = "client crashes without a transaction"
	recoveries      = "transaction recoveries"
	settledCommits  = "commits by transaction recovery"
	settledAborts   = "aborts by transaction recovery"
	refusedLate     = "prepares after a refusal"
	forgottenAgreed = "commits forgotten by agreement of all participants"
	sessionsExpired = "sessions expired"
)

// settleBound is how long after the last fault all prepared transactions must be settled. It
// includes elections, recoveries, and the timeout of transaction recovery.
const settleBound = 5 * wire.Second

// countRecoveries saves the counters of a leader that are not in the log, before it goes down.
func (s *hosted) countRecoveries() {
	if s.engine == nil {
		return
	}
	st := s.engine.Transactions()
	s.c.situations[recoveries] += int(st.Recoveries)
	s.c.longestPrepared = max(s.c.longestPrepared, st.LongestPrepared)
}

// countSettled reads the counters that are in the logs, at the end of a run.
func (c *cluster) countSettled() {
	for _, shard := range c.shards {
		var log participant.Counts
		var applied wire.Op
		for _, s := range shard {
			s.countRecoveries()
			if s.engine != nil && s.engine.State().Applied >= applied {
				applied, log = s.engine.State().Applied, s.engine.Participant().Stats().Counts
			}
		}
		c.situations[settledCommits] += int(log.SettledCommits)
		c.situations[settledAborts] += int(log.SettledAborts)
		if log.SettledLost > 0 {
			c.situations[settledLost] += int(log.SettledLost)
		}
		c.situations[withdrawnVote] += int(log.Withdrawn)
		c.situations[refusedLate] += int(log.RefusedLate)
		c.situations[forgottenAgreed] += int(log.Forgotten)
		c.situations[sessionsExpired] += int(log.Expired)
	}
}

// expectNonePrepared fails the run if a transaction that is prepared now is not settled in time.
func (c *cluster) expectNonePrepared() {
	open := map[*hosted][]txn.ID{}
	for _, s := range running(c.shards...) {
		open[s] = s.engine.Participant().Prepared()
	}
	bound := c.plan.allow(settleBound)
	c.w.after(bound, func() {
		for _, s := range running(c.shards...) {
			for _, id := range s.engine.Participant().Prepared() {
				if slices.Contains(open[s], id) {
					c.w.fail("%v: %v is still prepared %d s after the last fault", s, id, bound/wire.Second)
				}
			}
		}
	})
}

// contradictions reports outcomes that contradict the log.
func (c *cluster) contradictions() error {
	for _, s := range running(c.shards...) {
		if err := s.contradictions(); err != nil {
			return err
		}
	}
	return nil
}

// contradictions reads counters that end with the process.
func (s *hosted) contradictions() error {
	if st := s.engine.Transactions(); st.Alarms+st.Unreadable > 0 {
		return fmt.Errorf("%v: %d outcomes contradict the log, %d commands are unreadable", s, st.Alarms, st.Unreadable)
	}
	return nil
}
