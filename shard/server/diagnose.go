package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/mvcc"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/twopc/leader"
	"github.com/anodekv/anode/txn/twopc/participant"
)

const (
	// electionTime is how long a shard may be without a leader before that counts as a failure. An
	// election takes a fifth of it.
	electionTime = time.Second
	// rejectionTime is how long rejected frames remain a problem after the last of them.
	rejectionTime = 10 * time.Second
)

// report is what a replica reports about itself and its shard.
type report struct {
	shard.ReplicaRef
	now      wire.Time
	state    replica.State
	presence paxos.Presence
	rejected [wire.MaxReplicas]replica.Rejected
	journal  admin.JournalStatus
	rollback leader.RollbackState
	store    mvcc.Stats
	clock    shardClock
	traffic  status.Traffic
	waits    bool  // the replica pauses, because its disk fails or is too slow
	refused  error // why the kernel does not serve the replica
	err      error // why the replica did not answer
}

// Problems returns all problems of the node, the worst first.
func (n *Node) Problems(ctx context.Context) []admin.Problem { return n.diagnoseAll(n.askAll(ctx)) }

func (n *Node) diagnoseAll(reports []report) []admin.Problem {
	all := n.problems.open()
	if o := n.Offload(); n.cfg.Offload == offload.On && o.Settled && o.AttachMode == "" {
		all = append(all, admin.Problem{Cause: admin.CauseOffload, Severity: admin.Warning, Text: "the configuration says offload: on, but the node works without offloads and needs more CPU " +
			"time; `anode doctor` shows what is missing: " + o.Why})
	}
	for i := range reports {
		all = append(all, n.diagnose(&reports[i])...)
	}
	all = n.withoutSymptoms(withRefusals(all, reports))
	all = append(all, n.misconfigured(all)...)
	sortProblems(all)
	return all
}

// askAll asks all replicas at the same time, so that one that does not answer does not hide the
// others.
func (n *Node) askAll(ctx context.Context) []report {
	reports := make([]report, len(n.hosted))
	var wg sync.WaitGroup
	for i, s := range n.hosted {
		wg.Go(func() { reports[i] = s.ask(ctx) })
	}
	wg.Wait()
	return reports
}

// observer is an engine that knows the state of the other members.
type observer interface {
	Presence() paxos.Presence
	Rollback() leader.RollbackState
}

// ask asks the replica, in its own goroutine.
func (s *hosted) ask(ctx context.Context) report {
	seen := &report{ReplicaRef: s.ReplicaRef} // not shared, because a late answer may still write to it
	err := s.do(ctx, func(r *replica.Replica) {
		seen.now, seen.state, seen.rejected = replica.SystemClock{}.Now().Now, r.Engine().State(), r.Rejected()
		seen.refused = refusal(r)
		seen.clock = readShardClock(r.Engine(), seen.now)
		if e, ok := r.Engine().(observer); ok {
			seen.presence, seen.rollback = e.Presence(), e.Rollback()
		}
		if e, ok := r.Engine().(transactional); ok {
			seen.store, seen.traffic = e.Transactions().Store, summarizeTraffic(e)
		}
		if s.journal != nil {
			seen.journal, seen.waits = s.describeJournal(), r.DiskError() != nil
		}
	})
	if err != nil {
		return report{ReplicaRef: s.ReplicaRef, err: errors.Join(err, s.failure())}
	}
	return *seen
}

// at converts a time of the boot-time clock to a time of day.
func (s *report) at(t wire.Time) time.Time {
	return time.Now().Add(-time.Duration(s.now.Sub(t))).Round(time.Millisecond)
}

// ledLately reports whether the shard has a leader or had one a moment ago, so that an election may
// be under way.
func (s *report) ledLately() bool {
	return s.presence.Led || time.Duration(s.now.Sub(s.presence.LedAt)) < electionTime
}

