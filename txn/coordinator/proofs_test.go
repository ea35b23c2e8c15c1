package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// A replica that demands a proof of the client's address has not processed earlier requests. They
// are sent again at once, and only once, with the proof. Later requests carry the proof from the
// beginning, also those to other replicas.
func TestRequestsAreRepeatedWithAProof(t *testing.T) {
	c := New(testConfig(1))
	keys := [][]byte{newScenario().key(t, "0/a"), newScenario().key(t, "1/a")}
	for token := range uint64(3) {
		c.Read(0, token, txn.KeyRead{Keys: keys[:1], ReadOptions: txn.ReadOptions{Linearizable: true}})
	}
	if sent := c.Ready().Send; len(sent) != 3 || sent[0].Proof != 0 {
		t.Fatalf("%+v", sent)
	}
	from := Target{Shard: 0, Replica: 0}
	c.Proved(1, from, wire.KindChallenge, 77)
	sent := c.Ready().Send
	if len(sent) != 3 {
		t.Fatalf("%d of 3 requests are repeated", len(sent))
	}
	for _, m := range sent {
		if m.Proof != 77 || m.To != from {
			t.Errorf("repeated with proof %d to %v", m.Proof, m.To)
		}
	}
	c.Proved(2, from, wire.KindChallenge, 77) // the answer to the second datagram
	if sent := c.Ready().Send; len(sent) > 0 {
		t.Errorf("repeated twice: %+v", sent)
	}
	c.Read(3, 3, txn.KeyRead{Keys: keys[1:], ReadOptions: txn.ReadOptions{Linearizable: true}})
	if sent := c.Ready().Send; len(sent) != 1 || sent[0].Proof != 77 {
		t.Errorf("another group is asked with %+v", sent)
	}
	// A replica with other proofs does not invalidate the proof for the first one.
	c.Proved(4, Target{Shard: 1, Replica: 0}, wire.KindChallenge, 88)
	if sent := c.Ready().Send; len(sent) != 1 || sent[0].Proof != 88 {
		t.Errorf("repeated as %+v", sent)
	}
	c.Read(5, 4, txn.KeyRead{Keys: keys[:1], ReadOptions: txn.ReadOptions{Linearizable: true}})
	if sent := c.Ready().Send; len(sent) != 1 || sent[0].Proof != 77 {
		t.Errorf("the first group is asked with %+v", sent)
	}
}
