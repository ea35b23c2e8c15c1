package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// entryPatience is how long the next members of a shard may take to enter before an operator can
// give up their disks. It usually takes milliseconds.
const entryPatience = 2 * time.Second

// lost logs that a shard is lost and what an operator has to do.
func (n *Node) lost(id topology.ID, s replica.State) {
	copied := "has no copy of the shard"
	if s.Role.HasState {
		copied = "still has a copy of the shard, perhaps the best one"
		if n.cfg.Durability == Memory {
			copied += ": do not restart it"
		}
	}
	n.cfg.Log.Error(health.LossText(n.cfg.Durability.String(), s.Status)+". If it stays closed, run the command to see what is left", "shard", uint32(id), "this_node", copied, "generation", s.Epoch.Generation(), "command", n.deciding())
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
		return command + " --admin " + printable.Shell(addr)
	}
}

// Losses returns the lost shards that have a replica on this node.
func (n *Node) Losses(ctx context.Context) (all []admin.Loss, err error) {
	for _, s := range n.hosted.expected(&n.view().Metadata, n.cfg.Name) {
		loss, lost, askErr := n.askLoss(ctx, s, nil)
		switch {
		case errors.Is(askErr, paxos.ErrNotLost):
			loss.Blocked = strings.TrimPrefix(askErr.Error(), paxos.ErrNotLost.Error()+": ")
		case askErr != nil:
			err = errors.Join(err, fmt.Errorf("shard %d: %w", s.Shard, askErr))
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
//
// If a change of members waits for lost disks, AcceptLoss only publishes the new members, see
// [admin.Loss.Unentered]. A second call may then be needed.
func (n *Node) AcceptLoss(ctx context.Context, id topology.ID, from *string) (admin.Loss, error) {
	s := n.hosted.find(id)
	if s == nil {
		return admin.Loss{}, n.notHere(id)
	}
	n.entries.awaitOthers(ctx) // the shard must know whether slots may have moved
	loss, _, err := n.askLoss(ctx, s, func(e *engine.Engine, loss *admin.Loss) error {
		switch {
		case from != nil && *from != loss.From:
			return fmt.Errorf("%w: the decision was for %s, but the best copy has changed; look at the losses again", paxos.ErrNotLost, copyOf(*from))
		case loss.Unentered != "" && e.PublishMembers():
			return nil
		}
		return e.AcceptLoss(n.cfg.Clock.Now())
	})
	if err != nil {
		return loss, fmt.Errorf("shard %d: %w", id, err)
	}
	if loss.Unentered != "" {
		n.cfg.Log.Warn("a change of members no longer waits for disks that are lost; the shard recovers, or reports a loss of data",
			"shard", uint32(id), "members", loss.Unentered)
		return loss, nil
	}
	n.cfg.Log.Warn("the data loss of a shard was accepted; the shard serves again when all of its nodes know it",
		"shard", uint32(id), "from", copyOf(loss.From), "keys", loss.Keys)
	if loss.MaySplit {
		s.losses.maySplit(time.Now())
		n.cfg.Log.Error("data loss: transactions over several shards can be split: the other shards keep their parts of what this one has lost", "shard", uint32(id))
	}
	if loss.MayUndoRevocations {
		n.cfg.Log.Warn("data loss: a revocation or a change of rights can be lost, too; check `anode user list`", "shard", uint32(id))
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
func (n *Node) notHere(id topology.ID) error {
	shards := n.topology().Groups
	if int64(id) >= int64(len(shards)) {
		return fmt.Errorf("shard %d: %w: the cluster has the shards 0 to %d", id, admin.ErrNotHere, len(shards)-1)
	}
	if len(shards[id].Members) == 0 {
		return fmt.Errorf("shard %d: %w: it was removed, and other shards have its keys", id, admin.ErrNotHere)
	}
	if slices.Contains(shards[id].Members, n.cfg.Name) {
		return fmt.Errorf("shard %d: %w", id, health.ErrNotStarted)
	}
	return fmt.Errorf("shard %d: %w: ask %s", id, admin.ErrNotHere, strings.Join(shards[id].Members, ", "))
}

// askLoss asks a replica whether its shard is lost, and what is left of it. If the loss can be
// accepted and decide is not nil, decide is called in the replica's goroutine.
func (n *Node) askLoss(ctx context.Context, s *hosted, decide func(*engine.Engine, *admin.Loss) error) (loss admin.Loss, lost bool, err error) {
	type answer struct {
		loss admin.Loss
		lost bool
		err  error
	}
	running := n.discovery.Load().runningPeers()
	a, err := ask(ctx, s, func(r *replica.Replica) (a answer) {
		e := engineOf(r)
		a.loss, a.lost = admin.Loss{Shard: s.Shard, MaySplit: len(n.Shards()) > 1}, e.State().Lost
		best, notLost := e.BestCopy()
		change := e.Change()
		switch waited := s.change.since(time.Now(), &change); {
		case notLost == nil:
			take(&a.loss, &best, e.Membership().Names)
			a.loss.MayUndoRevocations = a.loss.From != "" && n.cfg.Encryption != wire.EncryptionOff
		case change.Waits == paxos.WaitsForEntry && waited > entryPatience:
			a.loss, a.lost = admin.Loss{Shard: s.Shard, Unentered: strings.Join(change.Nodes, ", ")}, true
		default:
			a.err = notLost
			a.loss.Starting = startingMembers(e, running)
		}
		if a.err == nil && decide != nil {
			a.err = decide(e, &a.loss)
		}
		return a
	})
	if err != nil {
		return admin.Loss{Shard: s.Shard}, false, err
	}
	return a.loss, a.lost, a.err
}

// runningPeers returns the names of the other nodes of the cluster that this one has just heard.
// d may be nil.
func (d *discovery) runningPeers() (names []string) {
	if d == nil {
		return nil
	}
	for _, p := range d.describePeers() {
		if !p.Foreign && p.Heard.After(d.entries.startedAt) && time.Since(p.Heard) < 2*comparedEvery {
			names = append(names, p.Name)
		}
	}
	return names
}

// startingMembers names the members that are silent although their nodes run.
func startingMembers(e *engine.Engine, running []string) string {
	var names []string
	for r, name := range e.Membership().Names {
		if e.Presence().Members[r].State == paxos.MemberSilent && slices.Contains(running, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ", ")
}

func take(l *admin.Loss, best *paxos.BestCopy, members []string) {
	if best.Source == (paxos.Source{}) {
		return
	}
	until := time.Unix(0, best.Time).UTC()
	l.From, l.Keys, l.Bytes, l.Until = members[best.Replica], best.Keys, best.Bytes, &until
}

// lossRecord is what a node has seen of the losses of data in one of its shards. A cold start needs
// no operator and can be over in a moment, so only the log and the metrics tell that it happened.
type lossRecord struct {
	mu sync.Mutex
	// epoch began after the last loss that is known, if known is set. A new disk learns of earlier
	// losses when it joins, and these are no news.
	epoch wire.Epoch
	known bool
	times admin.LossTimes
}

// begin takes what the disk knew when the node started.
func (l *lossRecord) begin(f *paxos.Formation) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epoch, l.known = f.LossEpoch, f.Stage == paxos.Served
	if !l.known && f.LossEpoch > 0 { // the node has ended while the shard began again
		l.epoch, l.known = 0, true
	}
}

// observe takes the state of the replica, and reports whether the shard has gone on after a loss
// since the last call.
func (l *lossRecord) observe(now time.Time, s *replica.State) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case !l.known:
		l.epoch, l.known = s.LossEpoch, s.Lost || s.Stage == paxos.Served
	case s.Stage == paxos.Served && s.LossEpoch > l.epoch:
		l.epoch, l.times.Last = s.LossEpoch, now
		return true
	}
	return false
}

// maySplit records that an operator has accepted a loss that can have split transactions.
func (l *lossRecord) maySplit(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.times.MaySplit = now
}

func (l *lossRecord) describe() admin.LossTimes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.times
}

// logLosses logs the shards that have gone on after a loss of data. The answers are those of all
// replicas.
func (r *reporter) logLosses(replicas []health.Replica) {
	for i := range replicas {
		seen := &replicas[i]
		if s := r.hosted.find(seen.Group); s != nil && seen.Err == nil && s.losses.observe(time.Now(), &seen.State) {
			text := "data loss: the shard goes on in a new generation, without the writes that none of its members had any more"
			if r.cfg.Durability == Async {
				text += ". After a power cut these are at most those of the last " + r.cfg.LossWindow.String() + " before it"
			}
			r.cfg.Log.Error(text, "shard", uint32(s.Shard), "generation", seen.Epoch.Generation())
		}
	}
}
