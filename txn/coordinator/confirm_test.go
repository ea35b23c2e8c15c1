package coordinator

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/fastpath"
)

// Each kind of answer is held. It ends by a follower's word, or by that of the leader after the
// next copy.
func TestNoAnswerIsUsedUnconfirmed(t *testing.T) {
	offer := fastpath.Terms{Unconfirmed: true, Saves: wire.Millisecond, Members: fastpath.Members{Size: 3}}
	for i := range 8 {
		c, keys := early(t)
		g, key := c.shard(0), []byte(keys[0])
		g.confirming.saves = offer.Saves
		g.confirming.followers.SetMembers(&offer.Members)
		var answer func(terms []byte)
		want := ResultValues
		switch i / 2 {
		case 0:
			c.Read(0, 1, txn.KeyRead{Keys: [][]byte{key}, ReadOptions: txn.ReadOptions{Linearizable: true}})
			answer = func(terms []byte) {
				c.Step(0, Target{}, wire.KindReadReply, enc(&txn.ReadReply{Nonce: c.nonce, Values: []txn.Value{{}}, Applied: 9, Terms: terms}))
			}
		case 1:
			c.Scan(0, 1, Scan{Pages: []Page{{ScanRequest: txn.ScanRequest{Linearizable: true}}}})
			answer = func(terms []byte) {
				c.Step(0, Target{}, wire.KindScanReply, enc(&txn.ScanReply{Nonce: c.nonce, At: txn.After(9), Terms: terms}))
			}
		default:
			want = []Result{ResultCommitted, ResultConflict}[i/2-2]
			c.Commit(0, 1, Commit{Work: txn.Work{Reads: []txn.Read{{Key: key}}}})
			answer = func(terms []byte) {
				c.Step(0, Target{}, wire.KindValidateReply, enc(&txn.ValidateReply{Nonce: c.nonce, Valid: want == ResultCommitted, Terms: terms}))
			}
		}
		sent := c.Ready().Send
		question, first := bytes.Clone(sent[0].Body), bytes.Clone(sent[2].Body)
		if answer(offer.Append(nil)); c.IsComplete(1) || g.applied != 0 {
			t.Fatalf("case %d: the answer is used at once", i)
		}
		if i%2 == 0 {
			c.Step(0, Target{Replica: 2}, wire.KindConfirmed, question)
		} else {
			c.Tick(wire.Time(offer.Saves + times.FollowerPatience))
			if again := c.Ready().Send; len(again) != 1 || again[0].To.Replica != 0 || bytes.Equal(again[0].Body, first) {
				t.Fatalf("case %d: the next copy is %+v", i, again)
			}
			answer(nil)
		}
		if wantDone(t, c, 1, want); len(g.confirming.held) > 0 {
			t.Errorf("case %d: the answer is kept", i)
		}
	}
}
