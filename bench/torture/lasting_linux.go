package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bench/runner/rounds"
	"github.com/anodekv/anode/internal/wait"
)

const (
	settleTime, measureTime = 4 * time.Second, 2 * time.Second
	// servedShare is the least ratio of a degraded leader to a degraded follower.
	servedShare = 0.8
	// measurements is how often a degraded leader may miss that. On a busy machine its followers
	// are slow at times, too, and it rightly stays.
	measurements = 15
)

// limp gives the node of a leader one fault, and judges the service while that lasts.
func (r *run) limp(ctx context.Context, f Fault) error {
	peak, err := r.serve(ctx, 0, measureTime/8)
	if err != nil {
		return err
	}
	n := r.nemesis
	node := n.victim(ctx, f.Victim)
	n.claim(node, Kill)
	defer n.release(node)
	n.count[f.Kind]++
	lasts, repair := context.WithCancel(ctx)
	var fault errgroup.Group
	fault.Go(func() error { return n.afflict(lasts, node, f) })
	r.failOn(r.judgeService(ctx, node, Service{Kind: f.Kind, Offered: peak / 3}))
	repair()
	if err := errors.Join(fault.Wait(), n.heal(ctx)); err != nil || r.failed() {
		return err
	}
	// After a restart the node is no longer passed over, so the next round has a choice of leaders.
	return errors.Join(n.restart(ctx, Fault{Kind: Kill}, node), r.lab.AwaitNode(ctx, node))
}

// judgeService compares what is served with what would be if a degraded node only followed.
func (r *run) judgeService(ctx context.Context, node int, s Service) (err error) {
	s.Leading, _ = r.serve(ctx, s.Offered, settleTime) // after an error that is 0
	best, leads := s.Leading, r.leadsAny(ctx, node)
	s.Replaced = !leads
	for i := 1; i < measurements && leads && best < servedShare*s.Offered; i++ {
		served, _ := r.serve(ctx, s.Offered, measureTime/8)
		best, leads = max(best, served), r.leadsAny(ctx, node)
	}
	if leads {
		if err := r.depose(ctx, node, s.Kind); err != nil {
			return err
		}
	}
	s.Following, err = r.serve(ctx, s.Offered, measureTime/2)
	r.report.Services = append(r.report.Services, s)
	text := fmt.Sprintf("%s at %s: of %.0f puts a second, %.0f are served, and %.0f when it leads nothing; replaced in time: %v",
		s.Kind, nameOf(node), s.Offered, s.Leading, s.Following, s.Replaced)
	if err != nil || s.Following == 0 || leads && best < servedShare*s.Following {
		return errors.Join(errors.New(text), err)
	}
	r.say("%s", text)
	return nil
}

// serve returns the puts a second that 16 callers achieve of a rate; 0 is as many as possible.
func (r *run) serve(ctx context.Context, rate float64, after time.Duration) (float64, error) {
	report, err := rounds.Bench(r.lab.Command(ctx, r.lab.Program(), "bench", "-o", "json", "--workload", "put", "--clients", "16", "--no-load",
		"--keys", "10000", "--rate", fmt.Sprint(rate), "--warmup", after.String(), "--for", measureTime.String()))
	if rate > 0 { // callers also make up for what they have missed before
		return min(rate, report.OpsPerSecond), err
	}
	return report.OpsPerSecond, err
}

// leadsAny reports whether another node follows a node, which may not answer itself.
func (r *run) leadsAny(ctx context.Context, node int) bool {
	for at, replica := range replicasOf(look(ctx, r.lab)) {
		if at != node && replica.Leader == nameOf(node) {
			return true
		}
	}
	return false
}

// depose silences a node for longer than the longest election timeout, in a way whose end does not
// repair its fault.
func (r *run) depose(ctx context.Context, node int, fault Kind) error {
	const outage = 2 * time.Second
	if fault != cutClients && fault != cutPeer {
		return r.nemesis.disconnect(ctx, node, Fault{Kind: CutOff, For: outage})
	}
	return r.nemesis.pause(ctx, node, outage)
}

// afflict keeps a fault up until the context ends. [nemesis.heal] repairs those of the network.
func (n *nemesis) afflict(ctx context.Context, node int, f Fault) (err error) {
	self, disk := []string{nameOf(node)}, n.lab.DataDir(node)
	ways := [][]netns.Way{{netns.From, netns.To}, {netns.From}, {netns.To}}[f.Part%3]
	spoil := func(fault netns.Fault) error { return n.faults.Set(self, ways, nil, fault) }
	freeze := func() error { return controlDisk(disk, fsFreeze, 0) }
	thaw := func() error { return controlDisk(disk, fsThaw, 0) }
	switch f.Kind {
	case Loss:
		return spoil(netns.Fault{Drop: (0.2 + 0.3*f.Degree) / float64(len(ways))})
	case Late:
		delay := time.Duration((15 + 20*f.Degree) * float64(time.Millisecond))
		return spoil(netns.Fault{Delay: 1, Min: delay, Max: delay})
	case Flap:
		return alternate(ctx, 80, 20, func() error { return spoil(netns.Fault{Drop: 1}) }, func() error { return spoil(netns.Fault{}) })
	case Slow:
		return alternate(ctx, 95, 5, func() error { return n.lab.Pause(node) }, func() error { return n.lab.Resume(node) })
	case Starve:
		return n.starve(ctx, node, Fault{For: time.Hour})
	case slowDisk:
		return alternate(ctx, 50+time.Duration(350*f.Degree), 10, freeze, thaw)
	case hangingDisk:
		return alternate(ctx, time.Hour/time.Millisecond, 0, freeze, thaw)
	}
	other := []string{netns.Clients}
	if f.Kind == cutPeer {
		other[0] = nameOf((node + 1) % n.plan.nodes())
	}
	if slices.Contains(ways, netns.From) {
		err = n.lab.Cut(ctx, self, other)
	}
	if slices.Contains(ways, netns.To) {
		err = errors.Join(err, n.lab.Cut(ctx, other, self))
	}
	return err
}

// alternate sets and lifts a fault for so many milliseconds each, until the context ends.
func alternate(ctx context.Context, on, off time.Duration, set, lift func() error) (err error) {
	for ; err == nil && ctx.Err() == nil; wait.Sleep(ctx, off*time.Millisecond) {
		if err = set(); err == nil {
			wait.Sleep(ctx, on*time.Millisecond)
			err = lift()
		}
	}
	return err
}
