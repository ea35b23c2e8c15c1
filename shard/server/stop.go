package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// stopPoll is how often a node that waits to stop asks the others again, and resolvedPoll how often
// it asks its own replicas.
const stopPoll, resolvedPoll = 20 * time.Millisecond, time.Millisecond

// StopWait returns how long AwaitStop may wait for other nodes. It is 0 if the node has its data on
// disk, because then a stop loses nothing.
func (n *Node) StopWait() time.Duration {
	if n.cfg.Durability != Memory {
		return 0
	}
	return n.cfg.StopWait
}

// AwaitStop waits until the node can stop without a shard losing its data. That takes a few
// milliseconds if all other nodes are well, and at most [Node.StopWait]. If it takes longer,
// AwaitStop calls report, unless that is nil, with the nodes that it waits for. Nodes that are
// stopped together take turns, in the order of the topology. The caller then calls Stop.
//
// A node whose files were removed first writes its data to the disk again, for at most
// Config.StopWait. It calls report then, too.
func (n *Node) AwaitStop(ctx context.Context, report func(string)) {
	n.files.await(ctx, report)
	ctx, cancel := context.WithTimeout(ctx, n.StopWait())
	defer cancel()
	reported := ""
	for began := time.Now(); ctx.Err() == nil; {
		turn := stopTurn(n.view(), n.cfg.Name)
		missing := n.hosted.missing(ctx, turn, false)
		if missing == "" {
			missing = n.hosted.missing(ctx, turn, true) // decide, unless a shard has lost another member in the meantime
		}
		if ctx.Err() == nil && missing == "" {
			return
		}
		if missing != reported && time.Since(began) > time.Duration(n.cfg.Timing.Election) {
			reported = missing
			n.cfg.Log.Warn("the node waits before it stops, because a shard would lose its data: "+missing, "at_most", n.cfg.StopWait)
			if report != nil {
				report("waits before it stops: " + missing)
			}
		}
		wait.Sleep(ctx, stopPoll)
	}
	if reported != "" {
		n.cfg.Log.Error("the node stops, although a shard may lose its data: " + reported)
	}
}

// AwaitResolved waits until the replicas of the node have passed a timestamp, and know the outcomes
// of all transactions up to it. It leaves out replicas that take no part in their shards, or have
// no slots.
func (n *Node) AwaitResolved(ctx context.Context, timestamp time.Time) error {
	at := txn.Timestamp(timestamp.UnixNano())
	for _, s := range n.hosted.all() {
		for {
			// Without an answer the replica does not run, or the wait is over.
			lacks, _ := ask(ctx, s, func(r *replica.Replica) bool {
				return engineOf(r).State().Status == paxos.Normal && !resolved(engineOf(r).Participant(), at)
			})
			if !lacks || !wait.Sleep(ctx, resolvedPoll) {
				break
			}
		}
	}
	return ctx.Err()
}

func resolved(state *participant.Reader, at txn.Timestamp) bool {
	if len(state.Ownership().Slots) == 0 {
		return true
	}
	if unproven := (participant.Locks{Reader: state}).Unproven(); state.Clock() < at || unproven != 0 && unproven <= at {
		return false
	}
	return !slices.ContainsFunc(state.PreparedIn(slots.All()), func(id txn.ID) bool {
		vote, _ := state.Find(id)
		return vote.Time <= at
	})
}

// Address returns where clients reach the node.
func (n *Node) Address() string { return n.view().Bases[n.cfg.Name].String() }

// stopTurn returns the place of a node among those that stop together. At first it comes from the
// configuration. Once the layout has changed, the files may differ, and the names decide. Nodes of
// all versions must compute the same place.
func stopTurn(v *gossip.View, name string) uint32 {
	if v.Metadata.Resharded() || slices.ContainsFunc(v.Metadata.Shards, func(s metadata.Shard) bool { return s.Epoch.Configuration() > 0 }) {
		return uint32(slices.IndexFunc(v.Metadata.Nodes, func(other metadata.Node) bool { return other.Name == name })) + 1
	}
	return uint32(slices.IndexFunc(v.Topology.Nodes, func(other topology.Node) bool { return other.Name == name })) + 1
}

// missing asks the replicas whether they may stop, and returns the nodes that must be back first.
// It is empty if all may stop.
func (h *hostedSet) missing(ctx context.Context, turn uint32, decided bool) string {
	byNodes := map[string][]string{} // shards, by the nodes that they lack
	for _, s := range h.all() {
		// Without an answer the replica does not run and has nothing to lose, or the wait is over.
		names, _ := ask(ctx, s, func(r *replica.Replica) (names []string) {
			if members := engineOf(r).Membership().Names; members != nil && !r.Left() && !s.odd.set.Load() {
				for _, needed := range engineOf(r).Stop(replica.SystemClock{}.Now().Now, turn, decided) {
					names = append(names, members[needed])
				}
			}
			return names
		})
		if len(names) > 0 {
			slices.Sort(names)
			nodes := strings.Join(names, ", ")
			byNodes[nodes] = append(byNodes[nodes], fmt.Sprint(uint32(s.Shard)))
		}
	}
	var all []string
	for nodes, shards := range byNodes {
		which := "shard " + shards[0] + " needs"
		if len(shards) > 1 {
			which = "shards " + strings.Join(shards, ", ") + " need"
		}
		all = append(all, fmt.Sprintf("%s %s to be back first", which, nodes))
	}
	slices.Sort(all)
	return strings.Join(all, "; ")
}
