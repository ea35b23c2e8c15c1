package server

import (
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/process"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/topology"
)

// Node is a running server process, or the part of one that a demo or a test runs.
type Node struct {
	cfg  Config
	data *dataDir // nil if the promises are stored elsewhere
	// discovery is nil while the node does not know its own address.
	discovery atomic.Pointer[discovery]
	admin     *admin.Endpoint // nil if there is none
	audit     *audit.Log
	// loaded is closed when the first replicas have started.
	loaded chan struct{}
	// packetBytes is [Config.DatagramBytes] before it gets its default.
	packetBytes int
	// proofKey is for the proofs of clients' addresses.
	proofKey  wire.Key
	secrets   *seal.Keys // for the base port; nil without keys
	hosted    hostedSet
	loops     *replica.Loops
	processor hosting.Processor
	disks     sync.Map // the replica.Disk of each shard, by its ID
	// memory records how much memory the node's data takes.
	memory  *process.Memory
	machine machineShare
	// bootstrap is the bootstrap number of the cluster, or 0 while it is not known.
	bootstrap atomic.Uint64
	entries   entries
	startedAt time.Time
	// fastCommits begins as the value of the configuration.
	fastCommits atomic.Bool

	offloads offloads
	journals journals
	space    diskSpace
	files    fileWatch
	status   reporter

	stop   context.CancelFunc
	wg     sync.WaitGroup
	failed error // why the replicas could not start; set before wg is done

	clockLogged atomic.Pointer[time.Time] // when a change of the wall clock was last logged
	problems    health.Reported
	stall       health.Stall  // of the problems that concern no shard
	users       hosting.Users // the newest user records that the node knows
	blocked     blockedPorts
	paths       sync.Map // the last logged transport.Path, by the name of a node

	stopping, stopped sync.Once
	stopAt            atomic.Pointer[time.Time] // when Stop was called
}

// newNode returns a node of which nothing runs.
func newNode(cfg Config, data *dataDir) *Node {
	n := &Node{cfg: cfg, data: data, memory: process.NewMemory(0, 0), audit: audit.New(cfg.Log), loaded: make(chan struct{}),
		proofKey: proofKey(cfg.Keys), secrets: seal.ForNode(cfg.Keys, cfg.Encryption), startedAt: time.Now(), packetBytes: cfg.DatagramBytes}
	n.fastCommits.Store(cfg.FastCommits)
	n.loops = replica.NewLoops(replica.LoopsConfig{Clock: cfg.Clock, Election: cfg.Timing.Election, HasIdleCore: n.processor.HasIdleCore, Appended: n.journals.write})
	n.entries.init(&n.cfg, data, &n.problems)
	n.blocked = blockedPorts{problems: &n.problems, of: map[string]map[wire.Addr]error{}}
	n.offloads = offloads{cfg: &n.cfg, problems: &n.problems, wg: &n.wg}
	n.journals = journals{cfg: &n.cfg, hosted: &n.hosted, memory: n.memory, secrets: n.secrets, beat: n.startedAt,
		loads: process.NewLoads(n.memory, cfg.OwnProcess), due: make(chan struct{}, 1), turns: checkpointTurns(), space: &n.space}
	n.space = diskSpace{dir: cfg.DataDir, hosted: &n.hosted, due: n.journals.due, outdated: make(chan struct{}, 1)}
	n.files = fileWatch{cfg: &n.cfg, data: data, hosted: &n.hosted, log: &n.journals.log, problems: &n.problems, asked: make(chan chan bool)}
	n.status = reporter{cfg: &n.cfg, loops: n.loops, hosted: &n.hosted, memory: n.memory, space: &n.space, audit: n.audit, started: make(chan struct{}), outdated: make(chan struct{}, 1)}
	n.status.provisional.Store(cfg.Provisional)
	n.status.summary.Store(&summary{at: time.Now(), Node: status.Node{Name: cfg.Name, Starting: true}})
	return n
}

