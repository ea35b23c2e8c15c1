package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

const (
	// lookTime bounds a status request.
	lookTime = time.Second
	// recoverTime bounds the recovery of a restarted node without further faults.
	recoverTime = 60 * time.Second
	watchEvery  = 100 * time.Millisecond
	// claimTime bounds the wait for another fault to release a node.
	claimTime = 2 * time.Second
	// fillLogTime suffices for an election, and to fill the kernel's log under load.
	fillLogTime = 2 * time.Second
)

// nemesis injects faults.
type nemesis struct {
	lab    *netns.Lab
	plan   *Plan
	say    func(format string, args ...any)
	faults *netns.Faults
	clocks *clocks
	// limits describes how CPU time is limited: by cgroups or by signals.
	limits string
	starve func(context.Context, int, Fault) error
	// killClients kills a client process and starts another.
	killClients func()
	backups     *backups
	// outage is held during power losses that take data, and during changes that exclude them.
	outage sync.Mutex
	// allRestarted is when all nodes were last down at once, in nanoseconds of Unix time.
	allRestarted atomic.Int64
	aim          aim

	mu sync.Mutex
	// claimed has the nodes whose process is used by a fault. recovering has the nodes that were
	// restarted and do not take part yet, and lost has the nodes that have lost their state and
	// have not recovered it yet.
	claimed, recovering, lost map[int]bool
	// losses counts how often each node has lost its state.
	losses  map[int]int
	count   map[Kind]int
	skipped int
	errs    []string
	// objects are the kernel objects that the nodes' processes have held.
	objects []netns.KernelObject
}

func newNemesis(l *netns.Lab, p *Plan, c *clocks, say func(string, ...any)) (n *nemesis, err error) {
	n = &nemesis{lab: l, plan: p, clocks: c, say: say, claimed: map[int]bool{}, recovering: map[int]bool{}, lost: map[int]bool{},
		losses: map[int]int{}, count: map[Kind]int{}}
	for i, node := range l.Nodes() {
		n.claimed[i] = node.Spare
	}
	n.limits, err = l.Limits()
	n.starve = n.throttle
	if errors.Is(err, netns.ErrLimits) {
		n.limits, n.starve = "signals, for "+err.Error(), n.slow
	} else if err != nil {
		return nil, err
	}
	if n.faults, err = l.Faults(p.Seed); err != nil {
		return nil, err
	}
	return n, nil
}

// most returns how many nodes may have lost their state at the same time. More would make a shard
// lose data.
func (n *nemesis) most() int {
	if n.plan.Changes { // a shard can have three replicas at any time
		return wire.MaxFailures(3)
	}
	return wire.MaxFailures(n.plan.Replicas)
}

// claim reserves a node's process for one fault. It returns false if the node is in use, or if
// losing its state would lose data.
func (n *nemesis) claim(node int, k Kind) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	losesState := n.plan.losesState(k)
	if (k == Full || k == Short || k == DeadDisk) && n.recovering[node] {
		return false // it may still be starting, and cannot do that without its disk
	}
	if n.claimed[node] || losesState && len(n.lost) >= n.most() && !n.lost[node] {
		return false
	}
	n.claimed[node] = true
	if losesState {
		n.lost[node] = true
		n.losses[node]++
	}
	return true
}

func (n *nemesis) release(node int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.claimed, node)
}

// recovered marks a node as recovered, unless it has lost its state again in the meantime.
func (n *nemesis) recovered(node, losses int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.losses[node] == losses {
		delete(n.recovering, node)
		delete(n.lost, node)
	}
}

// fail records an error that makes the run fail.
func (n *nemesis) fail(format string, args ...any) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.errs = append(n.errs, fmt.Sprintf(format, args...))
}

// failures returns the recorded errors.
func (n *nemesis) failures() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.errs)
}

func (n *nemesis) counts() map[Kind]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.count)
}

