package server

import (
	"errors"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/slots"
)

const (
	// maxStatusAnswers is how often a host of clients gets the status of the node in a second.
	maxStatusAnswers = 10
	// maxContended bounds the contended keys in the status of a replica, and maxContendedBytes the
	// length of each.
	maxContended      = 4
	maxContendedBytes = 64
)

// summary is the status that clients get. The node makes a new one every [watchEvery].
type summary struct {
	status.Node
	at    time.Time
	loads []shardLoad
}

// publish makes the status that clients get from now on.
func (r *reporter) publish(d *metadata.Metadata, state *health.Node, problems []admin.Problem) {
	now := time.Now()
	s := &summary{at: now, Node: status.Node{
		Name: r.cfg.Name, Durability: state.Durability, Data: r.memory.Taken(),
		DataLimit: r.memory.DataLimit(), Starting: !wait.Closed(r.started),
	}}
	if r.cfg.Durability == Async {
		s.LossWindow = wire.Duration(r.cfg.LossWindow)
	}
	for i := range problems {
		p := &problems[i]
		one := status.Problem{Cause: string(p.Cause), Severity: string(p.Severity), Shard: -1,
			Member: p.Member, Text: p.Text}
		if p.Shard != nil {
			one.Shard = int64(*p.Shard)
		}
		if !p.Since.IsZero() {
			one.For = wire.Duration(max(now.Sub(p.Since), 0))
		}
		s.Problems = append(s.Problems, one)
	}
	for i := range state.Replicas {
		s.Replicas = append(s.Replicas, summarize(&state.Replicas[i]))
		s.loads = append(s.loads, shardLoad{uint32(state.Replicas[i].Group), state.Replicas[i].Usage})
	}
	for _, other := range state.Peers {
		s.Silences = append(s.Silences, status.Silence{Member: other.Name, For: wire.Duration(max(now.Sub(other.Heard), 0))})
	}
	s.Handovers = r.handovers.describe(r.cfg.Clock.Now().Now)
	r.summarizeChange(&s.Node, d, state)
	r.summarizeSlots(&s.Node, d)
	r.summary.Store(s)
}

// summarizeChange adds what a command needs to plan a change of members, and to follow it.
func (r *reporter) summarizeChange(out *status.Node, d *metadata.Metadata, state *health.Node) {
	out.Level, out.AllowedLevel = uint32(feature.Newest), uint32(r.cfg.FeatureLevel)
	out.MemoryLimit, out.DiskFree, out.Learners = r.memory.Plan().Limit, r.disk.free(), state.Learners
	if times := r.disk.backups.Load(); times != nil {
		out.Backup = times.State()
	}
	out.Plan, out.Drained = d.Plan.Counter, d.Plan.Drained
	for _, other := range d.Nodes {
		if other.Zone == "" || other.Removed {
			continue
		}
		i := slices.IndexFunc(out.Zones, func(z status.Zone) bool { return z.Name == other.Zone })
		if i < 0 {
			i, out.Zones = len(out.Zones), append(out.Zones, status.Zone{Name: other.Zone})
		}
		out.Zones[i].Nodes = append(out.Zones[i].Nodes, other.Name)
	}
}

// summarizeSlots adds what a command needs to plan a change of the shards, and to follow it.
func (r *reporter) summarizeSlots(out *status.Node, d *metadata.Metadata) {
	out.Cores, out.RingFree = runtime.GOMAXPROCS(0), -1
	if s := (unix.Statfs_t{}); r.cfg.Durability == Async && unix.Statfs(RingDir, &s) == nil && s.Blocks > 0 {
		out.RingFree = int64(s.Bavail * uint64(s.Bsize))
	}
	if !d.SlotsPlanned {
		return
	}
	for g, final := range d.FinalSlots() {
		id := wire.ShardID(g)
		out.Shares = append(out.Shares, status.Share{Owned: d.SlotsOf(id).Slots.Count(), Wanted: final.Count(), Awaited: d.Awaited(id).Count(), Unused: d.Unused(id)})
	}
}

// latest returns the published status, with the recent clients as they are now. A command
// that warns of them asks only once, and must not miss one that has just connected.
func (r *reporter) latest() summary {
	s := *r.summary.Load()
	counts := r.audit.Counts()
	s.Encryption, s.Logins, s.FailedLogins, s.Denials = r.cfg.Encryption.String(), counts.Logins, counts.FailedLogins, counts.Denials
	s.EncryptionState = status.Final
	if r.provisional.Load() {
		s.EncryptionState = status.Provisional
	}
	s.ClearClients, s.ClearHosts = r.clearClients.count()
	return s
}

