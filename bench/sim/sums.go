package sim

import (
	"context"
	"strconv"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
)

// operationDone is the situation of a transaction whose operations the shards have evaluated.
const operationDone = "operations committed"

// The sums are numbers to which clients add without reading them. Each transaction adds 1 to both
// sums, so they are always equal. tickets is a number whose additions return the sum. No two of
// them may return the same one. Sums are not part of the history, because it could not say what an
// addition with an unknown outcome has written.
var sums = Plan{}.keys().Many(programs.Sum, 2)

const tickets = "t"

// sumChecks counts the additions to the sums, and has the tickets that were returned.
type sumChecks struct {
	committed, unknown int64
	tickets            map[int64]bool
}

// drawTicket adds to a number, and checks that no other addition has returned the same sum.
func (c *caller) drawTicket(ctx context.Context) {
	c.Run(ctx, func(ctx context.Context, r programs.Record) error {
		r.Used(programs.Use{Kind: programs.UseWrite, Keys: []string{tickets}})
		sum, err := c.DB.Add(ctx, tickets, 1)
		if err != nil {
			return err
		}
		if c.s.sums.tickets[sum] && !c.s.memory.void {
			c.Violation("an addition returned %d, like an earlier one", sum)
		}
		c.s.sums.tickets[sum] = true
		c.s.c.situations[operationDone]++
		return nil
	})
}

// count counts an addition to the sums.
func (s *sumChecks) count(outcome check.Outcome) {
	switch outcome {
	case check.Committed:
		s.committed++
	case check.Unknown:
		s.unknown++
	}
}

// judge returns what is wrong with the sums at the end of a run, or "". If acknowledged writes may
// be lost, whole transactions are, and the sums are still equal.
func (s *sumChecks) judge(final map[string]check.Value, lossy bool) string {
	if lossy {
		if a, b := final[sums[0]], final[sums[1]]; a != b {
			return "the sums are " + a.String() + " and " + b.String()
		}
		return ""
	}
	for _, key := range sums {
		n, err := check.Decimal(final[key])
		if err != nil || n < s.committed || n > s.committed+s.unknown {
			return "the sum " + key + " is " + final[key].String() + " after " + strconv.FormatInt(s.committed, 10) +
				" additions and " + strconv.FormatInt(s.unknown, 10) + " with an unknown outcome"
		}
	}
	return ""
}
