package coordinator

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// seemsSilent lets a transaction wait for its second vote until it is late. It complains if the
// shard that has voted hears too little or too much meanwhile, or anything afterwards.
func seemsSilent(t *testing.T) string {
	c, keys := early(t)
	c.Commit(0, 1, Commit{Work: putWork(keys...)})
	c.Ready()
	voteOf(c, 0, false)
	var now, heard wire.Time
	c.shard(1).lateness.strikes = 3 // or the transaction would be withdrawn at once
	for now < wire.Time(times.LateAfter<<3/2) {
		now, _ = c.NextDeadline()
		if now.Sub(heard) > times.SignOfLife {
			return fmt.Sprintf("silent for %d ms", now.Sub(heard)/wire.Millisecond)
		}
		c.Tick(now)
		for _, m := range c.Ready().Send {
			if m.To.Shard != 0 {
				continue
			}
			if m.Kind != wire.KindResolve || now.Sub(heard) < times.SignOfLife {
				return fmt.Sprintf("a %v after %d ms", m.Kind, now.Sub(heard)/wire.Millisecond)
			}
			heard = now
		}
	}
	voteOf(c, 1, false)
	answerAll(c, 4, txn.StatusCommitted)
	if _, due := c.NextDeadline(); due {
		return "something is due after the end"
	}
	return ""
}

func TestACoordinatorThatWaitsForAVoteIsHeard(t *testing.T) {
	if wrong := seemsSilent(t); wrong != "" {
		t.Error(wrong)
	}
}
