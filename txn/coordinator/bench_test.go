package coordinator

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	replicated "github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

// benchCluster is a coordinator and four shards with a leader and a follower each, without a
// network.
type benchCluster struct {
	c         *Coordinator
	shards    [4]*testShard
	followers [4]*replicated.State
	token     uint64
}

func newBenchCluster() *benchCluster {
	cfg := testConfig(1)
	cfg.Map = topology.NewMap(4)
	b := &benchCluster{c: New(cfg)}
	for g := range b.shards {
		b.shards[g] = newTestShard(wire.ShardID(g), cfg.Map, leader.Config{})
		b.shards[g].Lead(0, 0)
		b.followers[g] = replicated.New(replicated.Config{Shard: wire.ShardID(g), Map: cfg.Map})
		b.followers[g].Apply(1, 0, [][]byte{raiseTo(feature.Newest)}, nil)
	}
	return b
}

// commit commits a transaction and returns when all shards know the outcome.
func (b *benchCluster) commit(t testing.TB, work txn.Work) {
	b.token++
	b.c.Commit(0, b.token, Commit{Work: work})
	for b.c.Unfinished()+len(b.c.operations) > 0 {
		r := b.c.Ready()
		for _, m := range r.Send {
			b.request(&m)
		}
		for i := range r.Done {
			if r.Done[i].Result != ResultCommitted {
				t.Fatalf("%+v", r.Done[i])
			}
		}
	}
}

func (b *benchCluster) request(m *Outgoing) {
	s, follower := b.shards[m.To.Shard], b.followers[m.To.Shard]
	s.Request(0, alice, m.Kind, m.Body)
	proposed, time := s.Ready().Propose, txn.Timestamp(s.state.Applied())
	s.apply(time, proposed)
	follower.Apply(follower.Applied()+1, time, proposed, nil)
	for _, a := range s.Ready().Replies {
		b.c.Step(0, Target{Shard: m.To.Shard}, a.Kind, a.Body)
	}
}

// keysOf returns a key of each shard.
func keysOf(m topology.Map) [][]byte {
	keys := make([][]byte, m.Shards)
	for i, found := 0, uint32(0); found < m.Shards; i++ {
		key := fmt.Appendf(nil, "key/%012d", i)
		if g := m.Of(key); keys[g] == nil {
			keys[g] = key
			found++
		}
	}
	return keys
}

// BenchmarkCommitOfTwoKeysAtTwoShards measures what a transaction that reads and writes two keys
// costs its coordinator, the leaders of its shards, and one follower of each.
func BenchmarkCommitOfTwoKeysAtTwoShards(b *testing.B) {
	cluster := newBenchCluster()
	keys := keysOf(cluster.c.cfg.Map)
	value, i := make([]byte, 100), 0
	b.ReportAllocs()
	for b.Loop() {
		i++
		w := txn.Work{}
		for _, key := range [][]byte{keys[i%4], keys[(i+1)%4]} {
			at := cluster.shards[cluster.c.cfg.Map.Of(key)].state.Value(key)
			w.Reads = append(w.Reads, txn.Read{Key: key, Found: at.Found, At: at.At})
			w.Writes = append(w.Writes, txn.Write{Key: key, Value: value})
		}
		cluster.commit(b, w)
	}
}
