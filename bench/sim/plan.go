package sim

import (
	"math/rand"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// Plan describes a run. It is drawn from the seed.
type Plan struct {
	Hosts, Replicas, Shards, Clients int
	// Registers, Lists and Accounts are the numbers of keys of each kind.
	Registers, Lists, Accounts int
	// Faults is how long faults are injected. It is extended if too little has happened.
	Faults wire.Duration
	Window int
	Batch  int
	// Keep is how many entries logs keep for lagging replicas. A small number makes snapshots
	// frequent.
	Keep int
	// Retention is how long old versions are kept, and Garbage limits their size in bytes.
	Retention wire.Duration
	Garbage   int64
	// Lease is the duration of leader leases, or 0.
	Lease wire.Duration
	// Journal says that the replicas keep their log when they are killed. With AwaitSync, entries
	// count only when they are on disk, and killed hosts lose what is not.
	Journal, AwaitSync bool
	// Space says that disks report their room, and are sometimes short of it.
	Space bool
	// Early says that leaders reply early to proposals.
	Early bool
	// Large says that some values have up to 40 kB. With OlderLevel, the replicas do not know the
	// newest feature level until they restart.
	Large, OlderLevel bool
	// storedLevel, if not 0, is a level below the floor. The replicas know no higher one until they
	// restart, so they serve nobody until then, and leave a log of that level.
	storedLevel wire.Level
	// Shared says that the replicas of a host share loops and datagrams.
	Shared bool
	// Narrow says that links drop all datagrams above a size.
	Narrow bool
	// geography says which hosts are at a distance from each other, which is a delay one way.
	geography geography
	distance  wire.Duration
	clocks    clockQuality
	// longHistory says that watches have about as much history as in the product.
	longHistory bool
	// longSessions says that sessions outlast an outage, as they do in the product.
	longSessions bool
	// Crowd is the number of further callers of the first client. With Stubborn they share requests
	// whatever their conflicts.
	Crowd    int
	Stubborn bool
	// Readers is the number of further clients that repeat their reads.
	Readers int
	// Kernel has the offloads of the hosts.
	Kernel KernelPlan
	// Changes says that machines come and go. Hosts and Replicas then describe the bootstrap, and
	// Spares is the number of further machines.
	Changes bool
	Spares  int
	// Access says that frames are encrypted, and that clients are users with limited permissions.
	Access bool
	Roll   Roll
	// Moves says that slots move. Shards then describes the bootstrap. MoveBytes and LoadBytes are
	// the sizes of a move and of its batches.
	Moves                bool
	MoveBytes, LoadBytes int64
	// Settings are those that the seed has drawn. Lease, Window, Batch and Replicas follow them.
	Settings Settings
}

// Minimum requirements for a run.
const (
	minTime       = 5 * wire.Second
	minOperations = 500
	minFaults     = 3
	// healing limits the time until the cluster has converged after all faults are repaired.
	healing = 60 * wire.Second
)

func drawPlan(r *rand.Rand) Plan {
	p := Plan{
		Replicas: []int{3, 3, 3, 5}[r.Intn(4)],
		Shards:   1 + r.Intn(3),
		Clients:  3 + r.Intn(4),
		Faults:   minTime + wire.Duration(r.Int63n(int64(wire.Second))),
		Window:   []int{1, 4, 64}[r.Intn(3)],
		Batch:    []int{200, 1336}[r.Intn(2)],

		Registers: 8, Lists: 4, Accounts: 6,
	}
	p.Hosts = p.Replicas
	if r.Intn(4) == 0 {
		p.Hosts += 2
	}
	p.Retention = []wire.Duration{20 * wire.Millisecond, 500 * wire.Millisecond, 30 * wire.Second}[r.Intn(3)]
	p.Garbage = []int64{4 << 10, 4 << 20}[r.Intn(2)]
	if r.Intn(2) == 0 {
		p.Keep = 8 + r.Intn(57)
	}
	return p
}

// drawFive gives most clusters with five hosts and three replicas five shards. Then each host has
// three replicas, and no two shards have the same hosts. It uses a random stream of its own.
func (p *Plan) drawFive(seed int64) {
	if p.Hosts == 5 && p.Replicas == 3 && rand.New(rand.NewSource(seed^0x66697665)).Intn(3) > 0 {
		p.Shards = 5
	}
}

// async reports whether a power loss loses what was acknowledged last.
func (p Plan) async() bool { return p.Journal && !p.AwaitSync }

func (p Plan) durability() replica.Durability {
	switch {
	case p.AwaitSync:
		return replica.Sync
	case p.Journal:
		return replica.Async
	}
	return replica.Memory
}

// history returns how long old versions are kept in any case.
func (p Plan) history() wire.Duration {
	if p.async() {
		return min(5*p.lossWindow(), 5*wire.Second) // as in package server
	}
	return 0
}

func (p Plan) limits() paxos.Limits {
	l := paxos.DefaultLimits()
	l.Window, l.BatchBytes, l.KeepEntries = p.Window, p.Batch, p.Keep
	l.BatchCommands = p.Settings.BatchCommands
	l.GSOBatches = p.Shared && p.AwaitSync && p.Batch == paxos.DefaultLimits().BatchBytes && p.Settings.BatchBytes == 0
	return l
}