// Start starts a node with all its replicas, or fails. In a new cluster the replicas start later,
// when all other nodes run too and the cluster has its bootstrap number. If the replicas cannot
// start then, the node ends, see [Node.Wait]. A node that joins waits for the cluster until the
// context ends. The end of the context also ends a load of saved data, which loses nothing.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	if err := cfg.setDefaults(); err != nil {
		return nil, err
	}
	if cfg.Keys.Open() {
		cfg.Log.Warn("no keys are configured: anyone who reaches the ports of this node can read, write and damage all data")
	}
	var data *dataDir
	if cfg.Disks == nil {
		var err error
		if data, err = openDataDir(cfg.DataDir); err != nil {
			return nil, fmt.Errorf("node %s: %w", cfg.Name, err)
		}
		cfg.Disks = data.disk
	}
	run, stop := context.WithCancel(context.WithoutCancel(ctx))
	n := newNode(cfg, data)
	n.stop, n.files.ended = stop, run.Done()
	if err := n.recall(ctx); err != nil {
		n.stop()
		n.ended()
		return nil, fmt.Errorf("node %s: %w", cfg.Name, err)
	}
	n.goWithDisk(run, func(run context.Context) { n.status.disk.watch(run, cfg.DataDir) })
	n.hostFirst()
	if cfg.OwnProcess {
		process.Adapt(run, process.Node{Memory: n.memory, Nodes: n.nodesHere, Rings: ringPrefix})
	}
	n.offloads.checkPins()
	n.journals.removeAbandoned()
	n.Report(starting)
	detach := context.AfterFunc(ctx, func() {
		n.AwaitStop(run, nil) // some replicas may serve already
		n.stop()
	})
	err := n.begin(ctx, run)
	if !detach() && err == nil {
		<-run.Done()
		err = ctx.Err()
	}
	if err != nil {
		n.stop()
		n.ended()
		return nil, fmt.Errorf("node %s: %w", cfg.Name, err)
	}
	n.Solved(starting)
	close(n.status.started)
	return n, nil
}

// starting is the problem of a node until [Start] returns, which can still fail.
var starting = admin.Problem{Cause: admin.CauseRecovering, Severity: admin.Passing, Logged: true,
	Text: "the node starts, and reads its data: if that lasts, look at its log and its disk"}

// startServices starts the parts that look after the replicas, and report on them. They do not wait
// until all replicas have loaded their data.
func (n *Node) startServices(run context.Context) {
	if n.admin != nil {
		n.files.socket = commandSocket{endpoint: n.admin, path: n.adminConfig().Socket}
		n.files.socket.keep(n.cfg.Log, &n.problems)
		n.admin.Open()
	}
	n.wg.Go(func() { n.status.watch(run, n.examine, n.view) })
	if n.cfg.Durability != Memory {
		n.space.measure()
		n.goWithDisk(run, n.space.watch)
		n.goWithDisk(run, n.journals.writeCheckpoints)
	}
	n.goWithDisk(run, n.files.watch)
	n.wg.Go(func() { n.watchMemory(run) })
	n.wg.Go(func() { watchProcessor(run, &n.processor, n.entries.renewed) })
}

// begin starts what can be started at once. If the node does not know its own address yet, the rest
// starts in the background later.
func (n *Node) begin(ctx, run context.Context) error {
	number, all := n.view().Metadata.Bootstrap, n.entries.resolve(ctx, nil)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	located, alone := n.entries.ownAddr().IsValid(), len(n.topology().Nodes) <= 1
	if located {
		if err := n.openDiscovery(run); err != nil {
			return err
		}
	}
	if err := n.openAdmin(ctx, run); err != nil {
		return err
	}
	dataFirst := all && number != 0 && loadsBeforeOffloads(&n.cfg, runtime.GOMAXPROCS(0))
	n.goWithDisk(run, func(run context.Context) { n.keepNames(run, !all) })
	switch {
	case !all:
		n.offloads.setNoDevice("not all names of the configuration are resolved yet")
	case dataFirst:
		n.offloads.noDevice.Store(&offload.State{Mode: n.cfg.Offload, Why: "the replicas load their data first"})
	default:
		if err := n.openOffload(ctx, run, n.cfg.NativeXDP); err != nil {
			return err
		}
	}
	n.startServices(run)
	if !located {
		n.background(func() error {
			if !n.entries.awaitOwnName(run) {
				return nil
			}
			if err := n.openDiscovery(run); err != nil {
				return err
			}
			return n.startReplicas(run)
		})
		return nil
	}
	if number == 0 && (!alone || !n.entries.bootstrapsAlone(ctx)) {
		n.background(func() error { return n.startReplicas(run) })
		return nil
	}
	if err := n.startReplicas(run); err != nil || !dataFirst || run.Err() != nil {
		return err
	}
	return n.openOffload(ctx, run, n.cfg.NativeXDP)
}

// manyProcessors is the number of processors among which a second of work delays no start.
const manyProcessors = 8

// loadsBeforeOffloads reports whether a node loads its saved data before its kernel programs, which
// take a second of processor time. The programs come first if the link may be reset, because the
// replicas must not take part then, and if the node would fail without them.
func loadsBeforeOffloads(cfg *Config, processors int) bool {
	return cfg.Durability != Memory && !cfg.NativeXDP && cfg.Offload != offload.On && processors < manyProcessors
}

// bootstrapsAlone waits until a node that knows no other one has bootstrapped its cluster. It
// returns false if others call, and it takes longer.
func (f *entries) bootstrapsAlone(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, f.cfg.BootstrapWait+comparedEvery)
	defer cancel()
	return wait.Closed(f.named) || wait.For(ctx, f.named)
}

// background does the rest of the start. If that fails, the node stops.
func (n *Node) background(rest func() error) {
	n.wg.Go(func() {
		if err := rest(); err != nil {
			if !errors.Is(err, ErrStartAgain) {
				n.cfg.Log.Error("the node has failed and stops", "error", err)
			}
			n.failed = err
			n.stop()
		}
	})
}

