package server

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// closingCauses take the place of the status of a replica, because its shard does not serve.
var closingCauses = []admin.Cause{admin.CauseNoQuorum, admin.CauseNoLeader, admin.CauseRollingBack, admin.CauseReclaiming}

// Describe returns the status of the node and of all its replicas, as the admin endpoint shows it.
func (n *Node) Describe(ctx context.Context) admin.NodeStatus {
	state, problems := n.examine(ctx)
	out := n.status.describe(n.view(), state, problems)
	out.Commit, out.Discovery = n.commit(), n.Discovery()
	if number := n.Bootstrap(); number != 0 {
		out.Bootstrap = fmt.Sprintf("%016x", number)
	}
	return out
}

// describe is [reporter.publish] for the admin endpoint.
func (r *reporter) describe(v *gossip.View, state *health.Node, problems []admin.Problem) admin.NodeStatus {
	name, s := r.cfg.Name, r.latest()
	self, _ := v.Metadata.Node(name)
	out := admin.NodeStatus{
		Node: name, Cluster: v.Topology.Cluster, Zone: self.Zone, Durability: state.Durability, Offload: state.Offload,
		Problems: problems, Normal: admin.Ready(problems), Replicas: []admin.ReplicaStatus{},
		Loops: r.loops.Count(), DiskFree: r.disk.free(), DiskReserve: r.space.current().reserve,
		Memory: admin.MemoryStatus{Limit: r.memory.Plan().Limit, Data: r.memory.Taken(), DataLimit: r.memory.DataLimit()},
		Access: admin.AccessStatus{Encryption: s.Encryption, ClearClients: s.ClearClients, ClearHosts: s.ClearHosts,
			Logins: s.Logins, FailedLogins: s.FailedLogins, Denials: s.Denials},
	}
	out.Backups, out.BackupAge = r.disk.backupAges()
	out.Drained = self.Removed || slices.Contains(v.Metadata.Plan.Drained, name) && len(v.Topology.ReplicasOn(name)) == 0
	for _, shard := range v.Metadata.Shards {
		if v.Metadata.Slots.Removed(shard.ID) {
			out.RemovedShards = append(out.RemovedShards, topology.ID(shard.ID))
		}
	}
	for _, l := range state.Learners {
		out.Learners = append(out.Learners, admin.LearnerStatus{Shard: topology.ID(l.Shard), Copied: l.Copied, Total: l.Total, Ready: l.Ready})
	}
	for i := range state.Replicas {
		one := r.describeReplica(v, &state.Replicas[i], state.Decide)
		if h := r.hosted.find(one.Shard); h != nil {
			one.Losses = h.losses.describe()
		}
		for i := range problems {
			if p := &problems[i]; slices.Contains(closingCauses, p.Cause) && *p.Shard == one.Shard {
				one.Status = string(p.Cause)
			}
		}
		out.Replicas = append(out.Replicas, one)
	}
	return out
}

