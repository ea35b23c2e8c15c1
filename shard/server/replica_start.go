package server

import (
	"context"
	"math/rand"
	randv2 "math/rand/v2"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/multipaxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/twopc/leader"
	"github.com/anodekv/anode/txn/twopc/participant"
)

// startReplica opens the port of a replica and starts its loop.
func (n *Node) startReplica(run context.Context, s *hosted) error {
	conn, err := n.listen(n.replicas()[s.Group][n.place(s.Group).Replica])
	if err != nil {
		return err
	}
	r, err := n.newReplica(s)
	if err != nil {
		_ = conn.Close()
		return err
	}
	loop := replica.NewLoop(r, conn, n.cfg.Clock)
	s.loop.Store(loop)
	n.wg.Go(func() {
		defer close(s.done)
		s.err = loop.Run(run)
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
func (n *Node) newReplica(s *hosted) (*replica.Replica, error) {
	place, share := n.place(s.Group), n.memory.Share()
	newEngine := func(p paxos.Promise) (replica.Engine, error) {
		return n.newEngine(place, p, share, nil, multipaxos.NewSaved(n.shardConfig(place.Group), participant.NewestLevel))
	}
	promise, err := replica.Boot(s.disk, paxos.Promise{
		Cluster: wire.ClusterID(n.topology().Cluster), Group: wire.GroupID(place.Group), Replica: wire.ReplicaID(place.Replica),
		Founding: n.founding.Load(),
	})
	if err != nil {
		return nil, err
	}
	s.losses.begin(&promise.Formation)
	saved, state, err := n.openJournal(s, &promise)
	if err != nil {
		return nil, err
	}
	engine, err := n.newEngine(place, promise, share, saved, state)
	if err != nil {
		return nil, err
	}
	addrs := n.replicas()
	cfg := replica.Config{
		Cluster: wire.ClusterID(n.topology().Cluster), Group: wire.GroupID(place.Group), Self: wire.ReplicaID(place.Replica),
		Peers: addrs[place.Group], Groups: addrs, Keys: n.keys(), ProofKey: n.proofKey, DatagramBytes: n.cfg.DatagramBytes,
		NewEngine: newEngine, Lost: func(s replica.State) { n.lost(place, s) },
		Forgot:      func() { n.forgot(place) },
		OtherLayout: func(other wire.ReplicaID) { n.disagrees(place, other) },
		Misplaced:   func(who wire.ReplicaID, from wire.Addr) { n.misplaced(place, who, from) },
		DiskFails:   func(err error) { n.diskFails(place, err) },
		ClockSet:    n.clockSet, AwaitSync: n.cfg.Durability == Sync,
		Offloads: n.cfg.Offload.Offloads(), Clock: n.cfg.Clock,
	}
	if s.journal != nil {
		cfg.Journal = s.journal
	}
	if n.cfg.Durability == Async && n.noAck == "" {
		cfg.PinDir, cfg.LossWindow = n.pinDir(place), wire.Duration(n.cfg.LossWindow)
	}
	kernel, err := n.offloadReplica(s, cfg)
	if err != nil {
		return nil, err
	}
	r := replica.New(cfg, engine, tellingDisk{s.disk, n.discovery.Load()}, kernel)
	r.Locate(n.partners())
	return r, nil
}

// newEngine returns the engine of a replica that starts from a promise, and perhaps from a saved
// state.
func (n *Node) newEngine(place shard.ReplicaRef, promise paxos.Promise, share func(taken int64) (limit int64),
	saved *paxos.SavedState, state *multipaxos.Saved) (replica.Engine, error) {
	cluster, group, self := wire.ClusterID(n.topology().Cluster), wire.GroupID(place.Group), wire.ReplicaID(place.Replica)
	seed := drawNumber()
	core, err := paxos.New(paxos.Config{
		Cluster: cluster, Group: group, Self: self, Replicas: n.topology().Replicas(place.Group), Timing: n.cfg.Timing, Limits: n.limits(),
		Journal: n.cfg.Durability != Memory, AwaitSync: n.cfg.Durability == Sync, Saved: saved,
		ColdStart: n.coldStart(), Past: n.discovery.Load().past(group, n.members(place.Group)),
		Levels: paxos.Levels{Known: participant.NewestLevel, Allowed: n.cfg.FeatureLevel},
		Layout: n.view().directory.Layout, Rand: rand.New(rand.NewSource(int64(seed))),
	}, promise, n.cfg.Clock.Now().Now)
	if err != nil {
		return nil, err
	}
	message := "replica starts"
	if core.State().Status == paxos.Recovering {
		message = "recovery starts: the replica copies its data from the other members"
	}
	n.cfg.Log.Info(message, "shard", uint32(place.Group), "replica", int(place.Replica),
		"incarnation", promise.Incarnation, "generation", promise.Formation.Epoch.Generation())
	engine := multipaxos.Resume(core, state, leader.Config{
		Replicas:     func(g wire.GroupID) int { return n.topology().Replicas(shard.ID(g)) },
		Rand:         randv2.New(randv2.NewPCG(seed, 0)),
		RecoverAfter: wire.Duration(n.cfg.RecoverAfter), SessionTimeout: wire.Duration(n.cfg.SessionTimeout), History: n.cfg.history(),
		Early: n.earlyCommits.Load,
	})
	engine.SetMemory(share, n.topology().Groups[place.Group].Members)
	return engine, nil
}