// summarize returns what clients learn about the replica.
func summarize(s *health.Replica) status.Replica {
	out := status.Replica{Shard: uint32(s.Group)}
	if s.Err != nil {
		out.Status = string(admin.CauseStuck)
		if errors.Is(s.Err, health.ErrNotStarted) {
			out.Status = notStarted
		}
		return out
	}
	out.Status, out.View = s.Status.String(), uint64(s.LastNormal)
	switch {
	case s.Differs:
		out.Status = differs
	case s.CatchesUp():
		out.Status = paxos.Recovering.String()
	case s.Lost:
		out.Status = "lost"
	}
	out.Serving, out.Led, out.Leader = s.Role.Serving, s.Presence.Led, uint8(s.Presence.Leader)
	for r := range s.Members {
		if s.Presence.Far.Has(wire.ReplicaID(r)) {
			out.Far = append(out.Far, s.Members[r])
		}
		if m := s.Presence.Members[r]; m.State != paxos.MemberPresent {
			out.Missing = append(out.Missing, status.Member{Replica: uint8(r),
				Status: memberStatus[m.State], For: s.Now.Sub(m.Since)})
		}
	}
	out.Keys, out.Bytes, out.Traffic = int64(s.Transactions.Store.Keys), s.Transactions.Store.Live, summarizeTraffic(s)
	out.Level, out.Members, out.Memory, out.Change = uint32(s.Level), s.Members, s.Memory, s.Change
	out.Users, out.Move = s.Users, summarizeMove(&s.Slots)
	return out
}

// summarizeMove returns what clients learn about a shard's move.
func summarizeMove(p *slots.Progress) status.Move {
	return status.Move{Step: string(p.Step), Target: uint32(p.Target), Slots: p.Slots.Count(), Bytes: p.Bytes, Waits: p.Waits, Foreign: p.Foreign, Receiving: p.Receiving}
}

// notStarted is the status of a replica that loads its data, or waits for its start.
const notStarted = "starting"

// differs is the status of a replica whose data is not that of the others.
const differs = "differs"

var memberStatus = map[paxos.MemberState]string{
	paxos.MemberSilent: "silent", paxos.MemberCutOff: "silent", paxos.MemberRecovering: "recovering",
	paxos.MemberOutdated: "outdated", paxos.MemberBehind: "recovering", paxos.MemberDiffers: differs, paxos.MemberOdd: differs,
}

// summarizeTraffic returns what clients learn about the requests that a shard's leader has
// answered.
func summarizeTraffic(s *health.Replica) (out status.Traffic) {
	t := &s.Traffic
	out.Conflicts, out.Waited = t.Conflicts, t.Waited
	for _, k := range leader.RequestKinds() {
		var to *[]uint64
		switch k {
		case wire.KindRead, wire.KindScan:
			to = &out.Reads
		case wire.KindSubmit, wire.KindPrepare:
			to = &out.Writes
		default: // it follows one of these
			continue
		}
		for i, n := range t.Of(k).Buckets {
			if n > 0 {
				*to = append(*to, make([]uint64, max(0, i+1-len(*to)))...)
				(*to)[i] += n
			}
		}
	}
	for _, k := range s.Contended { // see readableBy
		out.Contended = append(out.Contended, status.Contended{
			Key:       k.Key,
			PerMinute: k.Count * uint64(60*wire.Second) / uint64(s.ContendedFor),
		})
	}
	return out
}

// statusLimit limits how often each host of clients gets the status.
type statusLimit struct {
	began time.Time // the present second
	asked map[wire.Host]int
}

func (l *statusLimit) admit(from wire.Addr, now time.Time) bool {
	if now.Sub(l.began) >= time.Second {
		l.began = now
		l.asked = map[wire.Host]int{}
	}
	host := wire.HostOf(from)
	l.asked[host]++
	return l.asked[host] <= maxStatusAnswers
}

// answerStatus sends the node's status to a client that has proved its address.
func (d *discovery) answerStatus(to wire.Addr, question *wire.Frame, proof wire.Op, user *perm.Record) {
	now, parts := time.Now(), []status.Reply{{}}
	if d.statusLimit.admit(to, now) {
		d.counters.Statuses++
		latest := d.node.status.latest()
		latest.Age = wire.Duration(now.Sub(latest.at))
		latest.Replicas = readableBy(user, latest.Replicas)
		latest.BusyKeys, latest.Clients = busyKeys(latest.loads, user), busyClients(latest.loads, d.node.users.Table(), user)
		parts = status.Split(&latest.Node, transport.LimitBytes-wire.HeaderSize-wire.MaxEncryptionBytes)
	}
	for i := range parts {
		f := wire.Frame{
			Header: wire.Header{Kind: wire.KindStatusReply, Cluster: d.cluster,
				View: question.View, Chosen: proof},
			Body: status.ReplyBody.Append(nil, &parts[i]), Ticket: question.Ticket,
		}
		// If the outbox is full the answer is lost, and the question is retransmitted.
		_ = d.out.Put(to, &f, d.keys.For(f.Kind))
	}
}

// readableBy returns a copy of the replicas without the contended keys that a user may not read.
// It cuts the keys only after that check, because a prefix can be longer.
func readableBy(user *perm.Record, replicas []status.Replica) []status.Replica {
	replicas = slices.Clone(replicas)
	for i := range replicas {
		t := &replicas[i].Traffic
		t.Contended = slices.DeleteFunc(slices.Clone(t.Contended), func(c status.Contended) bool { return !user.MayRead(c.Key) })
		t.Contended = t.Contended[:min(len(t.Contended), maxContended)]
		for j := range t.Contended {
			key := &t.Contended[j].Key
			*key = (*key)[:min(len(*key), maxContendedBytes)]
		}
	}
	return replicas
}
