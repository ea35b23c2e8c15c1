package health

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/txn/participant"
)

const (
	// electionTime is how long a shard may be without a leader before that counts as a failure. An
	// election takes a fifth of it.
	electionTime = time.Second
	// RejectionTime is how long rejected frames remain a problem after the last of them.
	RejectionTime = 10 * time.Second
	// reportedAhead is how far the clock of a shard may be ahead before that is a problem. Clients
	// can move it by half as much.
	reportedAhead = wire.Duration(2 * participant.MaxAhead)
)

// diagnosis finds the problems of one replica and its shard. Its methods that look for one problem
// return the zero value if they find none.
type diagnosis struct {
	*Replica
	node *Node
	now  time.Time
}

// at converts a time of the boot-time clock to a time of day.
func (s *diagnosis) at(t wire.Time) time.Time {
	return s.now.Add(-time.Duration(s.Now.Sub(t))).Round(time.Millisecond)
}

// problems returns all of them.
func (s *diagnosis) problems() []admin.Problem {
	if errors.Is(s.Err, ErrNotStarted) {
		return s.notStarted()
	}
	if s.Err != nil {
		return []admin.Problem{s.problem(admin.CauseStuck, admin.Failure, "the replica of this node does not answer: %v", s.Err)}
	}
	if s.Differs {
		return []admin.Problem{s.problem(admin.CauseDiffers, admin.Failure, "the data of this node differs from that of most members, and the replica takes no part; "+
			"it may have the only copy of acknowledged writes, and nothing was deleted: save it with `anode backup`, which will report that later writes are missing, "+
			"and restore that in another cluster; "+
			"then stop the node, move its data directory away, and start it with an empty one: it copies its data from them")}
	}
	out := []admin.Problem{s.ofClock(), s.unlessUnused(s.ofShard()), s.ofJournal(), s.ofMemory(), s.ofSlowCopy(), s.ofChange(), s.ofSlots(), s.ofShardCount()}
	out = append(out, s.ofRestore())
	if newer := s.Presence.Superseded; newer != 0 {
		out = append(out, s.problem(admin.CauseOldData, admin.Failure, "the data directory is an old copy, or another process runs or has run as this node: the other members "+
			"know start %d of this replica, this is start %d, and they ignore it; stop the node, move its data directory away, and start "+
			"it with an empty one: it copies its data from them", newer, s.Incarnation))
	}
	for r, name := range s.Members {
		out = append(out, s.ofFitness(wire.ReplicaID(r)))
		if r != int(s.ReplicaRef.Replica) {
			p := s.ofMember(wire.ReplicaID(r))
			p.Member = name
			out = append(out, p)
		}
	}
	return slices.DeleteFunc(out, func(p admin.Problem) bool { return p.Cause == "" })
}

// problem returns a problem that concerns the replica's shard.
func (s *diagnosis) problem(cause admin.Cause, severity admin.Severity, format string, args ...any) admin.Problem {
	return admin.Problem{Cause: cause, Severity: severity, Shard: new(s.Group), Text: fmt.Sprintf(format, args...)}
}

