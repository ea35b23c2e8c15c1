package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/process"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
	"github.com/anodekv/anode/txn/topology"
)

// The status of a node. [Node.examine] collects its state, and [health.Diagnose] finds the problems
// in that. status_client.go shows both to clients, and status_admin.go at the admin endpoint.
// Package health says how to add a cause of problems.

// watchEvery is how often a node checks its replicas for changes to log.
const watchEvery = 500 * time.Millisecond

// reporter makes the status of a node from the result of [Node.examine].
type reporter struct {
	cfg    *Config
	hosted *hostedSet
	loops  *replica.Loops
	memory *process.Memory
	space  *diskSpace
	audit  *audit.Log
	// started is closed when [Start] returns.
	started chan struct{}
	// outdated has a value if the status must not wait for the next tick.
	outdated chan struct{}
	// provisional is [Config.Provisional], until [Config.Joining] has accepted the mode.
	provisional atomic.Bool

	summary      atomic.Pointer[summary] // the latest status for clients
	disk         diskFacts
	handovers    handovers
	clearClients recentClients // they would fail with encryption: required
}

// watch examines the node until it stops. It makes the status that clients get, and logs changes.
func (r *reporter) watch(run context.Context, examine func(context.Context) (*health.Node, []admin.Problem), latest func() *gossip.View) {
	look := func() (*health.Node, []admin.Problem) {
		ctx, cancel := context.WithTimeout(run, admin.LookTime)
		defer cancel()
		state, problems := examine(ctx)
		r.publish(&latest().Metadata, state, problems)
		return state, problems
	}
	for tick := time.Tick(watchEvery); !wait.Closed(r.started) && run.Err() == nil; {
		select {
		case <-tick:
			look()
		case <-r.started:
		case <-run.Done():
		}
	}
	log, tick := health.NewLog(r.cfg.Log), time.Tick(watchEvery)
	look() // clients may ask at once; the log waits for the first tick
	for r.awaitLook(run, tick) {
		r.clearClients.expire(time.Now())
		state, problems := look()
		if run.Err() != nil {
			return // the replicas end because the node stops
		}
		r.space.noteDead(state)
		r.hosted.noteRecovered(state.Replicas)
		r.logLosses(state.Replicas)
		log.Changes(time.Now(), state, problems)
	}
}

// refresh asks for a new status at once. It does not block.
func (r *reporter) refresh() {
	select {
	case r.outdated <- struct{}{}:
	default:
	}
}

// awaitLook waits until a new status is due. It returns false when the node stops.
func (r *reporter) awaitLook(run context.Context, tick <-chan time.Time) bool {
	select {
	case <-tick:
	case <-r.outdated:
	case <-run.Done():
	}
	return run.Err() == nil
}

// Report adds a problem. It lasts until [Node.Solved] is called for it. To report it again changes
// its text and severity, but not the time at which it began. Any goroutine may call Report, at any
// rate: the log repeats a problem at most once a minute.
func (n *Node) Report(p admin.Problem) { n.problems.Add(p) }

// Solved ends a problem that was reported with the same cause, shard and member. Without one it has
// no effect.
func (n *Node) Solved(p admin.Problem) { n.problems.Remove(p) }

// Problems returns all problems of the node, the worst first.
func (n *Node) Problems(ctx context.Context) []admin.Problem {
	_, problems := n.examine(ctx)
	return problems
}

// examine returns the state of the node, and the problems that follow from it.
func (n *Node) examine(ctx context.Context) (*health.Node, []admin.Problem) {
	state := &health.Node{
		Durability: n.cfg.Durability.String(), LossWindow: n.cfg.LossWindow, DataDir: n.cfg.DataDir, Space: n.space.describe(),
		Decide: n.deciding(), Cores: runtime.GOMAXPROCS(0), IdleCores: process.IdleCores(os.DirFS("/proc")),
	}
	state.Replicas, state.Learners, state.Reported = n.askMembers(ctx)
	state.Offload, state.Reported = n.Offload(), slices.Concat(state.Reported, n.problems.Open(), n.status.taskProblems(&n.entries.task)) // the replicas may have taken long
	if d := n.discovery.Load(); d != nil {
		state.Peers, state.Stranger = d.describePeers(), d.describeStranger()
	}
	now := time.Now()
	problems := health.Diagnose(now, state)
	loaded := health.Progress{n.hosted.loadedBytes()}
	n.stall.Escalate(now, problems, nil, loaded)
	for i := range state.Replicas {
		r := &state.Replicas[i]
		switch s := n.hosted.find(r.Group); {
		case s == nil:
		case r.Err == nil:
			s.stall.Escalate(now, problems, &r.Group, r.Progress(s.saved.Load()))
		default:
			s.load.stall.Escalate(now, problems, &r.Group, loaded)
		}
	}
	return state, problems
}

