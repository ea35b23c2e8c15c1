package server

import (
	"context"
	"log/slog"
	"math/rand"
	randv2 "math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

// startReplica opens the port of a replica and starts its loop. If the replica has saved data, the
// port stays closed until that is loaded, so that it refuses what nobody would answer.
func (n *Node) startReplica(run context.Context, s *hosted) (err error) {
	var conn transport.Conn
	addr := n.replicaAddr(n.cfg.Name, s.Shard)
	if s.load.saved == 0 {
		conn, err = n.listen(addr)
		if err != nil {
			return err
		}
	}
	share := n.memory.Share()
	r, err := n.newReplica(run, s, share)
	if err == nil && conn == nil {
		conn, err = n.listen(addr)
	}
	if err != nil {
		if conn != nil {
			_ = conn.Close()
		}
		n.journals.close(s)
		return err
	}
	run, s.end = context.WithCancel(run)
	s.task.Store(n.loops.NewTask(r, conn))
	n.wg.Go(func() {
		defer close(s.done)
		s.err = s.runLoop(run, n.cfg.Log)
		share(0)
		n.journals.close(s)
		if s.err != nil {
			// The whole node stops, so that the operator or the service manager notices.
			n.cfg.Log.Error("a replica has failed, and the node stops", "shard", uint32(s.Shard), "error", s.err)
			n.stop()
		}
	})
	return nil
}

// newReplica begins a new incarnation of a replica.
func (n *Node) newReplica(run context.Context, s *hosted, share func(taken int64) (limit int64)) (*replica.Replica, error) {
	id, v := s.Shard, n.view()
	news := n.entries.news(v, id)
	first := news.First()
	first.Bootstrap = n.bootstrap.Load() // the metadata may not be on disk
	promise, err := replica.Boot(s.disk, first)
	if err != nil {
		return nil, err
	}
	if s.bootstrap = promise.Replica == first.Replica && first.Replica != paxos.Guest && promise.Formation.Epoch.Configuration() == 0; s.bootstrap {
		s.pinDir = n.journals.pinDir(first.Bootstrap, id, int(promise.Replica))
	} else {
		s.pinDir = n.journals.pinDir(first.Bootstrap, id, "node-"+n.cfg.Name)
	}
	s.losses.begin(&promise.Formation)
	if err := s.odd.load(&n.cfg, n.data, id); err != nil {
		return nil, err
	}
	saved, state, err := n.journals.open(run, s, &promise, n.shardConfig(id), v.Metadata.Wanted(news.Shard))
	if err != nil {
		return nil, err
	}
	var members paxos.Membership // the last ones that were logged
	cfg := replica.Config{
		Secrets: n.frameSecrets(), LoginsOnly: n.cfg.Encryption == wire.EncryptionRequired,
		Keys: n.keys(), ProofKey: n.proofKey, DatagramBytes: n.cfg.DatagramBytes,
		Members:     func(m paxos.Membership) { n.membersChanged(id, &members, m) },
		Lost:        func(s replica.State) { n.lost(id, s) },
		Forgot:      func() { n.journals.forgot(id) },
		Differs:     func() { s.differs(&n.cfg, &n.wg) },
		Differed:    s.odd.set.Load(),
		OtherLayout: func(other wire.ReplicaID) { n.disagrees(n.place(id), other) },
		Misplaced:   func(who wire.ReplicaID, from wire.Addr) { n.misplaced(n.place(id), who, from) },
		DiskFails:   func(err error) { n.diskFails(n.place(id), err) },
		ClockSet:    n.clockSet, Durability: n.cfg.Durability,
		Offloads: n.cfg.Offload.Offloads(), Clock: n.cfg.Clock,
		Loses: n.cfg.Loses, Cuts: n.cfg.Cuts,
	}
	if n.cfg.Encryption == wire.EncryptionOn {
		cfg.InPlaintext = n.status.clearClients.saw
	}
	news.Locate(&cfg)
	if s.journal != nil {
		s.pressed.Journal, cfg.Journal = s.journal, &s.pressed
	}
	if n.cfg.Durability == Async && n.offloads.noAck == "" {
		cfg.PinDir, cfg.LossWindow = s.pinDir, wire.Duration(n.cfg.LossWindow)
		cfg.ShortOfSpace = func() bool { return n.space.low() || s.space.dead.Load() }
	}
	s.promises.Disk = s.disk
	maker := engineMaker{n, s, share}
	r, err := engine.NewReplica(engine.Parts{
		Config: cfg, Disk: &s.promises, Promise: promise, Log: saved, State: state, Configure: maker.configure, Started: maker.started,
		OpenOffload: func(cfg replica.Config) (replica.Offload, error) { return n.offloads.ofReplica(s, cfg) },
	})
	if err == nil {
		members = r.Engine().Membership()
	}
	return r, err
}

// membersChanged logs a replica's new configuration, and publishes one that has begun. last is the
// one before, and is replaced.
func (n *Node) membersChanged(id topology.ID, last *paxos.Membership, m paxos.Membership) {
	if m.Names != nil && !slices.Equal(m.Names, last.Names) {
		n.cfg.Log.Info("the members have changed", "shard", uint32(id), "members", strings.Join(m.Names, ","), "replica", int(m.Self))
	}
	if *last = m; m.Publish {
		n.entries.publish(hosting.Members(wire.ShardID(id), m))
	}
}

// disagrees logs that another node has another layout of the cluster. The two do not cooperate,
// because a key could have two owners.
func (n *Node) disagrees(place topology.ReplicaRef, other wire.ReplicaID) {
	n.cfg.Log.Error("the configuration files of two nodes disagree about the shards of the cluster or their members, and the two nodes do not cooperate: "+
		"compare shards, replicas, nodes and placement in both files",
		n.peer(place, other)...)
}

// misplaced logs that frames of a replica come from an address that this node does not expect.
func (n *Node) misplaced(place topology.ReplicaRef, who wire.ReplicaID, from wire.Addr) {
	about := append(n.peer(place, who), slog.String("from", from.String()))
	n.cfg.Log.Warn("frames of another node come from an unexpected address and are rejected: "+
		"unless that node has just moved, check from which address its host sends", about...)
}

// peer returns the log attributes of another replica of a shard.
func (n *Node) peer(place topology.ReplicaRef, other wire.ReplicaID) []any {
	about := []any{slog.Uint64("shard", uint64(place.Group)), slog.Int("replica", int(other))}
	if members := n.members(place.Group); int(other) < len(members) {
		about = append(about, slog.String("member", members[other]),
			slog.String("expected", n.replicaAddr(members[other], place.Group).String()))
	}
	return about
}

// clockLogEvery limits the log lines about one change of the wall clock. All replicas of a node see
// the change, and only the first logs it.
const clockLogEvery = time.Second

// clockSet logs that the wall clock was set.
func (n *Node) clockSet(by wire.Duration) {
	last, now := n.clockLogged.Load(), time.Now()
	if (last == nil || now.Sub(*last) >= clockLogEvery) && n.clockLogged.CompareAndSwap(last, &now) {
		n.cfg.Log.Warn("the wall clock of this host was set. Shards use the median of their nodes' clocks. While most of them are ahead, "+
			"keys that expire at a time of day expire early, and do not come back. Keep the clocks of all nodes in step, with chrony or ntpd",
			slog.Duration("by", time.Duration(by)))
	}
}

// engineMaker configures each engine of one replica, and connects it to the node.
type engineMaker struct {
	node    *Node
	replica *hosted
	share   func(taken int64) (limit int64) // see [engine.Engine.SetMemory]
}

func (m engineMaker) configure() engine.Config {
	n, s := m.node, m.replica
	id, seed := s.Shard, drawNumber()
	cfg := engine.Config{
		Paxos: paxos.Config{
			Timing: n.cfg.Timing, Limits: n.limits(), Rand: rand.New(rand.NewSource(int64(seed))), ColdStart: n.cfg.coldStart(s.journal),
			Levels: paxos.Levels{Known: feature.Newest, Allowed: n.cfg.FeatureLevel},
		},
		Shard: n.shardConfig(id),
		Leader: leader.Config{
			Replicas:     func(g wire.ShardID) int { return n.topology().Replicas(topology.ID(g)) },
			Rand:         randv2.New(randv2.NewPCG(seed, 0)),
			RecoverAfter: wire.Duration(n.cfg.RecoverAfter), SessionTimeout: wire.Duration(n.cfg.SessionTimeout), History: n.cfg.history(),
			Metadata: func() *metadata.Metadata { return &n.view().Metadata }, Publish: n.entries.publish,
			HeardOfPlan: n.entries.slotsPlanned,
			Early:       n.fastCommits.Load, Users: &n.users, Audit: func(e perm.Event) { n.auditEvent(id, &e) },
			GateChanged: n.status.refresh,
		},
		Now: n.cfg.Clock.Now().Now,
	}
	if s.journal != nil {
		cfg.Paxos.Archive = s.journal.Archive()
	}
	news := n.entries.news(n.view(), id)
	news.Configure(&cfg.Paxos)
	return cfg
}

// logStart logs that a replica has a new engine.
func logStart(log *slog.Logger, id topology.ID, core *paxos.Core, promise *paxos.Promise) {
	message, about := "replica starts", []any{"shard", uint32(id)}
	if core.State().Status == paxos.Recovering {
		message = "recovery starts: the replica copies its data from the other members"
	}
	if self := core.Membership().Self; self == paxos.Guest {
		message = "the node copies a shard, to become one of its members"
	} else {
		about = append(about, "replica", int(self))
	}
	log.Info(message, append(about, "incarnation", promise.Incarnation, "generation", promise.Formation.Epoch.Generation())...)
}

// started connects a new engine to the node's journal, memory limit and log.
func (m engineMaker) started(machine *engine.Engine, promise paxos.Promise) replica.Engine {
	n, s, id := m.node, m.replica, m.replica.Shard
	logStart(n.cfg.Log, id, machine.Core(), &promise)
	if s.journal != nil {
		machine.SetJournal(s.journal.HasState)
		n.space.of(s).Limit(machine)
	}
	machine.SetMemory(m.share, n.view().Metadata.Shard(wire.ShardID(id)).Members)
	n.copyRejected(id, "", nil)
	machine.OnDamage(func(err error) { s.noteDamage(err) }, func(source string, err error) { n.copyRejected(id, source, err) })
	machine.OnAlarm(func(total uint64) {
		n.cfg.Log.Error("outcomes of transactions contradict the log, or entries cannot be decoded: this is a bug or a forgery; "+
			"keep the logs of all nodes, and report it", "shard", uint32(id), "count", total)
	})
	return machine
}

// shardConfig returns the configuration of a replica's state.
func (n *Node) shardConfig(id topology.ID) participant.Config {
	return participant.Config{Shard: wire.ShardID(id), Map: n.view().Metadata.Map, HistoryBytes: n.historyBytes()}
}

// deleteReplica ends a replica that its shard no longer needs, and deletes what it has stored. It
// may be called again after a failure.
//
// The promise goes last. Until then a node that restarts runs the replica, as one that has lost its
// log, and so finds out again that it has left. A journal without its promise would stay for ever,
// and a later replica of the shard could take it for its own.
func (n *Node) deleteReplica(s *hosted) error {
	n.hosted.end(s, &n.problems)
	n.Solved(admin.Problem{Cause: admin.CauseDamaged, Shard: new(s.Shard)})
	if err := n.data.away(); err != nil {
		return err
	}
	if err := n.journals.discard(n.bootstrap.Load(), s); err != nil {
		return err
	}
	if err := s.odd.remove(); err != nil {
		return err
	}
	if err := replica.Erase(s.disk); err != nil {
		return err
	}
	if file, ok := s.disk.(*replica.PromiseFile); ok && n.data != nil {
		n.data.dir.Forget(filepath.Base(file.Path))
	}
	n.cfg.Log.Info("the replica is deleted, because the shard no longer needs it", "shard", uint32(s.Shard))
	return nil
}
