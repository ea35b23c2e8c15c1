package server

import (
	"context"
	"math/rand"
	randv2 "math/rand/v2"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/rights"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/multipaxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/twopc/leader"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// addReplica starts another replica on a node that runs.
func (n *Node) addReplica(run context.Context, id shard.ID) error {
	s := n.newHosted(id)
	if !n.keeps(id) {
		if err := replica.Erase(s.disk); err != nil { // a promise that does not count
			return err
		}
	}
	late := n.device.Load() == nil // the device may come before the replica is listed
	if err := n.startReplica(run, s); err != nil {
		return err
	}
	n.hosted.add(s)
	if late {
		n.attachTo(run, s)
	}
	return nil
}

// startReplica opens the port of a replica and starts its loop.
func (n *Node) startReplica(run context.Context, s *hosted) error {
	conn, err := n.listen(n.replicaAddr(n.cfg.Name, s.Group))
	if err != nil {
		return err
	}
	share := n.memory.Share()
	r, err := n.newReplica(s, share)
	if err != nil {
		_ = conn.Close()
		n.closeJournal(s)
		return err
	}
	run, s.end = context.WithCancel(run)
	loop := replica.NewLoop(r, conn, n.cfg.Clock)
	s.loop.Store(loop)
	n.wg.Go(func() {
		defer close(s.done)
		s.err = loop.Run(run)
		share(0)
		n.closeJournal(s)
		if s.err != nil {
			// The whole node stops, so that the operator or the service manager notices.
			n.cfg.Log.Error("a replica has failed, and the node stops", "shard", uint32(s.Group), "error", s.err)
			n.stop()
		}
	})
	return nil
}

// newReplica begins a new incarnation of a replica.
func (n *Node) newReplica(s *hosted, share func(taken int64) (limit int64)) (*replica.Replica, error) {
	id, v := s.Group, n.view()
	news := n.newsOf(n.news(v), v, id)
	first := news.First()
	first.Founding = n.founding.Load() // the directory may not be on disk
	promise, err := replica.Boot(s.disk, first)
	if err != nil {
		return nil, err
	}
	if s.founding = promise.Replica == first.Replica && first.Replica != paxos.Guest && promise.Formation.Epoch.Configuration() == 0; s.founding {
		s.pinDir = n.pinDir(id, int(promise.Replica))
	} else {
		s.pinDir = n.pinDir(id, "node-"+n.cfg.Name)
	}
	s.losses.begin(&promise.Formation)
	saved, state, err := n.openJournal(s, &promise)
	if err != nil {
		return nil, err
	}
	engine, err := n.newEngine(id, promise, share, saved, state)
	if err != nil {
		return nil, err
	}
	members := engine.Membership()
	cfg := replica.Config{
		Secrets: n.frameSecrets(), LoginsOnly: n.cfg.Encryption == wire.EncryptionRequired,
		Keys: n.keys(), ProofKey: n.proofKey, DatagramBytes: n.cfg.DatagramBytes,
		NewEngine: func(p paxos.Promise) (replica.Engine, error) {
			return n.newEngine(id, p, share, nil, multipaxos.NewSaved(n.shardConfig(id), participant.NewestLevel))
		},
		Members:     func(m paxos.Membership) { n.membersChanged(id, &members, m) },
		Lost:        func(s replica.State) { n.lost(id, s) },
		Forgot:      func() { n.forgot(id) },
		OtherLayout: func(other wire.ReplicaID) { n.disagrees(n.place(id), other) },
		Misplaced:   func(who wire.ReplicaID, from wire.Addr) { n.misplaced(n.place(id), who, from) },
		DiskFails:   func(err error) { n.diskFails(n.place(id), err) },
		ClockSet:    n.clockSet, AwaitSync: n.cfg.Durability == Sync,
		Offloads: n.cfg.Offload.Offloads(), Clock: n.cfg.Clock, OldClient: n.oldClients.saw,
	}
	if n.cfg.Encryption == wire.EncryptionOn {
		cfg.InClear = n.clearClients.saw
	}
	news.Locate(&cfg)
	if s.journal != nil {
		cfg.Journal = s.journal
	}
	if n.cfg.Durability == Async && n.noAck == "" {
		cfg.PinDir, cfg.LossWindow = s.pinDir, wire.Duration(n.cfg.LossWindow)
	}
	kernel, err := n.offloadReplica(s, cfg)
	if err != nil {
		return nil, err
	}
	return replica.New(cfg, engine, s.disk, kernel), nil
}

// membersChanged logs a replica's new configuration, and publishes one that has begun. last is the
// one before, and is replaced.
func (n *Node) membersChanged(id shard.ID, last *paxos.Membership, m paxos.Membership) {
	if m.Names != nil && !slices.Equal(m.Names, last.Names) {
		n.cfg.Log.Info("the members have changed", "shard", uint32(id), "members", strings.Join(m.Names, ","), "replica", int(m.Self))
	}
	if *last = m; m.Publish {
		n.publishMembers(id, m.Epoch, m.Names)
	}
}

// newEngine returns the engine of a replica that starts from a promise, and perhaps from a saved
// state.
func (n *Node) newEngine(id shard.ID, promise paxos.Promise, share func(taken int64) (limit int64),
	saved *paxos.SavedState, state *multipaxos.Saved) (*multipaxos.Engine, error) {
	seed, v := drawNumber(), n.view()
	cfg := paxos.Config{
		Timing: n.cfg.Timing, Limits: n.limits(), Saved: saved, Rand: rand.New(rand.NewSource(int64(seed))),
		Journal: n.cfg.Durability != Memory, AwaitSync: n.cfg.Durability == Sync, ColdStart: n.coldStart(),
		Levels: paxos.Levels{Known: participant.NewestLevel, Allowed: n.cfg.FeatureLevel},
	}
	news := n.newsOf(n.news(v), v, id)
	news.Configure(&cfg)
	core, err := paxos.New(cfg, promise, n.cfg.Clock.Now().Now)
	if err != nil {
		return nil, err
	}
	message, about := "replica starts", []any{"shard", uint32(id)}
	if core.State().Status == paxos.Recovering {
		message = "recovery starts: the replica copies its data from the other members"
	}
	if self := core.Membership().Self; self == paxos.Guest {
		message = "the node copies a shard, to become one of its members"
	} else {
		about = append(about, "replica", int(self))
	}
	n.cfg.Log.Info(message, append(about, "incarnation", promise.Incarnation, "generation", promise.Formation.Epoch.Generation())...)
	engine := multipaxos.Resume(core, state, leader.Config{
		Replicas:     func(g wire.GroupID) int { return n.topology().Replicas(shard.ID(g)) },
		Rand:         randv2.New(randv2.NewPCG(seed, 0)),
		RecoverAfter: wire.Duration(n.cfg.RecoverAfter), SessionTimeout: wire.Duration(n.cfg.SessionTimeout), History: n.cfg.history(),
		Directory: func() *directory.Directory { return &n.view().directory }, Publish: n.publishFacts,
		Early: n.earlyCommits.Load, Users: &n.users, Audit: func(e rights.Event) { n.auditEvent(id, &e) },
	})
	engine.SetMemory(share, v.directory.Shard(news.Shard).Members)
	return engine, nil
}
