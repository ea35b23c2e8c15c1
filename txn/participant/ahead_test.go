package participant

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// Commands are decoded before earlier ones are applied. Each must still meet the state and the
// level that those have left, whoever has decoded it.
func TestCommandsThatAreDecodedAheadApplyInOrder(t *testing.T) {
	o := newOne(t)
	var entry [][]byte
	var want []txn.Status
	add := func(status txn.Status, kind wire.Kind, body []byte) {
		entry, want = append(entry, Encode(kind, body)), append(want, status)
	}
	reserved := writes("\x00s\x00\x01k")
	add(0, wire.KindSubmit, submit(1, reserved))
	add(txn.StatusNone, wire.KindLevel, enc(&twopc.Level{To: feature.Newest}))
	add(txn.StatusCommitted, wire.KindSubmit, submit(1, reserved))
	for seq := uint64(2); len(entry) < 3*aheadCommands; seq++ {
		var work txn.Work
		for i := range seq { // together more than aheadKeys
			work = join(work, writes(fmt.Sprint(seq, "/", i)), o.saw(fmt.Sprint(seq, "/", i)))
		}
		add(txn.StatusYes, wire.KindPrepare, prepare(seq, work))
		add(0, wire.KindPrepare, []byte("malformed"))
		add(txn.StatusCommitted, wire.KindCommit, commit(seq))
	}
	leader, d, decoded := newOne(t), o.NewDecoder(), make([]Command, len(entry))
	for i := 2; i < len(entry); i += 2 {
		if c, bad := d.Decode(entry[i]); bad == nil {
			decoded[i] = c
		}
	}
	for _, results := range [][]Result{o.log(entry...), leader.Apply(leader.applied+1, 0, entry, decoded)} {
		for i, r := range results {
			if r.Status != want[i] {
				t.Errorf("command %d: %+v, want %v", i, r, want[i])
			}
		}
	}
	if o.Hash() != leader.Hash() {
		t.Error("leader and follower do not agree")
	}
}
