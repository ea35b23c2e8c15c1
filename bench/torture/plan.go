package torture

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// Kind is a kind of fault.
type Kind string

// The faults. Each is repaired when its time is over.
const (
	// Kill kills a node and restarts it.
	Kill Kind = "kill"
	// KillAll kills all nodes at once and restarts them. They must have journals.
	KillAll Kind = "kill all"
	// Stop stops a node in an orderly way and restarts it.
	Stop Kind = "stop"
	// PowerCut is KillAll with the loss of everything that is not on disk. Half of the time the
	// disks have stalled before.
	PowerCut Kind = "power cut"
	// Wipe is Kill with the loss of the disk.
	Wipe Kind = "wipe"
	// Roll is a rolling restart of all nodes.
	Roll Kind = "roll"
	// KillLeaders kills and restarts the leaders of all shards in turn.
	KillLeaders Kind = "kill leaders"
	// Pause stops a process with SIGSTOP. Its kernel programs keep running.
	Pause Kind = "pause"
	// Slow lets a process run for a part of the time, by signals. Starve limits its CPU time by a
	// cgroup.
	Slow   Kind = "slow"
	Starve Kind = "starve"
	// CutOff cuts a node off from all others, CutOut and CutIn in one direction only.
	CutOff Kind = "cut off"
	CutOut Kind = "cut out"
	CutIn  Kind = "cut in"
	// Split divides the nodes and the clients into two partitions.
	Split Kind = "split"
	// Flap cuts a node off and reconnects it many times.
	Flap Kind = "flap"
	// NoUDP makes a node's firewall drop UDP. Its kernel programs still receive the packets.
	NoUDP Kind = "no UDP"
	// NoTCP makes a node's firewall drop TCP from other nodes.
	NoTCP Kind = "no TCP"
	// FillLog is a long pause, in which the kernel's log of the node fills up.
	FillLog Kind = "fill log"
	// Loss drops packets, Corrupt corrupts them, Repeat duplicates or replays them, and Late delays
	// them. Part selects the packets.
	Loss    Kind = "loss"
	Corrupt Kind = "corrupt"
	Repeat  Kind = "repeat"
	Late    Kind = "late"
	// Clock shifts a node's wall clock, Drift makes its clocks run fast or slow.
	Clock Kind = "clock"
	Drift Kind = "drift"
	// Full fills the disk of one node or of all, while a shard elects a leader. No node may end.
	Full Kind = "full disk"
	// Short leaves a few megabytes on the disk of one node or of all, and restarts one of them.
	Short Kind = "short disk"
	// DeadDisk lets all access to a disk fail while its node runs, and then restarts the node.
	DeadDisk Kind = "dead disk"
	// Damage is KillAll with a flipped bit at each node, in records that it has twice.
	Damage Kind = "damage"
	// Offload switches offloads of a node off and on.
	Offload Kind = "offload"
	// Clients kills a client process and starts another.
	Clients Kind = "clients"
)

// Kinds lists all kinds of faults.
func Kinds() []Kind {
	return []Kind{Kill, KillAll, PowerCut, Stop, Wipe, Roll, KillLeaders, Pause, FillLog, Slow, Starve, CutOff, CutOut, CutIn, Split, Flap, NoUDP, NoTCP,
		Loss, Corrupt, Repeat, Late, Clock, Drift, Full, Short, DeadDisk, Damage, Offload, Clients}
}

// losesState reports whether a fault makes a node lose its state.
func (p *Plan) losesState(k Kind) bool {
	return k == Wipe || p.Durability == server.Memory && slices.Contains([]Kind{Kill, Stop, Roll, KillLeaders, DeadDisk}, k)
}

// Role selects a node.
type Role string

// The roles. A fault affects the node that has the role when the fault begins.
const (
	Leader   Role = "leader"
	Follower Role = "follower"
	Any      Role = "any"
)

// Victim selects the node that a fault affects.
type Victim struct {
	Role Role `json:"role"`
	// Shard is the shard whose leader or follower is selected; Index selects one of several nodes.
	Shard int `json:"group"`
	Index int `json:"index"`
}

// Fault is one planned fault.
type Fault struct {
	Kind   Kind          `json:"kind"`
	At     time.Duration `json:"at"`
	For    time.Duration `json:"for"`
	Victim Victim        `json:"victim"`
	// Degree is the intensity from 0 to 1, and Part selects a variant of the fault.
	Degree float64 `json:"degree"`
	Part   int     `json:"part"`
}

func (s Fault) String() string {
	return fmt.Sprintf("%6.2f s: %s for %v on the %s of shard %d", s.At.Seconds(), s.Kind, s.For.Round(time.Millisecond), s.Victim.Role, s.Victim.Shard)
}