// play injects the faults of a round at their times, and returns when all are repaired.
func (n *nemesis) play(ctx context.Context, round *Round) {
	began, patience := time.Now(), round.Length
	var all sync.WaitGroup
	for _, s := range round.Faults {
		wait.Sleep(ctx, time.Until(began.Add(s.At)))
		waited := n.aim.awaitPlan(ctx, patience)
		began, patience = began.Add(waited), patience-waited
		if ctx.Err() != nil || len(n.failures()) > 0 {
			break
		}
		all.Go(func() { n.inject(ctx, s) })
	}
	wait.Sleep(ctx, time.Until(began.Add(round.Length)))
	all.Wait()
}

// inject injects one fault and repairs it.
func (n *nemesis) inject(ctx context.Context, s Fault) {
	done, err := n.carryOut(ctx, s)
	if err != nil && ctx.Err() == nil {
		n.fail("%v: %v", s, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if done {
		n.count[s.Kind]++
	} else {
		n.skipped++
	}
}

// carryOut returns false if the fault is impossible now.
func (n *nemesis) carryOut(ctx context.Context, s Fault) (bool, error) {
	if s.Kind == Clients {
		return n.replaceClients(ctx), nil
	}
	node := n.victim(ctx, s.Victim)
	switch s.Kind {
	case Kill, Stop, Wipe, Pause, FillLog, Slow, Starve, DeadDisk:
		if !n.claim(node, s.Kind) {
			return false, nil
		}
		defer n.release(node)
	}
	n.say("%v: n%d", s, node)
	switch s.Kind {
	case Kill, Stop, Wipe:
		return true, n.restart(ctx, s, node)
	case Roll:
		return n.roll(ctx, s)
	case KillLeaders:
		return n.killLeaders(ctx, s)
	case KillAll, PowerCut:
		return n.killAll(ctx, s)
	case Pause:
		return true, n.pause(ctx, node, s.For)
	case FillLog:
		return true, n.pause(ctx, node, fillLogTime+2*s.For)
	case Full, Short:
		return n.fill(ctx, s, node)
	case DeadDisk:
		return true, n.killDisk(ctx, s, node)
	case Damage:
		return n.damage(ctx, s)
	case Loss, Corrupt, Repeat, Late:
		return true, n.disturbPackets(ctx, node, s)
	case Clock, Drift:
		return true, n.skewClocks(ctx, node, s)
	case Slow:
		return true, n.slow(ctx, node, s)
	case Starve:
		return true, n.starve(ctx, node, s)
	case Offload:
		return true, n.offload(ctx, node, s)
	default:
		return true, n.disconnect(ctx, node, s)
	}
}

// victim returns the node that has the role now, or the node with the index if the leader is
// unknown.
func (n *nemesis) victim(ctx context.Context, v Victim) int {
	nodes := n.all()
	if v.Role == Any {
		return nodes[v.Index%len(nodes)]
	}
	leader := slices.Index(nodes, n.leader(ctx, v))
	switch {
	case leader < 0:
		return nodes[v.Index%len(nodes)]
	case v.Role == Leader:
		return nodes[leader]
	default:
		return nodes[(leader+1+v.Index%(len(nodes)-1))%len(nodes)]
	}
}

// restart stops or kills a claimed node and starts it again.
func (n *nemesis) restart(ctx context.Context, s Fault, node int) error {
	if err := n.end(ctx, s.Kind, node); err != nil {
		return err
	}
	wait.Sleep(ctx, s.For)
	if n.plan.Ballast > 0 && n.plan.Durability != server.Memory && s.Kind != Wipe && s.Degree < 0.5 {
		if err := n.interruptLoad(context.WithoutCancel(ctx), s, node); err != nil {
			return err
		}
	}
	return n.start(context.WithoutCancel(ctx), node)
}

// interruptLoad starts a node, and ends it in the way of a fault while it loads the ballast.
func (n *nemesis) interruptLoad(ctx context.Context, s Fault, node int) error {
	if err := n.lab.Start(node); err != nil {
		return err
	}
	for limit := time.Now().Add(claimTime); time.Now().Before(limit); wait.Sleep(ctx, time.Millisecond) {
		ask, cancel := context.WithTimeout(ctx, lookTime)
		_, err := n.lab.Status(ask, node)
		cancel()
		if err == nil { // the admin endpoint opens just before the load
			break
		}
	}
	const perMB = 10 * time.Millisecond // about twice what a load takes
	wait.Sleep(ctx, time.Duration(s.Degree*float64(n.plan.Ballast)*float64(perMB)))
	return n.end(ctx, s.Kind, node)
}

func (n *nemesis) end(ctx context.Context, kind Kind, node int) error {
	n.note(node)
	if kind == Stop {
		err := n.lab.Stop(ctx, node)
		if errors.Is(err, netns.ErrRuns) && n.plan.Ballast > 0 { // it may be saving its data
			ctx, cancel := context.WithTimeout(ctx, n.plan.patience(recoverTime)-recoverTime)
			defer cancel()
			return until(ctx, nameOf(node)+" has stopped", func() bool { return !n.lab.Runs(node) })
		}
		return err
	}
	err := n.lab.Kill(ctx, node)
	if err == nil && kind == Wipe {
		n.backups.stop(node)
		err = n.lab.Wipe(node)
	}
	return err
}

func (n *nemesis) start(ctx context.Context, node int) error {
	if err := n.lab.Start(node); err != nil {
		return err
	}
	n.backups.start(node)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.recovering[node] = true
	go n.await(ctx, node, n.losses[node])
	return nil
}

// await waits until a restarted node has recovered, and would find its state again.
func (n *nemesis) await(ctx context.Context, node, losses int) {
	for ; n.isRecovering(node) && n.lab.Runs(node); wait.Sleep(ctx, 20*time.Millisecond) {
		ask, cancel := context.WithTimeout(ctx, lookTime)
		s, err := n.lab.Status(ask, node)
		cancel()
		if err == nil && s.Normal && n.keeps(s) && (!n.plan.operated() || !n.isLost(node) || n.whole(ctx)) {
			n.recovered(node, losses)
			return
		}
	}
}

// keeps reports whether a node would find its state again if it were killed now, as far as its
// durability promises that.
func (n *nemesis) keeps(s *admin.NodeStatus) bool {
	return n.plan.Durability == server.Memory || !slices.ContainsFunc(s.Replicas, func(r admin.ReplicaStatus) bool { return !r.Journal.Complete })
}

// heal repairs all faults and checks that all nodes run.
func (n *nemesis) heal(ctx context.Context) error {
	if err := errors.Join(n.lab.Heal(ctx), n.faults.Clear()); err != nil {
		return err
	}
	for _, i := range n.all() {
		if !n.lab.Runs(i) {
			n.fail("n%d ended unexpectedly: %s", i, tailOf(n.lab.LogFile(i)))
			continue
		}
		if err := n.lab.Resume(i); err != nil {
			return err
		}
		if err := n.clocks.mend(n.lab, i); err != nil {
			return err
		}
		if n.plan.Way == KernelToggled {
			n.switchTo(ctx, i, netns.All)
		}
	}
	return nil
}

// note records the kernel objects of a node's process. They must be gone when the process has
// ended.
func (n *nemesis) note(node int) {
	held, err := n.lab.KernelObjects(node)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.objects = append(n.objects, held...)
	if err != nil {
		n.errs = append(n.errs, fmt.Sprintf("n%d: list kernel objects: %v", node, err))
	}
}

func (n *nemesis) noteAll() {
	for i := range n.lab.Nodes() {
		n.note(i)
	}
}

// leftovers reports kernel objects of ended processes that still exist.
func (n *nemesis) leftovers() error {
	left, err := netns.Leftovers(n.objects)
	if err == nil && len(left) > 0 {
		return fmt.Errorf("kernel objects of ended processes still exist: %v", left)
	}
	return err
}

// watch reports nodes that end unexpectedly, until the context ends.
func (n *nemesis) watch(ctx context.Context) {
	for ; ctx.Err() == nil; wait.Sleep(ctx, watchEvery) {
		for i := range n.lab.Nodes() {
			n.mu.Lock()
			if !n.claimed[i] && !n.lab.Runs(i) {
				n.claimed[i] = true // report it once
				n.errs = append(n.errs, fmt.Sprintf("n%d ended unexpectedly: %s", i, tailOf(n.lab.LogFile(i))))
			}
			n.mu.Unlock()
		}
	}
}

// tailOf returns the end of a file.
func tailOf(path string) string {
	const most = 4 << 10
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	return string(b[max(0, len(b)-most):])
}
