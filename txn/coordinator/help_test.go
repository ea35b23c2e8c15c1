package coordinator

import (
	"net/netip"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	replicated "github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// testShard is a shard with a single replica. A test applies its proposals without a log.
type testShard struct {
	*leader.Leader
	state *replicated.State
}

func newTestShard(shard wire.ShardID, keys topology.Map, cfg leader.Config) *testShard {
	s := newEmptyShard(shard, keys, cfg)
	s.state.Apply(1, 0, [][]byte{raiseTo(feature.Newest)}, nil)
	return s
}

func newEmptyShard(shard wire.ShardID, keys topology.Map, cfg leader.Config) *testShard {
	state := replicated.New(replicated.Config{Shard: shard, Map: keys})
	return &testShard{leader.New(&state.Reader, cfg), state}
}

func raiseTo(level wire.Level) []byte {
	return replicated.Encode(wire.KindLevel, enc(&twopc.Level{To: level}))
}

func (s *testShard) apply(time txn.Timestamp, commands [][]byte) {
	s.Applied(s.state.Apply(s.state.Applied()+1, time, commands, s.Decoded(commands)))
}

var alice = netip.MustParseAddrPort("10.0.0.1:1000")

func enc(v any) []byte { return wire.AppendValue(nil, v) }

// putWork puts "v" under keys, and deleteWork deletes them.
func putWork(keys ...string) (w txn.Work) {
	for _, k := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: []byte(k), Value: []byte("v")})
	}
	return w
}

func deleteWork(keys ...string) (w txn.Work) {
	for _, k := range keys {
		w.Writes = append(w.Writes, txn.Write{Key: []byte(k), Delete: true})
	}
	return w
}