// Round is one round of a run: a load, and the faults that are injected meanwhile.
type Round struct {
	Number int `json:"number"`
	// Length is how long faults are injected.
	Length   time.Duration `json:"length"`
	Mix      []string      `json:"mix"`
	Workers  int           `json:"workers"`
	Pause    time.Duration `json:"pause"`
	Crowd    int           `json:"crowd,omitempty"`
	Readers  int           `json:"readers,omitempty"`
	Calm     int           `json:"calm,omitempty"`
	Crashing int           `json:"crashing"`
	YCSB     float64       `json:"ycsb"`
	Kinds    []Kind        `json:"kinds"`
	Faults   []Fault       `json:"faults"`
	// Outages follow each other in the rounds of a plan with [Plan.Power].
	Outages []Outage `json:"outages,omitempty"`
}

// Way says how a run uses the offloads.
type Way string

// The values of Way.
const (
	KernelOn  Way = "on"
	KernelOff Way = "off"
	// KernelToggled switches the offloads off and on.
	KernelToggled Way = "toggling"
)

// Plan describes a cluster. It is drawn from the seed.
type Plan struct {
	Seed     uint64 `json:"seed"`
	Replicas int    `json:"replicas"`
	Shards   int    `json:"shards"`
	Way      Way    `json:"way"`
	// Nodes is the number of nodes; 0 is one for each replica.
	Nodes int `json:"nodes,omitempty"`
	// Power says that any nodes lose power in each round, see [DrawPower].
	Power bool `json:"power,omitempty"`
	// Lasting says that each round has one fault at a leader, and judges the service meanwhile.
	Lasting bool `json:"lasting,omitempty"`
	// Changes says that nodes and members change in each round, see [Change].
	Changes bool `json:"changes,omitempty"`
	// Moves says that the number of shards changes in each round. It begins at Shards.
	Moves bool `json:"moves,omitempty"`
	// Access says that encryption is required, that the load has limited permissions, and that
	// users come and go in each round.
	Access bool `json:"access,omitempty"`
	// Ballast is the MB of data that are loaded before the first fault, and verified at the end.
	Ballast int `json:"ballast_mb,omitempty"`
	// Durability is the setting of the nodes.
	Durability server.Durability `json:"durability"`
	// Commit is the setting of the nodes: [admin.CommitTapir] or [admin.CommitLog].
	Commit string `json:"commit"`
	// Lease is the duration of leader leases; 0 disables them.
	Lease time.Duration `json:"lease"`
	// Batch is the maximum number of commands per log entry; 0 is no limit.
	Batch int `json:"batch"`
	// Network connects the hosts.
	Network netns.Network `json:"network,omitempty"`
	// Only limits the kinds of faults; empty is all kinds.
	Only []Kind `json:"only,omitempty"`
}

// Streams of the random generator. Separate streams keep the draws of a plan independent of each
// other.
const (
	sourcePlan = iota
	sourceRound
	sourceLoad    = 1 << 20
	sourceNetwork = sourceLoad - 1
	sourceChanges = 1 << 30
)

// Draw draws a plan.
func Draw(seed uint64) Plan {
	r := rand.New(rand.NewPCG(seed, sourcePlan))
	p := Plan{Seed: seed, Replicas: []int{3, 3, 5}[r.IntN(3)], Shards: 2 + r.IntN(3), Network: drawNetwork(seed)}
	p.Way = []Way{KernelOn, KernelOn, KernelToggled, KernelOff}[r.IntN(4)]
	if r.IntN(3) == 0 {
		p.Lease = 80 * time.Millisecond
	}
	if r.IntN(4) == 0 {
		p.Batch = 1
	}
	p.Durability = []server.Durability{server.Sync, server.Sync, server.Sync, server.Async, server.Memory}[r.IntN(5)]
	p.Commit = []string{admin.CommitTapir, admin.CommitTapir, admin.CommitLog}[r.IntN(3)]
	if p.Replicas == 3 && r.IntN(3) == 0 {
		p.Nodes, p.Shards = 5, 5
	}
	return p
}

// drawNetwork draws one of the laboratory's networks, each with the same chance. Those after the
// first eleven have a draw each, so that a new one changes only the seeds that get it.
func drawNetwork(seed uint64) netns.Network {
	const first = 11
	all, r := netns.Networks(), rand.New(rand.NewPCG(seed, sourceNetwork))
	drawn := r.IntN(first)
	for i := first; i < len(all); i++ {
		if r.IntN(i+1) == first {
			drawn = i
		}
	}
	return all[drawn]
}

// nodes returns the number of nodes.
func (p *Plan) nodes() int { return max(p.Nodes, p.Replicas) }