// describeReplica returns the status of one replica. decide is [health.Node.Decide].
func (r *reporter) describeReplica(v *gossip.View, s *health.Replica, decide string) admin.ReplicaStatus {
	out := admin.ReplicaStatus{Shard: s.Group, Replica: s.Replica}
	if s.Err != nil {
		out.Error = s.Err.Error()
		if errors.Is(s.Err, health.ErrNotStarted) {
			out.Status = notStarted
		}
		return out
	}
	out.Status, out.Protocol = s.Status.String(), s.Status
	if s.Differs {
		out.Status, out.Protocol = differs, 0
	}
	out.Generation, out.View, out.Incarnation = uint32(s.Epoch.Generation()), uint64(s.Promised-s.Epoch.First()), uint32(s.Incarnation)
	out.Members, out.Configuration = s.Members, uint32(s.Epoch.Configuration())
	out.Change = admin.ChangeStatus{Wanted: s.Change.Wanted, Waits: string(s.Change.Waits), Nodes: s.Change.Nodes}
	out.Slots = describeSlots(&v.Metadata, wire.ShardID(s.Group), &s.Slots)
	out.FeatureLevel = uint32(max(s.Level, s.UnknownLevel))
	out.Leads, out.Serving, out.Led, out.Lost = s.Role.Leads, s.Role.Serving, s.Presence.Led, s.Lost
	out.Copying = s.Presence.Copy.Active
	if s.Presence.Led {
		out.Leader = s.Members[s.Presence.Leader]
	}
	if s.Lost {
		out.Decide = decide
	}
	if s.Role.Serving { // only a leader knows
		out.MembersMissing = len(s.Missing())
	}
	for i, member := range s.Members {
		if s.OtherLayout[i] {
			out.OtherLayout = append(out.OtherLayout, member)
		}
	}
	for _, a := range s.Transport.Stream.Blocked {
		out.TCPBlocked = append(out.TCPBlocked, nodeAt(v, a))
	}
	// Ops count from the start of the generation. If the log has not begun in it yet, they are 0.
	op := func(o wire.Op) uint64 { return uint64(max(o, s.Epoch.Base()) - s.Epoch.Base()) }
	out.Log = admin.LogStatus{Base: op(s.Base), Applied: op(s.Applied), Chosen: op(s.Chosen), Last: op(s.Last),
		Bytes: s.LogBytes, Throttled: s.Throttled}
	out.Hash, out.Journal, out.Busy = r.shownHash(s.Hash), s.Journal, s.Busy.Lasting
	out.Store, out.Transactions, out.Reads, out.Snapshots = s.Transactions.Store, s.Transactions, s.Reads, s.Snapshots
	out.Requests = admin.RequestsStatus{Traffic: s.Traffic, Refused: refused(&s.Traffic)}
	out.Frames = admin.FramesStatus{Counters: s.Counters, Malformed: byReason[transport.Reject](s.Counters.BadFrames[:])}
	out.Transport, out.Offload, out.Ignored = s.Transport, s.Offload, byReason[paxos.Reason](s.Ignored[:])
	return out
}

// shownHash returns the digest of a replica's state for the admin endpoint. From the plain digests
// before and after a write, a reader could test guesses of its key and value.
func (r *reporter) shownHash(hash uint64) string {
	if r.cfg.Encryption != wire.EncryptionRequired {
		return fmt.Sprintf("%016x", hash)
	}
	keyed := r.cfg.Keys.Replica.Derive("state hash", hash).Bytes()
	return fmt.Sprintf("%x", keyed[:8])
}

// describeSlots is [summarizeMove] for the admin endpoint.
func describeSlots(d *metadata.Metadata, id wire.ShardID, p *slots.Progress) admin.SlotsStatus {
	out := admin.SlotsStatus{
		Owned: p.Owned, Awaited: d.Awaited(id).Count(), Foreign: p.Foreign, Step: string(p.Step), Waits: p.Waits,
		Finished: p.Finished, Cancelled: p.Cancelled, Restarted: p.Restarted, Sent: p.Sent,
	}
	if p.Step != "" {
		out.Moving, out.Target = p.Slots.Count(), new(uint32(p.Target))
	}
	return out
}

// byReason returns the counts that are not 0, by the names of their indexes.
func byReason[Reason interface {
	~uint8
	fmt.Stringer
}](counts []uint64) map[string]uint64 {
	out := map[string]uint64{}
	for reason, n := range counts {
		if n > 0 {
			out[admin.Label(Reason(reason).String())] = n
		}
	}
	return out
}

var refusalLabels = map[txn.Reason]string{
	txn.ReasonNotLeader: "not_leader", txn.ReasonNotReady: "not_ready", txn.ReasonOverloaded: "overloaded", txn.ReasonWaited: "waited",
	txn.ReasonWrongShard: "wrong_shard", txn.ReasonTooLarge: "too_large", txn.ReasonMalformed: "malformed", txn.ReasonTooOld: "too_old",
	txn.ReasonClock: "clock", txn.ReasonUnproven: "unproven",
	txn.ReasonOutOfMemory: "out_of_memory", txn.ReasonDataLoss: "data_loss",
}

func refused(t *leader.Traffic) map[string]uint64 {
	out := make(map[string]uint64, len(refusalLabels))
	for reason, name := range refusalLabels {
		out[name] = t.Refused[reason]
	}
	return out
}
