package sim

import (
	"fmt"
	"math/rand"
	randv2 "math/rand/v2"
	"net/netip"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

// clock is a host's clock. It drifts, and its wall clock is wrong and may jump.
type clock struct {
	offset  wire.Duration
	rate    float64
	skew    int64
	setBack int64 // by how much skew is below its highest value so far
}

func (c *clock) read(now wire.Time) replica.Instant {
	local := wire.Time(float64(now)*c.rate) + wire.Time(c.offset)
	return replica.Instant{Now: local, Wall: epoch + int64(now) + c.skew}
}

// epoch is the wall clock time at the start of every run.
const epoch = 1_700_000_000_000_000_000

// host is a machine. All its replicas fail together.
type host struct {
	id int
	// name is that of its node. A spare machine has none, and is down.
	name  string
	ip    netip.Addr
	clock clock
	// hosted are its replicas. seats has them by shard, and in runs with changes those that it may
	// get, too.
	hosted, seats []*hosted
	// In runs with changes, file is the metadata on its disk, and node its process, or nil.
	file *metadata.File
	node *node
	// reclaims: its process starts with --reclaim, until it has its name again. joins: it starts
	// with --join.
	reclaims, joins bool
	// dead: it stays down until an operator needs it, or has drained it.
	dead     bool
	killedAt wire.Time
	down     bool
	paused   bool
	kernel   *kernel // nil without offloads
	// shortage is what its disk reports while it is short of space, and zero otherwise.
	shortage paxos.Space
	// commitsByLog: its leaders do not reply early, see [Plan].
	commitsByLog bool
	// setting is that of its process, or of the next one if it is down. users has the records that
	// the process knows.
	setting *setting
	users   *hosting.Users
}

// hosted is one replica of a host. The replica is nil while the host is down.
type hosted struct {
	c       *cluster
	host    *host
	shard   wire.ShardID
	self    wire.ReplicaID
	port    *port
	disk    disk
	journal journal // empty in runs without journals
	replica *replica.Replica
	engine  *engine.Engine
	// stepped wraps the engine in a run with the offload read.
	stepped *steppedEngine
	// killed is the engine that was killed last, or nil.
	killed     *engine.Engine
	starts     int // number of starts; iterations that were scheduled in an earlier incarnation have no effect
	inbox      []transport.Datagram
	loop       *loop // nil while it is down
	awaitsDisk bool  // see [replica.Replica.AwaitsDisk]
	planned    bool
	turning    bool
	iterations int
	// turnedAt is when the last iteration began, and sleepsUntil when the next one does at the
	// latest. alarmAt is that of the latest event that sees to it.
	turnedAt, sleepsUntil, alarmAt wire.Time
	offload                        *kernelOffload // while the replica runs, if the host has offloads
	seen                           replica.State
	checked                        wire.Op // ops up to this one were compared with other replicas
	expired                        uint64  // the count of expired keys that was checked last
	// lost says that the replica has lost its state or its disk and has not recovered since; wiped
	// says that it was the disk.
	lost, wiped bool
	// promised and served are the view on disk and the latest view in which the replica served, at
	// the start of this incarnation.
	promised, served wire.View
	// entered is the latest view whose log the replica has had, in any incarnation.
	entered wire.View
	// sealed is the change of members with which its log ends, or nil.
	sealed *configuration
}

// compactEvery is the time between two compactions of a store.
const compactEvery = 2 * wire.Second

// inboxLimit is the size of a socket buffer.
const inboxLimit = 512

// sessionBound is the lifetime of sessions. It is short, so that sessions of crashed clients expire
// within a run. Clients use a session that was idle for at most a quarter of it.
const sessionBound = 4 * wire.Second

// boot starts the replica. It fails if the disk cannot be written.
func (s *hosted) boot() {
	s.disk.broken = false
	blank, node := paxos.Promise{Cluster: s.c.clusterID(), Group: s.shard, Replica: s.self}, s.host.node
	if node != nil {
		blank = node.news(s.shard).First()
	}
	promise, err := replica.Boot(&s.disk, blank)
	if err != nil {
		panic(err)
	}
	saved, state := s.journal.load(!s.lost)
	cfg := replica.Config{
		Cluster: s.c.clusterID(), Shard: s.shard, DatagramBytes: s.c.plan.datagramBytes(),
		Offloads: s.c.plan.Kernel.Offloads, Durability: s.c.plan.durability(),
		Forgot:  func() { s.c.w.fail("%v: gives up its state, and no disk has lied", s) },
		Differs: func() { s.c.w.fail("%v: finds that its state differs, and no disk has lied", s) },
	}
	s.c.configure(s.host, &cfg)
	if node == nil {
		cfg.Self, cfg.Peers, cfg.Shards = s.self, s.c.peers(s.shard), s.c.addresses()
	} else {
		node.news(s.shard).Locate(&cfg)
		cfg.Members = func(m paxos.Membership) {
			if m.Publish {
				s.c.w.after(0, func() { s.c.changes.checkPublication(s, m) }) // it may have entered in this iteration
				node.update(hosting.Members(s.shard, m))
			}
		}
		if saved != nil && len(saved.Bodies) > 0 {
			l, k := &s.c.changes.shards[s.shard], reconfigureIn(saved.Bodies[len(saved.Bodies)-1])
			l.reloaded = l.reloaded || k != nil && k.epoch > l.latest().epoch
		}
	}
	if s.c.plan.Journal {
		cfg.Journal, cfg.ShortOfSpace = &s.journal, s.host.short
		if !s.c.plan.AwaitSync {
			cfg.PinDir, cfg.LossWindow = "pinned", s.c.plan.lossWindow()
		}
	}
	s.replica, err = engine.NewReplica(engine.Parts{
		Config: cfg, Disk: &s.disk, Promise: promise, Log: saved, State: state, Configure: s.engineConfig, Started: s.started,
		OpenOffload: func(replica.Config) (replica.Offload, error) { return s.openOffload(), nil },
	})
	if err != nil {
		panic(err)
	}
	s.starts++
	s.inbox, s.planned, s.alarmAt = nil, false, 0
	s.regroup()
	s.plan(0)
}

// shardConfig returns the configuration of the replica's state.
func (s *hosted) shardConfig() participant.Config {
	return participant.Config{Shard: s.shard, Map: s.c.topology.Map, HistoryBytes: s.c.plan.historyBytes() * int64(1+s.host.id%3)}
}

// levels returns the feature levels that the replica knows. Each replica that starts again runs a
// newer version of the program, so that the shard is upgraded while other things happen to it.
func (s *hosted) levels() paxos.Levels {
	known := s.c.plan.firstLevel()
	if s.starts > 0 {
		known = feature.Newest + 1
	}
	return paxos.Levels{Known: known, Allowed: s.c.plan.allowed(known)}
}

// engineConfig returns the configuration for the next engine of the replica.
func (s *hosted) engineConfig() engine.Config {
	coldStart := wire.Duration(0)
	if s.c.plan.async() {
		coldStart = coldStartAfter
	}
	cfg := paxos.Config{
		Timing: s.c.plan.timing(), Limits: s.c.plan.limits(), Layout: s.c.topology.Digest(), Levels: s.levels(),
		Rand: rand.New(rand.NewSource(s.c.w.rand.Int63())), ColdStart: coldStart,
	}
	if s.c.plan.Journal {
		cfg.Archive = &archive{journal: &s.journal}
	}
	leading := leader.Config{
		Replicas:       func(g wire.ShardID) int { return s.c.topology.Replicas(topology.ID(g)) },
		Rand:           randv2.New(randv2.NewPCG(s.c.w.rand.Uint64(), 0)),
		SessionTimeout: s.c.plan.sessionTimeout(),
		RecoverAfter:   s.c.plan.Settings.TransactionTimeout,
		Early:          func() bool { return s.c.plan.Early && !s.host.commitsByLog },
		Retention:      s.c.plan.Retention, GarbageBytes: s.c.plan.Garbage, History: s.c.plan.history(),
		Users: s.host.users, MoveBytes: s.c.plan.MoveBytes, BatchBytes: s.c.plan.LoadBytes,
	}
	if node := s.host.node; node != nil {
		node.news(s.shard).Configure(&cfg)
		leading.Replicas = func(g wire.ShardID) int { return node.view.Topology.Replicas(topology.ID(g)) }
		leading.Metadata, leading.Publish = func() *metadata.Metadata { return node.stored }, node.update
		leading.HeardOfPlan = func() bool { return node.core.SlotsPlanned() }
	} else if s.c.plan.async() { // a cold start counts on the ownership, which only such a leader confirms
		fixed := metadata.New(&s.c.topology)
		leading.Metadata, leading.Publish = func() *metadata.Metadata { return &fixed }, func(func(*metadata.Metadata) bool) {}
	}
	return engine.Config{Paxos: cfg, Shard: s.shardConfig(), Leader: leading, Now: s.host.clock.read(s.c.w.now).Now}
}

// started begins to observe a new engine of the replica.
func (s *hosted) started(e *engine.Engine, promise paxos.Promise) replica.Engine {
	if s.engine != nil {
		s.countRecoveries()
	}
	s.engine = e
	if s.c.plan.Space {
		engine.Space(s.host.space).Limit(s.engine)
	}
	s.checked, s.seen = 0, replica.State{}
	if status := e.State().Status; status == paxos.Normal || status == paxos.Changing {
		s.seen.Status = status // it continues from its saved log
	}
	s.promised, s.served = promise.View, s.c.views[s.shard]
	return s.step(e)
}

// kill stops the replica without notice.
func (s *hosted) kill() {
	s.countRecoveries()
	s.closeOffload()
	if s.engine != nil {
		s.killed = s.engine
		if err := s.contradictions(); err != nil {
			s.c.w.fail("%v", err)
		}
	}
	s.replica, s.engine = nil, nil
	s.leaveLoop()
	s.starts++
	s.inbox = nil
}

// plan schedules an iteration.
func (s *hosted) plan(d wire.Duration) {
	if s.planned || s.host.paused {
		return
	}
	s.planned = true
	start := s.starts
	s.c.w.after(d, func() {
		if start == s.starts {
			s.planned = false
			s.iterate()
		}
	})
}

// sleep schedules an iteration for the end of a wait by the clock of the host.
func (s *hosted) sleep(wait wire.Duration) {
	now := s.c.w.now
	s.sleepsUntil = now.Add(wire.Duration(float64(wait)/s.host.clock.rate) + 1)
	if s.alarmAt <= now || s.alarmAt > s.sleepsUntil {
		s.setAlarm()
	}
}

// setAlarm wakes the replica at the end of its sleep. The end may move on until then.
func (s *hosted) setAlarm() {
	start, at := s.starts, s.sleepsUntil
	s.alarmAt = at
	s.c.w.after(at.Sub(s.c.w.now), func() {
		switch {
		case start != s.starts || at != s.alarmAt:
		case at < s.sleepsUntil:
			s.setAlarm()
		default:
			s.plan(0)
		}
	})
}

// checkDone fails the run if an iteration has left duties, unless the replica stands still.
func (s *hosted) checkDone(now wire.Time) {
	if s.replica.Left() || s.replica.DiskError() != nil {
		return
	}
	if err := s.engine.CheckDone(now); err != nil {
		s.c.w.fail("%v: %v", s, err)
	}
}

// afterStep lets a replica sleep, and checks what its step has done.
func (s *hosted) afterStep(t replica.Instant) {
	s.awaitsDisk = s.replica.AwaitsDisk()
	s.between(true)
	s.checkDone(t.Now)
	s.sleep(max(wire.Microsecond, s.replica.BeforeWait(t.Now)))
	if s.journal.lags && s.offload != nil && !s.offload.slot.State.Fenced() {
		s.c.w.fail("%v acknowledges in the kernel, and its disk lags", s)
	}
	if s.c.plan.Moves {
		s.c.moves.inspect(s)
	}
	if s.replica.Left() {
		return
	}
	if s.replica.DiskError() != nil {
		now := s.engine.State()
		s.c.checkReads(s, &now)
		if s.disk.broken {
			s.c.situations[promiseWithheld]++
		}
		return // no message may leave before the disk has what it says
	}
	if s.c.plan.Journal {
		s.journal.checkpoint()
	}
	s.c.inspect(s)
	s.makeRoom()
}

func (s *hosted) String() string {
	if s.c.changes != nil {
		return fmt.Sprintf("host %d, %v, node %s", s.host.id, s.shard, s.host.name)
	}
	return fmt.Sprintf("host %d, %v, %v", s.host.id, s.shard, s.self)
}

// cluster has the servers of a run.
type cluster struct {
	w        *world
	net      *network
	plan     Plan
	topology topology.Topology
	keys     wire.Keys
	hosts    []*host
	// shards has the replicas of each shard, by replica index. In runs with changes it also has
	// learners and former members, in any order.
	shards  [][]*hosted
	changes *changes // nil unless machines come and go, or slots move
	moves   moves
	access  *access // nil without access control
	target  *host   // of the next fault, or nil for any
	// baseOutbox is for the answers of all base ports to clients.
	baseOutbox *transport.Outbox
	// accepting says that an operator decides about a loss during a change.
	accepting bool
	chosen    []map[wire.Op]uint64
	hashes    []map[wire.Op]reached
	views     []wire.View
	// epochs begin the current generations of the shards, and decided the latest that an operator
	// has opened.
	epochs, decided []wire.Epoch
	// copies has the keys that a shard must still have after it continued from a surviving copy.
	copies map[wire.ShardID]copied
	// deleted has the keys that a client has tried to delete, and those that expire.
	deleted  map[string]bool
	expiries expiries
	versions *versions // or nil
	// situations counts situations by name.
	situations map[string]int
	// calm says that offloads are no longer switched.
	calm bool
	// longestPrepared is the longest transaction recovery that a leader has seen.
	longestPrepared wire.Duration
}

func (c *cluster) clusterID() wire.ClusterID { return wire.ClusterID(c.topology.Cluster) }

// addresses returns the addresses of all replicas, by shard and index.
func (c *cluster) addresses() [][]wire.Addr {
	all := make([][]wire.Addr, len(c.shards))
	for g := range all {
		all[g] = c.peers(wire.ShardID(g))
	}
	return all
}

func (c *cluster) peers(g wire.ShardID) []wire.Addr {
	addrs := make([]wire.Addr, len(c.shards[g]))
	for i, s := range c.shards[g] {
		addrs[i] = s.port.addr
	}
	return addrs
}
