package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
)

// roll restarts all nodes in turn, as an upgrade does.
func (n *nemesis) roll(ctx context.Context, s Fault) (bool, error) {
	return n.oneByOne(ctx, Stop, s, n.all())
}

// killLeaders kills and restarts the leaders of all shards in turn.
func (n *nemesis) killLeaders(ctx context.Context, s Fault) (bool, error) {
	all := look(ctx, n.lab)
	var leaders []int
	for _, g := range slices.Sorted(maps.Keys(slotsOf(all))) {
		if leader := leaderOf(all, g); leader >= 0 && !slices.Contains(leaders, leader) {
			leaders = append(leaders, leader)
		}
	}
	return n.oneByOne(ctx, Kill, s, leaders)
}

// oneByOne restarts nodes, each after the one before has recovered. It does not wait for long,
// because other faults may prevent the recovery.
func (n *nemesis) oneByOne(ctx context.Context, kind Kind, s Fault, nodes []int) (done bool, err error) {
	for _, node := range nodes {
		if !n.claim(node, kind) {
			continue
		}
		one := s
		one.Kind, one.For = kind, s.For/4
		err := n.restart(ctx, one, node)
		n.release(node)
		if err != nil {
			return done, err
		}
		done = true
		for until := time.Now().Add(n.plan.patience(5 * time.Second)); n.isRecovering(node) && time.Now().Before(until) && ctx.Err() == nil; {
			wait.Sleep(ctx, 10*time.Millisecond)
		}
	}
	return done, nil
}

// replaceClients kills a client process and starts another. Nodes can take longer to load the
// ballast than a client waits for them, so one ready node is then kept from restarts.
func (n *nemesis) replaceClients(ctx context.Context) bool {
	if n.plan.Ballast == 0 {
		n.killClients()
		return true
	}
	for node, s := range look(ctx, n.lab) {
		if s != nil && s.Normal && n.claim(node, Clients) {
			n.killClients()
			wait.Sleep(ctx, claimTime)
			n.release(node)
			return true
		}
	}
	return false
}

// killAll kills all nodes at once, perhaps with a power loss, and restarts them.
func (n *nemesis) killAll(ctx context.Context, s Fault) (bool, error) {
	return n.restartAll(ctx, s, func() error { return nil })
}

// restartAll is killAll with something to do while the nodes are down.
func (n *nemesis) restartAll(ctx context.Context, s Fault, meanwhile func() error) (bool, error) {
	nodes := n.all()
	for _, node := range nodes {
		for until := time.Now().Add(claimTime); !n.claim(node, KillAll); wait.Sleep(ctx, time.Millisecond) {
			if time.Now().After(until) || ctx.Err() != nil {
				return false, nil
			}
		}
		defer n.release(node)
	}
	if !n.restorable(ctx) {
		return false, nil
	}
	n.allRestarted.Store(time.Now().UnixNano())
	defer func() { n.allRestarted.Store(time.Now().UnixNano()) }()
	var killed errgroup.Group
	for _, node := range nodes {
		killed.Go(func() error {
			if s.Kind == PowerCut {
				return n.cutPower(ctx, node, time.Duration(s.Part%2)*stallTime(s.Degree))
			}
			return n.end(ctx, Kill, node)
		})
	}
	if err := killed.Wait(); err != nil {
		return true, err
	}
	if err := meanwhile(); err != nil {
		return true, err
	}
	wait.Sleep(ctx, s.For/4)
	for _, node := range nodes {
		if s.Kind == PowerCut {
			if err := restorePower(n.lab.DataDir(node)); err != nil {
				return true, err
			}
		}
		if err := n.start(context.WithoutCancel(ctx), node); err != nil {
			return true, err
		}
	}
	return true, nil
}

// cutPower makes a node's disk stall for a time and lose what is not synced, and kills the node. A
// node that is starting may notice that its disk is gone, and end before that.
func (n *nemesis) cutPower(ctx context.Context, node int, stall time.Duration) error {
	n.note(node)
	defer n.backups.stop(node)
	if err := cutPowerAfter(n.lab.DataDir(node), stall); err != nil {
		return err
	}
	if err := n.lab.Kill(ctx, node); !errors.Is(err, netns.ErrStopped) {
		return err
	}
	return nil
}

