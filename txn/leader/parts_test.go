package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// misjudgesParts sends merged transactions. The leader must refuse those whose parts the log would
// ignore, because a watch would show them as one commit.
func misjudgesParts(t *testing.T) string {
	for _, c := range []struct {
		parts   txn.Parts
		refused bool
	}{
		{nil, false},
		{txn.Parts{0, 1}, false},
		{txn.Parts{1, 0}, true},
		{txn.Parts{0}, true},
		{txn.Parts{0, 1, 2}, true},
	} {
		work, members := writes("a", "b"), []twopc.Member{{Shard: 0, Session: 1}, {Shard: 5, Session: 9}}
		for kind, body := range map[wire.Kind]any{
			wire.KindSubmit:  &txn.Submit{ID: tid(1), Session: 1, Work: work, Parts: c.parts},
			wire.KindPrepare: &twopc.Prepare{ID: tid(1), Members: members, Work: work, Secrets: hashes, Parts: c.parts},
		} {
			o := newOne(t)
			o.send(kind, enc(body))
			o.flush()
			if refused := o.record(1) == nil; refused != c.refused || refused && o.refusal(o.replies[0]).Reason != txn.ReasonMalformed {
				return fmt.Sprintf("%v with the parts %v: refused: %v", kind, c.parts, refused)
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
