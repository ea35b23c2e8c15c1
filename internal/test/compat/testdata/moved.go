// This program passes values between packages that have moved and others.
package main

import (
	"fmt"

	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/mvcc"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/participant"
)

func main() {
	nodes := []shard.Node{{Name: "a", Host: "10.0.0.1", Port: 7000}}
	reply := txn.TopologyReply{Topology: shard.Topology{Cluster: 1, Map: shard.NewMap(4), Nodes: nodes, Groups: shard.Place(nodes, 4, 1)}}
	var seats []shard.Seat = reply.Topology.Seats("a")
	var id shard.ID = participant.Config{Map: reply.Topology.Map}.Map.Of([]byte("k"))
	fmt.Println(reply.Topology.Validate(), reply.Topology.Digest(), seats, id, shard.SlotOf([]byte("k")), shard.WellFormed([]byte{shard.ReservedByte}))
	fmt.Println(shard.SlotOfPrefix([]byte("{k}")))

	var store *mvcc.Store = mvcc.New()
	var stats mvcc.Stats = store.Stats()
	fmt.Println(stats.Versions, mvcc.Version{At: mvcc.Newest}.At, mvcc.Now, mvcc.ErrOrder)
}
