package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// misjudgesParts sends merged transactions. The leader must refuse those whose parts the log would
// ignore, because a watch would show them as one commit.
func misjudgesParts(t *testing.T) string {
	for _, c := range []struct {
		level   wire.Level
		parts   txn.Parts
		refused bool
	}{
		{feature.Parts - 1, nil, false},
		{feature.Parts - 1, txn.Parts{0, 1}, true},
		{feature.Parts, txn.Parts{0, 1}, false},
		{feature.Parts, txn.Parts{1, 0}, true},
		{feature.Parts, txn.Parts{0}, true},
		{feature.Parts, txn.Parts{0, 1, 2}, true},
	} {
		work, members := writes("a", "b"), []twopc.Member{{Group: 0, Session: 1}, {Group: 5, Session: 9}}
		for kind, body := range map[wire.Kind]any{
			wire.KindSubmit:  &txn.Submit{ID: tid(1), Session: 1, Work: work, Parts: c.parts},
			wire.KindPrepare: &twopc.Prepare{ID: tid(1), Members: members, Work: work, Secrets: hashes, Parts: c.parts},
		} {
			o := newOne(t)
			o.log(participant.Encode(wire.KindLevel, enc(&twopc.Level{To: c.level})))
			o.send(kind, enc(body))
			o.flush()
			if refused := o.record(1) == nil; refused != c.refused || refused && o.refusal(o.replies[0]).Reason != txn.ReasonMalformed {
				return fmt.Sprintf("%v with the parts %v at level %d: refused: %v", kind, c.parts, c.level, refused)
			}
		}
	}
	return ""
}

func TestPartsThatTheLogWouldIgnoreAreRefused(t *testing.T) {
	if why := misjudgesParts(t); why != "" {
		t.Error(why)
	}
}