// restorable reports whether a majority would find its state again if all nodes were killed now.
// Nodes that have copied a snapshot must write a checkpoint first.
func (n *nemesis) restorable(ctx context.Context) bool {
	keep := 0
	for _, s := range look(ctx, n.lab) {
		if s != nil && n.keeps(s) {
			keep++
		}
	}
	return keep >= len(n.all())-n.most()
}

func (n *nemesis) isRecovering(node int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.recovering[node]
}

func (n *nemesis) isLost(node int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.lost[node]
}

func (n *nemesis) pause(ctx context.Context, node int, d time.Duration) error {
	if err := n.lab.Pause(node); err != nil {
		return err
	}
	wait.Sleep(ctx, d)
	return n.lab.Resume(node)
}

// slow stops and continues a process every few milliseconds.
func (n *nemesis) slow(ctx context.Context, node int, s Fault) error {
	const slice = 20 * time.Millisecond
	runs := time.Duration((0.05 + 0.6*s.Degree) * float64(slice))
	for until := time.Now().Add(2 * s.For); time.Now().Before(until) && ctx.Err() == nil; {
		if err := n.pause(ctx, node, slice-runs); err != nil {
			return err
		}
		wait.Sleep(ctx, runs)
	}
	return nil
}

// throttle limits the CPU time of a process by a cgroup.
func (n *nemesis) throttle(ctx context.Context, node int, s Fault) error {
	if err := n.lab.Throttle(node, netns.LeastShare+0.6*s.Degree); err != nil {
		return err
	}
	wait.Sleep(ctx, 2*s.For)
	return n.lab.Unthrottle(node)
}

// offload switches off some offloads of a node, and later switches all of them on.
func (n *nemesis) offload(ctx context.Context, node int, s Fault) error {
	ways := []string{"none", "ack", "broadcast", "quorum", "ack,quorum", "ack,broadcast", "broadcast,quorum",
		"read", "ack,read", "broadcast,quorum,read", "ack,broadcast,quorum"}
	n.switchTo(ctx, node, ways[s.Part%len(ways)])
	wait.Sleep(ctx, s.For)
	n.switchTo(ctx, node, netns.All)
	return nil
}

// switchTo ignores errors, because the node may be down.
func (n *nemesis) switchTo(ctx context.Context, node int, way string) {
	ctx, cancel := context.WithTimeout(ctx, lookTime)
	defer cancel()
	_ = n.lab.SetOffload(ctx, node, way)
}

// disconnect injects a network partition.
func (n *nemesis) disconnect(ctx context.Context, node int, s Fault) (err error) {
	self, others, forever := []string{n.lab.Nodes()[node].Name}, n.others(node), context.WithoutCancel(ctx)
	switch s.Kind {
	case CutOff:
		err = n.lab.Split(ctx, self, others)
	case CutOut:
		err = n.lab.Cut(ctx, self, others)
	case CutIn:
		err = n.lab.Cut(ctx, others, self)
	case Split:
		self, others = n.sides(s.Part)
		err = n.lab.Split(ctx, self, others)
	case Flap:
		for until := time.Now().Add(s.For); time.Now().Before(until) && ctx.Err() == nil && err == nil; {
			err = n.lab.Split(ctx, self, others)
			wait.Sleep(ctx, 20*time.Millisecond+time.Duration(s.Degree*float64(150*time.Millisecond)))
			err = errors.Join(err, n.lab.Join(forever, self, others))
			wait.Sleep(ctx, 50*time.Millisecond)
		}
		return err
	case NoUDP:
		err = n.lab.BlockUDP(ctx, self[0])
		wait.Sleep(ctx, s.For)
		return errors.Join(err, n.lab.Unblock(forever, self[0]))
	case NoTCP:
		err = n.lab.BlockTCP(ctx, self[0])
		wait.Sleep(ctx, s.For)
		return errors.Join(err, n.lab.Unblock(forever, self[0]))
	default:
		return fmt.Errorf("unknown kind of fault")
	}
	wait.Sleep(ctx, s.For)
	return errors.Join(err, n.lab.Join(forever, self, others))
}

