package sim

import (
	"slices"

	"github.com/anodekv/anode/bench/check"
)

// attemptJudged is a situation.
const attemptJudged = "attempt with several reads that did not commit"

// unobservedOneIn is the share of the seeds whose attempts skip the test of their reads.
const unobservedOneIn = 8

// keepReads keeps the present attempt for judgeAttempts, unless it has no claim to consistent
// reads. The history judges those that commit.
func (r *record) keepReads() {
	if r.pipelined || r.s.unobserved || r.s.memory.void || len(r.txn.Ops) == 0 {
		return
	}
	t := r.txn
	t.End = int64(r.s.w.now)
	r.s.uncommitted = append(r.s.uncommitted, t)
}

// judgeAttempts checks that each attempt has read one consistent state.
func (s *simulation) judgeAttempts() check.Verdict {
	h := s.history
	if s.memory.void { // an attempt may have read a write before it was lost
		h = slices.Clone(h)
		for i := range h {
			if h[i].Outcome == check.Aborted {
				h[i].Outcome = check.Unknown
			}
		}
	}
	v := check.Attempts(h, s.uncommitted)
	s.c.situations[attemptJudged] += v.Checked
	v.OK = len(v.Anomalies) == 0
	return v
}