// diagnose returns the problems of one replica and its shard.
func (n *Node) diagnose(s *report) []admin.Problem {
	if errors.Is(s.err, errNotStarted) {
		return nil // the node reports what it waits for
	}
	if s.err != nil {
		return []admin.Problem{s.problem(admin.CauseStuck, admin.Failure, "the replica of this node does not answer: %v", s.err)}
	}
	out := s.diagnoseClock()
	if p := n.diagnoseShard(s); p.Cause != "" {
		out = append(out, p)
	}
	if p := n.diagnoseJournal(s); p.Cause != "" {
		out = append(out, p)
	}
	if newer := s.presence.Superseded; newer != 0 {
		out = append(out, s.problem(admin.CauseOldData, admin.Failure, "the data directory is an old copy, or another process runs as this node: the other members "+
			"know start %d of this replica, this is start %d, and they ignore it; stop the node, empty its data directory, and start "+
			"it again: it copies its data from them", newer, s.state.Incarnation))
	}
	for r, name := range n.members(s.Group) {
		if r != int(s.Replica) {
			if p := n.diagnoseMember(s, wire.ReplicaID(r)); p.Cause != "" {
				p.Member = name
				out = append(out, p)
			}
		}
	}
	return out
}

func (n *Node) members(g shard.ID) []string { return n.cfg.Topology.Groups[g].Members }

// problem returns a problem that concerns the replica's shard.
func (s *report) problem(cause admin.Cause, severity admin.Severity, format string, args ...any) admin.Problem {
	of := s.Group
	return admin.Problem{Cause: cause, Severity: severity, Shard: &of, Text: fmt.Sprintf(format, args...)}
}

// diagnoseShard returns what keeps the replica from taking part, or the shard from serving.
func (n *Node) diagnoseShard(s *report) admin.Problem {
	var p admin.Problem
	missing := n.missingMembers(s)
	quorum := wire.Majority(len(n.members(s.Group)))
	answer := len(n.members(s.Group)) - len(missing)
	switch status := s.state.Status; {
	case s.state.Lost:
		p = s.problem(admin.CauseDataLoss, admin.Failure, "%s. If it stays closed, see what is left with: %s", n.lossText(&s.state), n.deciding())
		p.Logged = true
	case s.state.UnknownLevel != 0:
		p = s.problem(admin.CauseFeatureLevel, admin.Failure, "the shard uses feature level %d, and this version of anode knows only levels up to %d: the replica does not "+
			"take part; start a newer version on this node", s.state.UnknownLevel, participant.NewestLevel)
	case status == paxos.Forming:
		p = s.problem(admin.CauseForming, admin.Passing, "forming: a new shard serves when all of its members run")
		if len(missing) > 0 {
			p.Text += "; no answer from " + strings.Join(missing, ", ")
		}
		p.Since = s.at(s.presence.Since)
		return p
	case answer < quorum && !s.ledLately():
		p = s.problem(admin.CauseNoQuorum, admin.Failure, "no quorum: %d of %d members take part, and the shard does not serve; no answer from %s: start them, or look at the network "+
			"between the nodes", answer, answer+len(missing), strings.Join(missing, ", "))
	case status == paxos.Recovering:
		p = s.problem(admin.CauseRecovering, admin.Passing, "recovering: the replica copies data from the other members; a restart would start the copy again")
		p.Since = s.at(s.presence.Since)
		return p
	case len(s.rollback.Awaited) > 0:
		var awaited []string
		for _, g := range s.rollback.Awaited {
			awaited = append(awaited, g.String())
		}
		p = s.problem(admin.CauseRollingBack, admin.Failure, "after a loss of data, the shard must know which transactions other shards have lost, and does not serve yet: no answer from "+
			"%s; start their nodes. After two minutes the shard serves without them", strings.Join(awaited, ", "))
		if p.Since = s.at(s.rollback.Began); time.Since(p.Since) < electionTime {
			p.Severity = admin.Passing
		}
		return p
	case s.presence.Stalled != 0:
		p = s.problem(admin.CauseNoCommit, admin.Failure, "cannot commit: the leader hears its followers, but too few members store its entries; look at "+
			"the disks of the shard's nodes, and probe the network between them with `anode doctor`")
		p.Since, p.Resolved = s.at(s.presence.Stalled), "the shard commits again"
		return p
	case s.presence.Led:
		return admin.Problem{}
	case s.ledLately():
		p = s.problem(admin.CauseElecting, admin.Passing, "electing: the members choose a leader")
	default:
		p = s.problem(admin.CauseNoLeader, admin.Failure, "no leader: enough members answer, but none leads the shard; look at the logs of their nodes")
	}
	p.Since = s.at(s.presence.LedAt)
	return p
}

