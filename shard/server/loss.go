package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/replica"
)

// lost logs that a shard is lost and what an operator has to do.
func (n *Node) lost(place shard.ReplicaRef, s replica.State) {
	copied := "has no copy of the shard"
	if s.Role.HasState {
		copied = "still has a copy of the shard, perhaps the best one"
		if n.cfg.Durability == Memory {
			copied += ": do not restart it"
		}
	}
	n.cfg.Log.Error(n.lossText(&s)+". If it stays closed, run the command to see what is left", "shard", uint32(place.Group), "this_node", copied, "generation", s.Epoch.Generation(), "command", n.deciding())
}

// lossText says what it means that a shard is lost, and what to do first.
func (n *Node) lossText(s *replica.State) string {
	if s.Status == paxos.Forming {
		return "data loss: the shard has served before, but its members have started with empty data directories, and the shard is closed. Start every " +
			"node that is down, and check that each has its own data directory, for example that the volume is mounted"
	}
	switch n.cfg.Durability {
	case Async:
		return "data loss: more than half of the members have lost their newest writes, as after a power cut, and the shard is closed. Start every " +
			"node that is down. The shard goes on by itself from the best copy if more than half of the members have an undamaged copy on disk: when all members run, or after 10 s"
	case Sync:
		return "data loss: more than half of the members have lost data that was on disk, and the shard is closed. Start every node that is down"
	default:
		return "data loss: more than half of the members have restarted before they could recover, and the shard is closed. Start every node that is down"
	}
}

// deciding returns the command that shows what is lost, and accepts the loss.
func (n *Node) deciding() string {
	const command = "anode recover"
	switch addr := n.AdminAddr(); addr {
	case admin.DefaultAddr:
		return command
	case "":
		return command + " --admin HOST:PORT of another node of the shard, for this one has no admin endpoint"
	default:
		return command + " --admin " + addr
	}
}

// Losses returns the lost shards that have a replica on this node.
func (n *Node) Losses(ctx context.Context) (all []admin.Loss, err error) {
	for _, s := range n.hosted {
		loss, lost, askErr := n.askLoss(ctx, s, nil)
		switch {
		case errors.Is(askErr, paxos.ErrNotLost):
			loss.Blocked = strings.TrimPrefix(askErr.Error(), paxos.ErrNotLost.Error()+": ")
		case askErr != nil:
			err = errors.Join(err, fmt.Errorf("shard %d: %w", s.Group, askErr))
			continue
		}
		if lost {
			all = append(all, loss)
		}
	}
	return all, err
}

// AcceptLoss lets a lost shard serve again, from the best copy that is left. It is the operator's
// decision. It fails with paxos.ErrNotLost unless all replicas of the shard answer and too many of
// them are without memory to recover. from, if not nil, is the node whose copy the operator has
// agreed to, or empty for no copy. AcceptLoss also fails if another copy is the best one by now.
func (n *Node) AcceptLoss(ctx context.Context, id shard.ID, from *string) (admin.Loss, error) {
	i := slices.IndexFunc(n.hosted, func(s *hosted) bool { return s.Group == id })
	if i < 0 {
		return admin.Loss{}, n.notHere(id)
	}
	loss, _, err := n.askLoss(ctx, n.hosted[i], func(e lossAcceptor, loss *admin.Loss) error {
		if from != nil && *from != loss.From {
			return fmt.Errorf("%w: the decision was for %s, but the best copy has changed; look at the losses again", paxos.ErrNotLost, copyOf(*from))
		}
		return e.AcceptLoss(n.cfg.Clock.Now())
	})
	if err != nil {
		return loss, fmt.Errorf("shard %d: %w", id, err)
	}
	n.cfg.Log.Warn("the data loss of a shard was accepted; the shard serves again when all of its nodes know it",
		"shard", uint32(id), "from", copyOf(loss.From), "keys", loss.Keys)
	if loss.MaySplit {
		n.hosted[i].losses.maySplit(time.Now())
		n.cfg.Log.Error("data loss: transactions over several shards can be split: the other shards keep their parts of what this one has lost", "shard", uint32(id))
	}
	return loss, nil
}

func copyOf(node string) string {
	if node == "" {
		return "nothing"
	}
	return "the copy of node " + node
}

// notHere tells where to ask instead.
func (n *Node) notHere(id shard.ID) error {
	groups := n.cfg.Topology.Groups
	if int64(id) >= int64(len(groups)) {
		return fmt.Errorf("shard %d: %w: the cluster has the shards 0 to %d", id, admin.ErrNotHere, len(groups)-1)
	}
	return fmt.Errorf("shard %d: %w: ask %s", id, admin.ErrNotHere, strings.Join(groups[id].Members, ", "))
}

// lossAcceptor is an engine that can go on after a loss of data.
type lossAcceptor interface {
	// BestCopy returns the copy from which the shard goes on if its loss is accepted. It fails if
	// that is not possible here now.
	BestCopy() (paxos.BestCopy, error)
	// AcceptLoss gives up what goes beyond that copy, if the shard is lost.
	AcceptLoss(t replica.Instant) error
}

// askLoss asks a replica whether its shard is lost, and what is left of it. If the loss can be
// accepted and decide is not nil, decide is called in the replica's goroutine.
func (n *Node) askLoss(ctx context.Context, s *hosted, decide func(lossAcceptor, *admin.Loss) error) (loss admin.Loss, lost bool, err error) {
	type answer struct {
		loss admin.Loss
		lost bool
		err  error
	}
	answers := make(chan answer, 1) // the replica may answer when nobody waits any more
	err = s.do(ctx, func(r *replica.Replica) {
		a := answer{loss: admin.Loss{Shard: s.Group, MaySplit: len(n.cfg.Topology.Groups) > 1}, lost: r.Engine().State().Lost}
		e, ok := r.Engine().(lossAcceptor)
		if !ok {
			a.err = paxos.ErrNotLost
			answers <- a
			return
		}
		var best paxos.BestCopy
		if best, a.err = e.BestCopy(); a.err == nil {
			take(&a.loss, &best, n.cfg.Topology.Groups[s.Group].Members)
			if decide != nil {
				a.err = decide(e, &a.loss)
			}
		}
		answers <- a
	})
	if err != nil {
		return admin.Loss{Shard: s.Group}, false, err
	}
	a := <-answers
	return a.loss, a.lost, a.err
}

func take(l *admin.Loss, best *paxos.BestCopy, members []string) {
	if best.Source == (paxos.Source{}) {
		return
	}
	until := time.Unix(0, best.Time).UTC()
	l.From, l.Keys, l.Bytes, l.Until = members[best.Replica], best.Keys, best.Bytes, &until
}