// goWithDisk runs a part of the node that uses the disk. A stop waits for it only for a while.
func (n *Node) goWithDisk(run context.Context, part func(context.Context)) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		part(run)
	}()
	n.wg.Go(func() {
		<-run.Done()
		select {
		case <-ended:
		case <-time.After(diskPatience):
		}
	})
}

// startReplicas starts the replicas when the node knows the bootstrap number and has its name.
func (n *Node) startReplicas(run context.Context) error {
	if named, err := n.entries.awaitName(run); !named {
		return err
	}
	n.bootstrap.Store(n.view().Metadata.Bootstrap)
	n.entries.logBootstrap()
	if n.status.provisional.Load() {
		if err := n.entries.settleMode(run); err != nil || run.Err() != nil {
			return err
		}
		n.status.provisional.Store(false)
	}
	n.entries.warnOfConfig()
	n.background(func() error { return n.stopWithoutName(run) })
	if err := n.loadReplicas(run); err != nil || run.Err() != nil {
		return err
	}
	n.Solved(notBootstrapped)
	close(n.loaded)
	n.wg.Go(func() { n.entries.spreadOverZones(run) })
	return nil
}

// members returns the names of a shard's nodes. There are none if the shard is removed, or if only
// the configuration has it, and the node has just taken the layout of the cluster.
func (n *Node) members(g topology.ID) []string {
	if shards := n.topology().Groups; int64(g) < int64(len(shards)) {
		return shards[g].Members
	}
	return nil
}

// keys returns the keys of frames in this cluster.
func (n *Node) keys() wire.Keys { return n.cfg.Keys.Bootstrapped(n.bootstrap.Load()) }

// frameSecrets returns the keys of encrypted frames in this cluster.
func (n *Node) frameSecrets() *seal.Keys { return n.secrets.Bootstrapped(n.bootstrap.Load()) }

// proofKey returns the key for proofs of clients' addresses. It is the same on all nodes of a
// cluster, which therefore accept each other's proofs. Without a key file each node draws its own,
// because a key that everybody knows would prove nothing.
func proofKey(keys wire.Keys) wire.Key {
	if !keys.Replica.Zero() {
		return keys.Replica.Derive("address proofs", 0)
	}
	var b [wire.KeySize]byte
	_, _ = crand.Read(b[:]) // it never fails
	return wire.NewKey(b)
}

// openAdmin opens the port of the admin endpoint.
func (n *Node) openAdmin(ctx, run context.Context) (err error) {
	if n.cfg.Admin.Addr == "" {
		return nil
	}
	if n.admin, err = admin.Listen(ctx, n.adminConfig(), n, n.cfg.Log, n.entries.self.Host, n.entries.self.Name); err != nil {
		return err
	}
	n.wg.Go(func() { n.admin.Run(run) })
	return nil
}

// AdminAddr returns the address of the admin endpoint. It is empty if there is none.
func (n *Node) AdminAddr() string {
	if n.admin == nil {
		return ""
	}
	return n.admin.Addr()
}

// SetFastCommits says whether the leaders on this node reply early to clients, from the next
// transaction on. Clients notice nothing.
func (n *Node) SetFastCommits(on bool) {
	if n.fastCommits.Swap(on) != on {
		n.cfg.Log.Info("commits were switched", "commit", n.commit())
	}
}

func (n *Node) commit() string {
	if n.fastCommits.Load() {
		return admin.CommitTapir
	}
	return admin.CommitLog
}

// Stop stops all replicas at once and waits until they have stopped. To the other nodes this looks
// like a crash. Call [Node.AwaitStop] first if no data may be lost.
func (n *Node) Stop() {
	n.stopping.Do(func() {
		now := time.Now()
		n.stopAt.Store(&now)
		n.cfg.Log.Info("the node stops: the shards that it leads elect another leader")
	})
	n.stop()
	n.ended()
}

// Kill ends the node as the end of its process would. What is in shared memory and not on disk yet
// stays there.
func (n *Node) Kill() {
	n.journals.killed.Store(true)
	n.Stop()
}

// ended waits until no part of the node runs any more. It logs the end once, before any of its
// callers goes on.
func (n *Node) ended() {
	n.wg.Wait()
	n.stopped.Do(func() {
		n.journals.closeLog()
		n.data.close()
		if at := n.stopAt.Load(); at != nil {
			n.cfg.Log.Info("the node has stopped", "took", time.Since(*at).Round(time.Millisecond))
		}
	})
}

// Wait waits until the node has stopped. It returns why, or nil if it was asked to and its disk
// has all writes.
func (n *Node) Wait() error {
	n.ended()
	errs := []error{n.failed}
	for _, s := range n.hosted.all() {
		errs = append(errs, s.err, s.unflushed)
	}
	return errors.Join(errs...)
}
