package server

import (
	"slices"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/slots"
	"github.com/anodekv/anode/txn"
)

// topologyReply is the encoded answer to clients that ask for the layout.
type topologyReply struct {
	body   []byte
	digest uint64
	// view and facts, a digest, are what it was made from.
	view  *view
	facts uint64
}

// renew brings the reply up to date. The facts about slots need not be on the node's disk: the log
// of their shard has them, and clients wait for them at the end of a move.
func (r *topologyReply) renew(v *view, f *facts) {
	d, digest := v.directory, uint64(0)
	f.read(func(known *directory.Directory, now uint64) { d.Slots, digest = known.Slots, now })
	if r.view == v && r.facts == digest {
		return
	}
	d.Slots = slices.DeleteFunc(slices.Clone(d.Slots), func(f slots.Fact) bool { return int64(f.Shard) >= int64(len(d.Shards)) })
	reply := txn.TopologyReply{Topology: d.Topology()}
	reply.Topology.Nodes = v.topology.Nodes
	for _, node := range v.topology.Nodes {
		fact, _ := d.Node(node.Name)
		reply.Versions = append(reply.Versions, txn.NodeVersion{Disks: uint64(fact.Disks), Disk: fact.Disk, Starts: fact.Starts})
	}
	for _, s := range d.Shards {
		reply.Epochs = append(reply.Epochs, s.Epoch)
	}
	if d.Resharded() {
		reply.Founded, reply.Slots = d.Map.Shards, d.Slots
	}
	body := txn.TopologyReplyBody.Append(nil, &reply)
	*r = topologyReply{body, txn.TopologyDigest(body), v, digest}
}