const (
	// roundLength is the average length of a round.
	roundLength = 15 * time.Second
	// faultInterval is the average time between two faults.
	faultInterval = 900 * time.Millisecond
	shortest      = 30 * time.Millisecond
	longest       = 2500 * time.Millisecond
	maxCrashing   = 4
	// readers is the number of workers whose reads the kernels should answer.
	readers = 4
)

// Round draws a round. Rounds are numbered from 1.
func (p *Plan) Round(number int) Round {
	r := rand.New(rand.NewPCG(p.Seed, uint64(sourceRound+number)))
	if p.Power {
		return p.powerRound(r, number)
	}
	if p.Lasting {
		return p.lastingRound(r, number)
	}
	round := Round{Number: number, Length: roundLength/2 + time.Duration(r.Int64N(int64(roundLength))),
		Workers: 6 + r.IntN(10), Pause: time.Duration(2+r.IntN(12)) * time.Millisecond,
		Crashing: r.IntN(maxCrashing + 1), YCSB: []float64{0, 100, 300}[r.IntN(3)]}
	round.Mix = drawMix(r)
	round.Kinds = p.drawKinds(r)
	for at := faultInterval; at < round.Length; at += time.Duration(r.ExpFloat64() * float64(faultInterval)) {
		round.Faults = append(round.Faults, p.drawFault(r, round.Kinds, at))
	}
	round.Crowd = []int{0, 16, 32}[r.IntN(3)]
	if p.Way != KernelOff {
		round.Readers = readers
	}
	if p.Ballast > 0 {
		p.stretch(&round)
	}
	return round
}

// stretch adapts a round to the ballast. With 1 GB it is four times as long, so that faults also
// meet nodes that have loaded their data and catch up. Half of the absences last until the member
// has missed more than the log in memory. Later faults wait for those and for a start, because
// nothing is missed without a quorum.
func (p *Plan) stretch(r *Round) {
	mb, postponed := time.Duration(p.Ballast), time.Duration(0)
	slower := func(d time.Duration) time.Duration { return d + d/1000*3*mb }
	// The replicas of a node share 24 MiB of log, which are 13 s of rewrites.
	away := 3*time.Second + 13*time.Second/time.Duration(max(1, p.Shards*p.Replicas/p.nodes()))
	r.Length = slower(r.Length)
	for i := range r.Faults {
		f := &r.Faults[i]
		if f.At = slower(f.At) + postponed; f.Part%2 == 0 && slices.Contains([]Kind{Kill, Stop, Pause, CutOff, CutIn}, f.Kind) {
			f.For += away
			if postponed += away; f.Kind == Kill || f.Kind == Stop {
				postponed += mb * 20 * time.Millisecond
			}
		}
	}
	r.Faults = slices.DeleteFunc(r.Faults, func(f Fault) bool { return f.At >= r.Length })
}

// drawMix draws a subset of the workloads (swarm testing).
func drawMix(r *rand.Rand) (mix []string) {
	all := history.Workloads()
	least := r.IntN(2) * len(all) / 2 // half of the rounds have at least half of the workloads
	for _, i := range r.Perm(len(all))[:max(2, least, r.IntN(len(all)+1))] {
		mix = append(mix, all[i].Name)
	}
	slices.Sort(mix)
	return mix
}

// drawKinds draws a subset of the kinds of faults.
func (p *Plan) drawKinds(r *rand.Rand) []Kind {
	all := slices.Clone(p.Only)
	if len(all) == 0 {
		all = slices.DeleteFunc(Kinds(), func(k Kind) bool {
			return k == Offload && p.Way != KernelToggled || k == KillAll && p.Durability == server.Memory ||
				(k == PowerCut || k == Damage) && p.Durability != server.Sync
		})
	}
	r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	n := 1 + r.IntN(len(all))
	if p.Way == KernelToggled && !slices.Contains(all[:n], Offload) && len(p.Only) == 0 {
		all = append([]Kind{Offload}, slices.DeleteFunc(all, func(k Kind) bool { return k == Offload })...)
	}
	kinds := all[:n]
	slices.Sort(kinds)
	return kinds
}

func (p *Plan) drawFault(r *rand.Rand, kinds []Kind, at time.Duration) Fault {
	return Fault{
		Kind: kinds[r.IntN(len(kinds))], At: at, For: shortest + time.Duration(r.Float64()*r.Float64()*float64(longest-shortest)),
		Victim: Victim{Role: []Role{Leader, Leader, Follower, Any}[r.IntN(4)], Shard: r.IntN(p.Shards), Index: r.IntN(p.hosts())},
		Degree: r.Float64(), Part: r.IntN(1 << 16),
	}
}

// LoadSeed returns the seed of a client process.
func (p *Plan) LoadSeed(round, process int) uint64 {
	return rand.New(rand.NewPCG(p.Seed, uint64(sourceLoad+round*1000+process))).Uint64()
}
