package engine

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
)

// Parts are the parts from which [NewReplica] assembles a replica.
type Parts struct {
	// Config describes the replica. NewReplica sets its NewEngine.
	Config replica.Config
	// Disk stores the promise, and Promise is what [replica.Boot] has returned for it.
	Disk    replica.Disk
	Promise paxos.Promise
	// Log and State are what the journal has saved. Without them the replica begins empty.
	Log   *paxos.SavedState
	State *Saved

	// Configure is called before each engine is made. A replica gets a new engine whenever it gives
	// up its state.
	Configure func() Config
	// Started, if set, gets each new engine and its promise before the first step. It returns the
	// engine, or a wrapper of it.
	Started func(*Engine, paxos.Promise) replica.Engine
	// OpenOffload, if set, opens the offloads of the kernel.
	OpenOffload func(replica.Config) (replica.Offload, error)
}

// Config configures one engine.
type Config struct {
	// Paxos needs no field that follows from the [Parts]: who the replica is, how durable its log
	// is, and the saved log.
	Paxos  paxos.Config
	Shard  participant.Config
	Leader leader.Config
	// Now is the present time, see [paxos.New].
	Now wire.Time
}

// NewReplica returns a replica of a shard that has not started. Nodes, the simulator and tests all
// use it, so their engines agree with their replicas about identity and durability.
func NewReplica(p Parts) (*replica.Replica, error) {
	first, err := p.newEngine(p.Promise, p.Log, p.State)
	if err != nil {
		return nil, err
	}
	p.Log, p.State = nil, nil // NewEngine keeps p, which must not keep a replaced state in memory
	p.Config.NewEngine = func(promise paxos.Promise) (replica.Engine, error) { return p.newEngine(promise, nil, nil) }
	var offload replica.Offload = replica.UserSpace{}
	if p.OpenOffload != nil {
		if offload, err = p.OpenOffload(p.Config); err != nil {
			return nil, err
		}
	}
	return replica.New(p.Config, first, p.Disk, offload), nil
}

// newEngine returns an engine that starts from a promise, and perhaps from a saved log and state.
func (p *Parts) newEngine(promise paxos.Promise, log *paxos.SavedState, state *Saved) (replica.Engine, error) {
	cfg := p.Configure()
	cfg.Paxos.Saved = log
	describe(&p.Config, &cfg.Paxos)
	core, err := paxos.New(cfg.Paxos, promise, cfg.Now)
	if err != nil {
		return nil, err
	}
	if state == nil {
		state = NewSaved(cfg.Shard, cfg.Paxos.Levels.Known)
	}
	e := Resume(core, state, cfg.Leader)
	if p.Started != nil {
		return p.Started(e, promise), nil
	}
	return e, nil
}

// describe tells the core who its replica is, and how durable its log is.
func describe(r *replica.Config, to *paxos.Config) {
	to.Cluster, to.Group, to.Name = r.Cluster, r.Shard, r.Name
	to.Self, to.Replicas = r.Self, len(r.Peers) // a core with a name finds both itself
	to.Journal, to.AwaitSync = r.Durability != replica.Memory, r.Durability == replica.Sync
	to.HoldsReplies = true // package replica delays them until the disk has their records
}