// others returns all members except one node. The clients are a member.
func (n *nemesis) others(node int) (all []string) {
	for i, other := range n.lab.Nodes() {
		if i != node {
			all = append(all, other.Name)
		}
	}
	return append(all, netns.Clients)
}

// sides divides the members by the bits of a number.
func (n *nemesis) sides(bits int) (a, b []string) {
	for i, m := range n.others(-1) {
		if bits>>i&1 == 1 {
			a = append(a, m)
		} else {
			b = append(b, m)
		}
	}
	return a, b
}

// all returns the indexes of all nodes.
func (n *nemesis) all() []int { return n.lab.Members() }

// families groups the kinds of frames that packet faults select.
var families = [][]wire.Kind{
	{wire.KindAccept, wire.KindPiece},
	{wire.KindAccepted},
	{wire.KindHeartbeat, wire.KindEcho},
	{wire.KindAsk, wire.KindAnswer, wire.KindSuspect, wire.KindViewChange, wire.KindNewView},
	{wire.KindGap, wire.KindFetch, wire.KindEntries, wire.KindSnapshot},
	{wire.KindRecover, wire.KindRecoverReply},
	{wire.KindInquiry, wire.KindInquiryReply, wire.KindLoad, wire.KindLoadReply},
	{wire.KindRead, wire.KindValidate, wire.KindScan, wire.KindReadReply, wire.KindValidateReply, wire.KindScanReply,
		wire.KindCachedRead, wire.KindCachedReply},
	{wire.KindOpenSession, wire.KindSubmit, wire.KindPrepare, wire.KindCommit, wire.KindAbort, wire.KindResolve, wire.KindEndSession, wire.KindPiece},
	{wire.KindTxnReply, wire.KindSessionReply, wire.KindRefusal, wire.KindTopologyReply},
	nil, // all kinds
}

// longestDelays are the maximum delays from which packet faults choose.
var longestDelays = []time.Duration{time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond, time.Second, 5 * time.Second}

// disturbPackets drops, corrupts, repeats or delays packets of one family, of one node or of all.
func (n *nemesis) disturbPackets(ctx context.Context, node int, s Fault) error {
	kinds := families[s.Part%len(families)]
	share := 0.02 + 0.7*s.Degree*s.Degree
	var f netns.Fault
	switch s.Kind {
	case Loss:
		f.Drop = share
	case Corrupt:
		f.Corrupt = share
	case Repeat:
		f.Duplicate, f.Replay, f.Max = share, share/2, longestDelays[s.Part>>4%len(longestDelays)]
	case Late:
		f.Delay, f.Max = share, longestDelays[s.Part>>4%3]
	}
	members, ways := []string{n.lab.Nodes()[node].Name}, []netns.Way{netns.From, netns.To}
	switch s.Part >> 8 % 4 {
	case 0:
		members = nil
	case 1:
		ways = ways[:1]
	case 2:
		ways = ways[1:]
	}
	if err := n.faults.Set(members, ways, kinds, f); err != nil {
		return err
	}
	wait.Sleep(ctx, 300*time.Millisecond+3*s.For)
	return n.faults.Set(members, ways, kinds, netns.Fault{})
}

// skewClocks makes a node's clocks wrong until the end of the round.
func (n *nemesis) skewClocks(_ context.Context, node int, s Fault) error {
	if s.Kind == Clock {
		const most = 2 * time.Minute
		return n.clocks.step(n.lab, node, time.Duration((2*s.Degree-1)*float64(most)))
	}
	boot := 0
	if n.plan.Way == KernelOff { // the clock of the kernel programs cannot be changed
		boot = int((2*s.Degree - 1) * float64(mostDrift(n.plan.Lease)))
	}
	return n.clocks.drift(n.lab, node, 50_000*(s.Part%3-1), boot)
}

// mostDrift returns the maximum drift of a boot-time clock in parts per million. With leases, it is
// within the clock drift that nodes allow for.
func mostDrift(lease time.Duration) int {
	if lease > 0 {
		return 900
	}
	return 20_000
}
