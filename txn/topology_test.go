package txn_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// reply builds a reply from nodes such as "a1", which is node a at its first address, and shards
// such as "2abc", which has the members a, b and c in epoch 2.
func reply(nodes string, shards ...string) *txn.TopologyReply {
	r := &txn.TopologyReply{Topology: topology.Topology{Cluster: 1, Map: topology.NewMap(uint32(len(shards)))}}
	for _, n := range strings.Fields(nodes) {
		r.Topology.Nodes = append(r.Topology.Nodes, topology.Node{Name: n[:1], Host: n, Port: 7000})
		r.Versions = append(r.Versions, txn.NodeVersion{Disks: 1, Starts: uint64(n[1] - '0')})
	}
	for _, g := range shards {
		r.Topology.Groups = append(r.Topology.Groups, topology.Shard{Members: strings.Split(g[1:], "")})
		r.Epochs = append(r.Epochs, wire.Epoch(g[0]-'0'))
	}
	return r
}

func TestMerge(t *testing.T) {
	if wrong := mergesWrong(); wrong != "" {
		t.Error(wrong)
	}
}

func mergesWrong() (wrong string) {
	earlier := reply("a0 b0 c0", "0abc")
	earlier.Epochs, earlier.Versions = nil, nil
	for name, c := range map[string]struct{ known, other, want *txn.TopologyReply }{
		"later members":     {reply("a1", "0a"), reply("a1 b1 c1", "1abc"), reply("a1 b1 c1", "1abc")},
		"earlier members":   {reply("a1 b1 c1 d1", "1abc"), reply("a1", "0a"), reply("a1 b1 c1 d1", "1abc")},
		"one of each":       {reply("a1 b1 c1 d1", "1abd", "0abc"), reply("a1 b1 c1 e1", "0abc", "1aec"), reply("a1 b1 c1 e1 d1", "1abd", "1aec")},
		"two have moved":    {reply("a2 b1 c1", "0abc"), reply("a1 b2 c1", "0abc"), reply("a2 b2 c1", "0abc")},
		"a node is removed": {reply("a1 b1 c1 d1", "1abd"), reply("a1 b1 d1", "1abd"), reply("a1 b1 d1", "1abd")},
		"an older version":  {reply("a1 b1 d1", "1abd"), earlier, reply("a1 b1 c0 d1", "1abd")},
		"other shards":      {reply("a1", "0a"), reply("b1", "1b", "1b"), reply("a1", "0a")},
	} {
		if got := c.known.Merge(c.other); fmt.Sprint(got.Topology, got.Epochs) != fmt.Sprint(c.want.Topology, c.want.Epochs) {
			wrong += fmt.Sprintf("%s: %v, want %v\n", name, got, *c.want)
		}
	}
	return wrong
}

// Each version reads what the other one sends.
func TestTopologyBodiesOfEarlierVersions(t *testing.T) {
	var earlier struct{ Topology topology.Topology }
	present := reply("a1", "1a")
	if err := wire.DecodeValue(txn.TopologyReplyBody.Append(nil, present), &earlier); err != nil || earlier.Topology.Digest() != present.Topology.Digest() {
		t.Errorf("%v, %v", earlier, err)
	}
	var r txn.TopologyReply
	if err := txn.TopologyReplyBody.Decode(wire.AppendValue(nil, &earlier), &r); err != nil || r.Epoch(0) != 0 || len(r.Topology.Nodes) != 1 {
		t.Errorf("%v, %v", r, err)
	}
	var q txn.TopologyRequest
	if err := txn.TopologyRequestBody.Decode(wire.AppendValue(nil, &struct{}{}), &q); err != nil || q.Known != 0 {
		t.Errorf("%v, %v", q, err)
	}
}

// Whichever of two replies comes first, the result has the shards and entries of both.
func TestMergeOfAddedAndRemovedShards(t *testing.T) {
	bootstrapped, later := reply("a1 b1", "0a", "1b"), reply("a1 c1", "0a", "0", "0c")
	later.Topology.Map.Version, later.Bootstrapped = topology.ReshardedVersion, 2
	later.Slots = slots.Entries{{Shard: 1, Version: 8, Removed: true}, {Shard: 2, Version: 9, Slots: slots.AtBootstrap(topology.NewMap(2), 1)}}
	for _, got := range []txn.TopologyReply{bootstrapped.Merge(later), later.Merge(bootstrapped)} {
		owners, err := got.Layout().Owners(slots.All())
		if err = errors.Join(err, got.Topology.Validate()); err != nil || !slices.Equal(owners, []wire.ShardID{0, 2}) || got.Topology.Replicas(1) != 0 {
			t.Errorf("%+v has the owners %v: %v", got, owners, err)
		}
	}
}
