package server

import (
	"github.com/anodekv/anode/paxos/transport"
	"github.com/anodekv/anode/paxos/wire"
)

// pathChanged logs what the path to another node carries, once for all of its shards. Clients are
// too many for the log.
func (n *Node) pathChanged(peer wire.Addr, now transport.Path) {
	name := n.nodeAt(peer)
	if _, member := n.topology().Node(name); !member {
		return
	}
	if before, logged := n.paths.Swap(name, now); logged && before == now {
		return
	}
	if now.Narrow {
		n.cfg.Log.Warn("the network to another node loses large packets, and this node sends smaller ones; "+
			"give hosts, switches and routers the same MTU", "member", name, "datagram_bytes", now.Bytes)
	} else {
		n.cfg.Log.Info("the network to another node carries large packets again", "member", name, "datagram_bytes", now.Bytes)
	}
}