// ReplicaState is the state of one replica of a node.
type ReplicaState struct {
	topology.ReplicaRef
	replica.State
	// Hash is the digest of the applied state.
	Hash         uint64
	Counters     replica.Counters
	Transactions leader.Stats
	Traffic      leader.Traffic
	Transport    transport.Stats
	Offload      offload.ReplicaState
	// Presence is what the replica knows of its leader and of the other members.
	Presence paxos.Presence
	Journal  admin.JournalStatus
	// Err is why the replica has stopped or has not answered, if so. Then all else is empty.
	Err error
}

// Normal reports whether the replica takes part in its shard.
func (s *ReplicaState) Normal() bool { return s.Err == nil && s.Status == paxos.Normal }

// Status asks all replicas at the same time, so that a silent replica does not delay the rest. It
// leaves out those that are no members: learners, and replicas that are about to go.
func (n *Node) Status(ctx context.Context) []ReplicaState {
	all, _, _ := n.askMembers(ctx)
	out := make([]ReplicaState, len(all))
	for i, s := range all {
		out[i] = ReplicaState{
			ReplicaRef: s.ReplicaRef, State: s.State, Hash: s.Hash, Counters: s.Counters, Transactions: s.Transactions, Traffic: s.Traffic,
			Transport: s.Transport, Offload: s.Offload, Presence: s.Presence, Journal: s.Journal, Err: s.Err,
		}
	}
	return out
}

// LiveBytes returns the number of replicas, and the size of their keys, newest values and
// histories.
func (n *Node) LiveBytes(ctx context.Context) (replicas int, sum int64) {
	for _, s := range n.askAll(ctx) {
		sum += s.Transactions.Store.Live + s.Transactions.HistoryBytes
	}
	return len(n.hosted.all()), sum
}

// report is the answer of a replica.
type report struct {
	health.Replica
	change  paxos.Change
	stalled bool // it is a learner whose copy makes no progress
}

// askAll asks all replicas that the node should have for their state, at the same time.
func (n *Node) askAll(ctx context.Context) []report {
	all := n.hosted.expected(&n.view().Metadata, n.cfg.Name)
	out := make([]report, len(all))
	var wg sync.WaitGroup
	for i, s := range all {
		wg.Go(func() {
			seen, err := s.report(ctx, n.view().Metadata.SlotsPlanned)
			if err != nil {
				seen.Err, seen.ReplicaRef, seen.Members = errors.Join(err, s.failure()), n.place(s.Shard), n.members(s.Shard)
				seen.Load = s.load.describe()
			} else {
				seen.Transport = s.task.Load().Transport()
			}
			out[i] = seen
		})
	}
	wg.Wait()
	return out
}

// state is the one answer from which status, metrics and problems are made. It is called in the
// replica's goroutine.
func (s *hosted) state(r *replica.Replica, slotsPlanned bool) report {
	e := engineOf(r)
	out := health.Replica{
		Now: replica.SystemClock{}.Now().Now, State: e.State(), Presence: e.Presence(), Rejected: r.Rejected(), Rollback: e.Rollback(), Raise: e.Raise(),
		Offload: s.describeOffload(r), Hash: e.Hash(), Counters: r.Counters(), Transactions: e.Transactions(), Traffic: e.Traffic(),
	}
	out.Clock.Time, out.Clock.Ahead = e.ClockAhead(out.Now)
	out.Memory = e.Participant().Footprint()
	out.Contended, out.ContendedFor = e.Contended()
	if out.Role.Serving {
		out.Usage = e.Usage()
	}
	out.Users, out.Busy = e.Participant().Users().Digest(), s.task.Load().Busy()
	if s.journal != nil {
		out.Journal, out.Waits = s.describeJournal(), r.DiskError() != nil
	}
	members, change := e.Membership(), e.Change()
	if out.Differs = s.odd.set.Load(); out.Differs { // the engine has stopped in its last role
		out.Role, out.Presence, change = paxos.Role{}, paxos.Presence{}, paxos.Change{}
	}
	if r.Left() {
		change = paxos.Change{Waits: paxos.WaitsForRelease}
	}
	out.ReplicaRef, out.Members = topology.ReplicaRef{Group: s.Shard, Replica: uint16(members.Self)}, members.Names
	out.Change.For = wire.Duration(s.change.since(time.Now(), &change))
	out.Slots = e.Slots()
	if p := e.Participant(); slotsPlanned && !p.Ownership().Removed && p.Ownership().Generation < p.Generation() {
		out.Slots.Reclaiming = true // a follower knows it only from its state
	}
	out.SlotsWaited = s.move.since(time.Now(), &out.Slots)
	copies := change.Waits == paxos.WaitsForCopy
	return report{out, change, change.Learner && s.stall.Observe(time.Now(), copies, out.Progress(s.saved.Load()))}
}

// waits translates what a change of members waits for.
var waits = map[paxos.Wait]status.Wait{
	paxos.WaitsForLeader: status.WaitLeader, paxos.WaitsForLevel: status.WaitLevel, paxos.WaitsForAnswer: status.WaitAnswer,
	paxos.WaitsForCopy: status.WaitCopy, paxos.WaitsForPlan: status.WaitSwitch, paxos.WaitsForDisks: status.WaitSwitch,
	paxos.WaitsForEntry: status.WaitSwitch, paxos.WaitsForOperator: status.WaitSwitch,
}