// ofShard returns what keeps the replica from taking part, or the shard from serving.
func (s *diagnosis) ofShard() admin.Problem {
	var p admin.Problem
	missing := s.Missing()
	quorum := wire.Majority(len(s.Members))
	answer := len(s.Members) - len(missing)
	switch status := s.Status; {
	case s.Presence.Rests && !s.Lost:
		return s.rests()
	case s.CatchesUp() && s.Presence.Stalled == 0 && len(s.Rollback.Awaited) == 0 && !s.Raise.Raising:
		return s.recovering()
	case s.cutOff():
		return p // see ofFitness
	case s.Lost:
		p = s.problem(admin.CauseDataLoss, admin.Failure, "%s. If it stays closed, see what is left with: %s", LossText(s.node.Durability, status), s.node.Decide)
		p.Logged = true
	case s.UnknownLevel != 0:
		p = s.problem(admin.CauseFeatureLevel, admin.Failure, "the shard uses feature level %d, and this version of anode knows only levels up to %d: the replica does not "+
			"take part; start a newer version on this node", s.UnknownLevel, feature.Newest)
	case status == paxos.Forming:
		p = s.problem(admin.CauseForming, admin.Passing, "forming: a new shard serves when all of its members run")
		if len(missing) > 0 {
			p.Text += "; no answer from " + strings.Join(missing, ", ")
			p.Text += fmt.Sprintf("; if they run, open the shard's port for UDP and TCP on all of them: it is %d above the port of each node", s.Group+1)
		}
		p.Since = s.at(s.Presence.Since)
		return p
	case answer < quorum && !s.ledLately() && s.othersCopy():
		p = s.problem(admin.CauseRecovering, admin.Passing, "recovering: %s copy the data of this node, and the shard serves when a majority has it", strings.Join(missing, ", "))
	case answer < quorum && !s.ledLately():
		p = s.problem(admin.CauseNoQuorum, admin.Failure, "no quorum: %d of %d members take part, and the shard does not serve; no answer from %s: start them, or look at the network "+
			"between the nodes", answer, answer+len(missing), strings.Join(missing, ", "))
	case status == paxos.Recovering:
		return s.recovering()
	case len(s.Rollback.Awaited) > 0:
		var awaited []string
		for _, g := range s.Rollback.Awaited {
			awaited = append(awaited, g.String())
		}
		p = s.problem(admin.CauseRollingBack, admin.Failure, "after a loss of data, the shard must know which transactions other shards have lost, and does not serve yet: no answer from "+
			"%s; start their nodes. After two minutes, or more with much data, the shard serves without them", strings.Join(awaited, ", "))
		if p.Since = s.at(s.Rollback.Began); s.now.Sub(p.Since) < electionTime {
			p.Severity = admin.Passing
		}
		return p
	case s.Presence.Stalled != 0:
		p = s.problem(admin.CauseNoCommit, admin.Failure, "cannot commit: the leader hears its followers, but too few members store its entries; look at "+
			"the disks of the shard's nodes, and probe the network between them with `anode doctor`")
		p.Since, p.Resolved = s.at(s.Presence.Stalled), "the shard commits again"
		return p
	case s.Raise.Raising:
		return s.raising()
	case s.Presence.Led, s.changing() && s.ledLately():
		return admin.Problem{}
	case s.ledLately():
		p = s.problem(admin.CauseElecting, admin.Passing, "electing: the members choose a leader")
	default:
		p = s.problem(admin.CauseNoLeader, admin.Failure, "no leader: enough members answer, but none leads the shard; look at the logs of their nodes")
	}
	p.Since = s.at(s.Presence.LedAt)
	return p
}

// ofMember returns what is wrong with another member. A leader knows the state of its
// followers. Other replicas know whose frames they reject.
func (s *diagnosis) ofMember(r wire.ReplicaID) admin.Problem {
	name, state := s.Members[r], s.Presence.Members[r]
	severity := admin.Warning
	if s.Status != paxos.Normal || !s.Presence.Led {
		severity = admin.Failure
	}
	heard := (state.State == paxos.MemberPresent || state.State == paxos.MemberBehind) && (!s.Presence.Led || s.Role.Leads || r == s.Presence.Leader)
	bad := s.Rejected[r]
	var p admin.Problem
	switch {
	case s.OtherLayout[r]:
		p = s.problem(admin.CauseOtherLayout, severity, "the configuration files of this node and of %s disagree about the shards or their members, and the two nodes "+
			"do not cooperate; compare shards, replicas, nodes and placement", name)
		p.Logged = true
		return p
	case bad.Why != 0 && !heard && time.Duration(s.Now.Sub(bad.Last)) < RejectionTime:
		p = rejection(severity, name, bad.Why)
		p.Shard = new(s.Group)
		p.Since, p.Count = s.at(bad.Since), bad.Count
	case state.State == paxos.MemberOutdated:
		p = s.problem(admin.CauseOldData, severity, "%s runs on an old copy of its data directory, and the others ignore it: stop it, move that directory away, and start it with an empty one", name)
		p.Since = s.at(state.Since)
	case state.State == paxos.MemberDiffers:
		return s.problem(admin.CauseDiffers, admin.Failure, "the data of this node differs from that of %s, and too few members agree with either: "+
			"start the other members, so that a majority decides", name)
	case state.State == paxos.MemberOdd:
		p = s.problem(admin.CauseDiffers, severity, "the data of %s differs from that of most members, and it takes no part: `anode health` there says what to do", name)
	case !s.Role.Serving:
		return admin.Problem{} // the problem of the shard names the missing members
	case state.State == paxos.MemberRecovering, state.State == paxos.MemberBehind:
		p = s.problem(admin.CauseRecovering, admin.Warning, "%s is recovering", name)
		if s.Presence.Resting.Has(r) {
			p = s.problem(admin.CauseRecovering, admin.Warning, "%s stores no writes, because its disk is full or fails: `anode health` there says which", name)
		}
		p.Since = s.at(state.Since)
	case state.State == paxos.MemberSilent:
		p = s.problem(admin.CauseSilent, admin.Warning, "%s does not answer: start it, or look at the network between the nodes", name)
		p.Since = s.at(state.Since)
	}
	if p.Cause != "" && s.Role.Serving {
		p.Text += "; " + s.reserve()
	}
	return p
}

