package coordinator

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// A secret that the coordinator has shown to one shard can be replayed at another one, for the same
// outcome. It is of no use for the opposite outcome.
func TestAShownSecretIsGoodForOneOutcome(t *testing.T) {
	b := newBenchCluster()
	keys := keysOf(topology.NewMap(4))
	b.c.Commit(0, 1, Commit{Work: putWork(string(keys[0]), string(keys[1]))})
	b.token = 1
	var commits []Outgoing
	for len(commits) == 0 {
		for _, m := range b.c.Ready().Send {
			if m.Kind == wire.KindCommit {
				commits = append(commits, m)
				continue
			}
			b.request(&m)
		}
	}
	var shown twopc.Commit
	if err := twopc.CommitBody.Decode(commits[0].Body, &shown); err != nil || len(commits) != 2 || shown.Secret == (twopc.Secret{}) {
		t.Fatalf("%+v, %v", commits, err)
	}
	other := b.shards[commits[1].To.Shard]
	send := func(kind wire.Kind, body []byte) leader.Reply {
		other.Request(0, alice, kind, body)
		r := other.Ready()
		if len(r.Propose) > 0 {
			other.apply(0, r.Propose)
			r = other.Ready()
		}
		if len(r.Replies) != 1 {
			t.Fatalf("%v: %d replies", kind, len(r.Replies))
		}
		return r.Replies[0]
	}
	var refused txn.Refusal
	r := send(wire.KindAbort, enc(&twopc.Abort{ID: shown.ID, Because: commits[0].To.Shard, Secret: shown.Secret}))
	if txn.RefusalBody.Decode(r.Body, &refused) != nil || refused.Reason != txn.ReasonUnproven {
		t.Errorf("an abort with the commit secret: %v %+v", r.Kind, refused)
	}
	for i, what := range []string{"a copy of another shard's commit", "its own"} {
		var got txn.TxnReply
		r := send(wire.KindCommit, commits[i].Body)
		if txn.TxnReplyBody.Decode(r.Body, &got) != nil || got.Status != txn.StatusCommitted {
			t.Errorf("%s: %v %+v", what, r.Kind, got)
		}
	}
}

// The secrets of one transaction do not reveal those of another, whether of the same client or not.
func TestSecretsAreDrawnForEachTransaction(t *testing.T) {
	seen := map[twopc.Secret]bool{}
	for client := range byte(3) {
		cfg := testConfig(1)
		cfg.Secret = [32]byte{client + 1}
		c := New(cfg)
		for range 100 {
			s := newSecrets(c.secrets)
			seen[s.commit], seen[s.abort] = true, true
		}
	}
	if len(seen) != 600 {
		t.Errorf("%d different secrets, want 600", len(seen))
	}
}

// forge lets an attacker read a request on its way. He sends a forged outcome to some shard, with
// what he has read as the secret.
func (b *bank) forge(read *packet) {
	if read.back || !b.attacker || !b.fault() {
		return
	}
	p := packet{target: Target{Shard: wire.ShardID(b.rand.IntN(bankShards)), Replica: wire.ReplicaID(b.rand.IntN(bankReplicas))}, asker: bankAddr(0, 0)}
	var secret twopc.Secret
	var id txn.ID
	switch read.kind {
	case wire.KindPrepare:
		var r twopc.Prepare
		_ = twopc.PrepareBody.Decode(read.body, &r)
		id, secret = r.ID, twopc.Secret([]twopc.SecretHash{r.Secrets.Commit, r.Secrets.Abort}[b.rand.IntN(2)])
	case wire.KindCommit:
		var r twopc.Commit
		_ = twopc.CommitBody.Decode(read.body, &r)
		id, secret = r.ID, r.Secret
	default:
		return
	}
	p.kind, p.body = wire.KindAbort, enc(&twopc.Abort{ID: id, Because: read.target.Shard, Secret: secret})
	if read.kind == wire.KindPrepare && b.rand.IntN(2) == 0 {
		p.kind, p.body = wire.KindCommit, enc(&twopc.Commit{ID: id, Time: txn.Timestamp(b.now), Secret: secret})
	}
	b.packets = append(b.packets, p)
}
