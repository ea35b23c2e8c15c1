package replica

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// acceptable checks the cluster, shard, kind and source address of a frame.
func (r *Replica) acceptable(t Instant, from wire.Addr, f *wire.Frame) bool {
	switch {
	case f.Cluster != r.cfg.Cluster:
		r.counters.WrongCluster++
		r.reject(t.Now, from, OtherCluster)
	case f.Kind.AcrossShards():
		if a, known := r.address(f.Shard, f.Sender); known && a == from && f.Shard != r.cfg.Shard {
			return true
		}
		r.counters.WrongSource++
	case f.Shard != r.cfg.Shard:
		r.counters.WrongShard++
	case f.Kind.FromReplica() && !r.fromMember(from, f) && !r.fromGuest(from, f):
		r.counters.WrongSource++
		r.misplaced(t, f.Sender, from)
	case !f.Kind.FromReplica() && !f.Kind.FromClient():
		r.counters.NotForServers++
	default:
		return true
	}
	return false
}

// misplaced reports a frame from an unexpected address. The frame has a valid MAC, so the cause is
// more likely a mistake in a configuration file, or a host with several addresses, than an attack.
func (r *Replica) misplaced(t Instant, who wire.ReplicaID, from wire.Addr) {
	if who == paxos.Guest || int(who) < len(r.cfg.Peers) && !r.cfg.Peers[who].IsValid() {
		return // the address of this replica is not known
	}
	if r.cfg.Misplaced != nil && t.Now >= r.misplacedAt {
		r.misplacedAt = t.Now.Add(misplacedEvery)
		r.cfg.Misplaced(who, from)
	}
}

// address returns the address of a replica of any shard, and whether it is known.
func (r *Replica) address(g wire.ShardID, i wire.ReplicaID) (wire.Addr, bool) {
	if int64(g) >= int64(len(r.cfg.Shards)) || int(i) >= len(r.cfg.Shards[g]) {
		return wire.Addr{}, false
	}
	return r.cfg.Shards[g][i], r.cfg.Shards[g][i].IsValid()
}