// reserve returns how many more failures the shard survives, as far as its leader knows.
func (s *diagnosis) reserve() string {
	if more := wire.MaxFailures(len(s.Members)) - len(s.Missing()); more > 0 {
		return fmt.Sprintf("the shard survives %d more", more)
	}
	return "degraded: one more failure stops the shard"
}

// ofMemory returns the problem that the shard is full. It is a warning, because a rolling restart
// with a higher limit needs nodes that are ready.
func (s *diagnosis) ofMemory() admin.Problem {
	if s.Transactions.DiskFullAt != "" {
		return s.ofFullDisks()
	}
	if s.Transactions.FullAt == "" {
		return admin.Problem{}
	}
	p := s.problem(admin.CauseFull, admin.Warning, "full: writes that add data are refused, because %s has no memory for them; delete data, "+
		"raise memory-limit, or add nodes and run `anode rebalance`", s.Transactions.FullAt)
	p.Resolved = "the shard takes all writes again"
	return p
}

// raising returns the problem of a leader whose shard is below the oldest level at which it serves.
func (s *diagnosis) raising() admin.Problem {
	advice := "most of its members must run this version: upgrade their nodes"
	if len(s.Raise.Awaited) > 0 {
		var awaited []string
		for _, g := range s.Raise.Awaited {
			awaited = append(awaited, g.String())
		}
		advice = fmt.Sprintf("it waits for %s; upgrade and start their nodes. After two minutes, or more with much data, it goes on without "+
			"shards that do not answer", strings.Join(awaited, ", "))
	}
	p := s.problem(admin.CauseFeatureLevel, admin.Failure, "the shard raises its feature level to %d, and does not serve yet: %s", feature.Oldest, advice)
	if p.Since = s.at(s.Raise.Began); s.now.Sub(p.Since) < electionTime {
		p.Severity = admin.Passing
	}
	return p
}

// ofClock returns the problem that the clock of the replica's shard is ahead.
func (s *diagnosis) ofClock() admin.Problem {
	if s.Clock.Ahead <= reportedAhead {
		return admin.Problem{}
	}
	const effects = "reads of the past (--stale) are refused, and commit times and stamps are no times of day"
	until := time.Unix(0, int64(s.Clock.Time)).UTC().Truncate(time.Second).Add(time.Second)
	p := s.problem(admin.CauseClockAhead, admin.Warning, "the shard's clock is ahead of the clocks of its nodes until %s, because most clocks of this or "+
		"another shard were ahead, or these are behind: until then %s; check the clocks of all nodes", until.Format(time.RFC3339), effects)
	p.Resolved = "the shard's clock is no longer ahead"
	return p
}

// LossText says what it means that a shard is lost, and what to do first.
func LossText(durability string, status paxos.Status) string {
	if status == paxos.Forming {
		return "data loss: the shard has served before, but its members have started with empty data directories, and the shard is closed. Start every " +
			"node that is down, and check that each has its own data directory. If a volume is not mounted, stop its node, mount it, and start the node again"
	}
	switch durability {
	case "async":
		return "data loss: more than half of the members have lost their newest writes, as after a power cut, and the shard is closed. Start every " +
			"node that is down. The shard goes on by itself from the best copy if more than half of the members have an undamaged copy on disk: when all members run, or after 10 s"
	case "sync":
		return "data loss: more than half of the members have lost data that was on disk, and the shard is closed. Start every node that is down"
	default:
		return "data loss: more than half of the members have restarted before they could recover, and the shard is closed. Start every node that is down"
	}
}