// askMembers asks all replicas for their state, and sorts out the learners. It leaves out those
// that only wait until the shard can do without them, because they would report it as leaderless.
func (n *Node) askMembers(ctx context.Context) (members []health.Replica, learners []status.Learner, problems []admin.Problem) {
	all := n.askAll(ctx)
	for i := range all {
		r, c := &all[i].Replica, &all[i].change
		switch {
		case c.Waits == paxos.WaitsForRelease, n.members(r.Group) == nil:
		case r.Differs && !slices.Contains(n.members(r.Group), n.cfg.Name):
			problems = append(problems, admin.Problem{Cause: admin.CauseDiffers, Severity: admin.Warning, Shard: new(r.Group), Text: fmt.Sprintf(
				"the shard has left this node, which keeps its differing data: stop the node, and move promise-%d, journal-%[1]d and differs-%[1]d out of %s", uint32(r.Group), n.cfg.DataDir)})
		case c.Learner, r.Status == paxos.Learning, r.Replica >= topology.MaxReplicas:
			learners = append(learners, status.Learner{Shard: uint32(r.Group), Copied: c.Copied, Total: c.Total, Ready: c.Ready})
			if err := n.hosted.learnerFailure(r, n.cfg.DataDir); err != nil {
				problems = append(problems, admin.Problem{Cause: admin.CauseStuck, Severity: admin.Warning, Shard: new(r.Group), Resolved: "the copy goes on",
					Text: fmt.Sprintf("the node's copy of the shard stands still, and the change of members waits for it: %v", err)})
			} else if p, stalls := health.OfLearner(r, c, all[i].stalled, n.replicaAddr(n.cfg.Name, r.Group).Port()); stalls {
				problems = append(problems, p)
			}
		default:
			r.Change, r.Unused = n.describeStep(r, c), n.view().Metadata.Unused(wire.ShardID(r.Group))
			members = append(members, *r)
		}
	}
	return members, learners, problems
}

// learnerFailure returns what keeps a learner from getting ready, or nil.
func (h *hostedSet) learnerFailure(r *health.Replica, dataDir string) error {
	switch s := h.find(r.Group); {
	case s == nil || errors.Is(r.Err, health.ErrNotStarted):
		return nil
	case r.Err != nil:
		return r.Err
	case r.Journal.LastFailure != "" && time.Duration(r.Journal.Unsynced) > time.Second:
		return errors.New(r.Journal.LastFailure)
	default:
		return s.checkpointFailure(dataDir)
	}
}

// describeStep returns the change of a member's shard. It lasts until the wanted members are
// published.
func (n *Node) describeStep(r *health.Replica, c *paxos.Change) status.Change {
	d, id := &n.view().Metadata, wire.ShardID(r.Group)
	if c.Waits == paxos.WaitsForNothing && metadata.SameMembers(d.Shard(id).Members, d.Wanted(id)) {
		return status.Change{}
	}
	out := status.Change{Wanted: d.Wanted(id), Waits: waits[c.Waits], Nodes: c.Nodes, For: r.Change.For}
	if out.Waits != status.WaitAnswer {
		return out
	}
	// A new member that runs and has no replica yet copies another shard first, unless it reports a
	// problem of its own.
	silent := n.entries.silent()
	if !slices.ContainsFunc(c.Nodes, func(name string) bool { return slices.Contains(r.Members, name) || slices.Contains(silent, name) }) {
		out.Waits = status.WaitCopy
	}
	return out
}

// changeClock measures for how long a change of members has waited for the same thing. Only the
// replica's goroutine uses it.
type changeClock struct {
	waits  paxos.Wait
	nodes  []string
	copied int64
	began  time.Time
}

// since takes the present state of the change.
func (c *changeClock) since(now time.Time, change *paxos.Change) time.Duration {
	if c.began.IsZero() || c.waits != change.Waits || !slices.Equal(c.nodes, change.Nodes) || c.copied != change.Copied {
		*c = changeClock{change.Waits, change.Nodes, change.Copied, now}
	}
	return now.Sub(c.began)
}

// moveClock measures for how long a shard has waited without moving any slots. Only the replica's
// goroutine uses it.
type moveClock struct {
	finished, cancelled uint64
	bytes               int64
	began               time.Time
}

// since takes the present progress. The wait goes on while attempts are cancelled and retried.
func (c *moveClock) since(now time.Time, p *slots.Progress) time.Duration {
	idle := p.Waits == "" && !p.Reclaiming && p.Step == "" && p.Cancelled == c.cancelled
	if c.cancelled = p.Cancelled; c.began.IsZero() || idle || c.finished != p.Finished || p.Bytes > c.bytes {
		*c = moveClock{p.Finished, p.Cancelled, p.Bytes, now}
	}
	return now.Sub(c.began)
}