// missingMembers returns the names of the members that do not take part, as far as the replica
// knows. They are sorted, so that one line reports shards that miss the same members.
func (n *Node) missingMembers(s *report) (names []string) {
	for r, name := range n.members(s.Group) {
		if s.presence.Members[r].State != paxos.MemberPresent {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// diagnoseMember returns what is wrong with another member. A leader knows the state of its
// followers. Other replicas know whose frames they reject.
func (n *Node) diagnoseMember(s *report, r wire.ReplicaID) admin.Problem {
	name, state := n.members(s.Group)[r], s.presence.Members[r]
	severity := admin.Warning
	if s.state.Status != paxos.Normal || !s.presence.Led {
		severity = admin.Failure
	}
	heard := state.State == paxos.MemberPresent && (!s.presence.Led || s.state.Role.Leads || r == s.presence.Leader)
	bad := s.rejected[r]
	var p admin.Problem
	switch {
	case s.state.OtherLayout[r]:
		p = s.problem(admin.CauseOtherLayout, severity, "the configuration files of this node and of %s disagree about the shards or their members, and the two nodes "+
			"do not cooperate; compare shards, replicas, nodes and placement", name)
		p.Logged = true
		return p
	case bad.Why != 0 && !heard && time.Duration(s.now.Sub(bad.Last)) < rejectionTime:
		p = rejection(severity, name, bad.Why)
		p.Shard = &s.Group
		p.Since, p.Count = s.at(bad.Since), bad.Count
	case state.State == paxos.MemberOutdated:
		p = s.problem(admin.CauseOldData, severity, "%s runs on an old copy of its data directory, and the others ignore it: stop it, empty that directory, and start it again", name)
		p.Since = s.at(state.Since)
	case !s.state.Role.Serving:
		return admin.Problem{} // the problem of the shard names the missing members
	case state.State == paxos.MemberRecovering:
		p = s.problem(admin.CauseRecovering, admin.Warning, "%s is recovering", name)
		p.Since = s.at(state.Since)
	case state.State == paxos.MemberSilent:
		p = s.problem(admin.CauseSilent, admin.Warning, "%s does not answer: start it, or look at the network between the nodes", name)
		p.Since = s.at(state.Since)
	}
	if p.Cause != "" && s.state.Role.Serving {
		p.Text += "; " + n.reserve(s)
	}
	return p
}

// reserve returns how many more failures the shard survives, as far as its leader knows.
func (n *Node) reserve(s *report) string {
	all := len(n.members(s.Group))
	if more := wire.MaxFailures(all) - len(n.missingMembers(s)); more > 0 {
		return fmt.Sprintf("the shard survives %d more", more)
	}
	return "degraded: one more failure stops the shard"
}

// rejection returns the problem that frames of another node are rejected.
func rejection(severity admin.Severity, name string, why replica.Rejection) admin.Problem {
	p := admin.Problem{Severity: severity, Member: name, Resolved: "frames from " + name + " are no longer rejected"}
	switch why {
	case replica.WrongKey:
		p.Cause = admin.CauseWrongKey
		p.Text = "frames from " + name + " have a wrong MAC and are rejected: the two nodes have different keys; give both the same key file, and " +
			"restart the one that had the wrong key"
	case replica.OtherCluster:
		p.Cause = admin.CauseOtherCluster
		p.Text = "frames from " + name + " are of another cluster and are rejected: compare the key cluster in the files of both nodes"
	default:
		p.Cause = admin.CauseOtherVersion
		p.Text = "frames from " + name + " cannot be read and are rejected: it runs another version of anode; upgrade all nodes to the same"
	}
	return p
}
