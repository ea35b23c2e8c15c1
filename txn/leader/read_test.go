package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// missedChange returns a change of a key that the answer to a read gets wrong, or "".
func missedChange(t *testing.T) string {
	o := newOne(t)
	o.put("old")
	for _, step := range []struct {
		name    string
		command []byte
		changed wire.Op
	}{
		{"a put", participant.Encode(wire.KindSubmit, submit(2, writes("k"))), 3},
		{"a delete", participant.Encode(wire.KindSubmit, submit(3, deletes("k"))), 4},
		{"a put of another key", participant.Encode(wire.KindSubmit, submit(4, writes("other"))), 4},
		{"the removal of the tombstone", participant.Encode(wire.KindCollect, enc(&twopc.Collect{Below: 5})), 4},
	} {
		o.log(step.command)
		var r txn.ReadReply
		reply := o.do(wire.KindRead, enc(&txn.ReadRequest{Keys: [][]byte{[]byte("k"), []byte("old")}}))
		if err := txn.ReadReplyBody.Decode(reply.Body, &r); err != nil || r.Changed != step.changed || r.Applied != o.s.Applied() {
			return fmt.Sprintf("after %s: %+v, %v", step.name, r, err)
		}
	}
	return ""
}

func TestReadsReportTheLastChange(t *testing.T) {
	if wrong := missedChange(t); wrong != "" {
		t.Error(wrong)
	}
}
