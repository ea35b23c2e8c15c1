package offloadtest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cilium/ebpf"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// A packet that the programs pass up may be lost behind them: to a follower that hears nothing but
// what its kernel hears, while the other one is cut off, all of them are. Entries that the leader
// sends again are taken, one that is too large for the programs never is; and when the leader dies,
// that follower has all that was acknowledged.
func TestWhatIsPassedUpAndLostIsNotAcknowledged(t *testing.T) {
	cfg := patient
	cfg.Network = netns.SmallMTU // its packets arrive alone, so the programs store no GSO batch
	holds(t, cfg, lostAfterPass)
}

func lostAfterPass(ctx context.Context, l *netns.Lab) error {
	s, err := enter(ctx, l, 2)
	if err != nil {
		return err
	}
	defer s.leave()
	blocked, other := s.followers[0], s.followers[1]
	if err := errors.Join(s.blockUDP(ctx, blocked), l.CutOff(ctx, l.Nodes()[other].Name),
		s.faults.Set(s.named(blocked), []netns.Way{netns.To}, []wire.Kind{wire.KindAccept}, netns.Fault{Drop: 0.02})); err != nil {
		return err
	}
	const n = 200
	acknowledged, err := putUntilStuck(ctx, s.db, n)
	if err != nil || acknowledged < n {
		return fmt.Errorf("%d of %d puts were acknowledged: %w", acknowledged, n, err)
	}
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := s.db.Put(short, "large", make([]byte, 5000)); err == nil {
		return errors.New("what is too large for the programs was acknowledged by a follower whose process receives no UDP")
	}
	if err := errors.Join(l.Kill(ctx, s.leader), s.faults.Clear(), l.Heal(ctx)); err != nil {
		return err
	}
	return allThere(ctx, s.db, n)
}

// allThere reads what putUntilStuck has put.
func allThere(ctx context.Context, db *client.Client, n int) error {
	for i := range n {
		if v, err := db.Get(ctx, fmt.Sprint("stuck", i)); err != nil || string(v) != fmt.Sprint(i) {
			return fmt.Errorf("stuck%d of %d was acknowledged and is %q: %w", i, n, v, err)
		}
	}
	return nil
}

// A follower's node, then a leader's, is killed under load and started again; then one is killed
// that alone with its leader holds what was acknowledged. What clients saw is strictly
// serializable, nothing acknowledged is lost, and neither a program nor a map of the dead is left
// in the kernel. At the end all nodes are killed, and the data is lost.
func TestNodesAreKilledUnderLoad(t *testing.T) { holds(t, netns.Config{Shards: 2}, killed) }

func killed(ctx context.Context, l *netns.Lab) error {
	_, err := judged(ctx, l, modest, func(ctx context.Context, l *netns.Lab) error {
		time.Sleep(500 * time.Millisecond)
		for round := range 2 {
			leader, followers, err := l.Roles(ctx, 0)
			if err != nil {
				return err
			}
			victim := followers[0]
			if round == 1 {
				victim = leader
			}
			if err := killOne(ctx, l, victim); err != nil {
				return err
			}
			time.Sleep(300 * time.Millisecond)
			if err := errors.Join(l.Start(victim), l.AwaitNode(ctx, victim)); err != nil {
				return err
			}
		}
		return withoutMemory(ctx, l)
	})
	if err != nil {
		return err
	}
	return allForget(ctx, l)
}

// withoutMemory kills a follower that holds what the third replica has missed, and has it meet that
// one without their leader: the two are a majority that knows nothing of what was acknowledged, and
// must not go on before the leader is back. Two rules prevent it: the killed one recovers before it
// votes, and does not vote if others know that it has acknowledged more than it holds.
func withoutMemory(ctx context.Context, l *netns.Lab) error {
	leader, followers, err := l.Roles(ctx, 0)
	if err != nil {
		return err
	}
	victim, behind := followers[0], followers[1]
	name := func(i int) string { return l.Nodes()[i].Name }
	if err := l.CutOff(ctx, name(behind)); err != nil {
		return err
	}
	time.Sleep(5 * election)
	if err := errors.Join(killOne(ctx, l, victim), l.CutOff(ctx, name(leader)), l.Start(victim),
		l.Join(ctx, []string{name(behind)}, []string{name(victim), netns.Clients})); err != nil {
		return err
	}
	time.Sleep(30 * election)
	return errors.Join(l.Heal(ctx), l.AwaitNode(ctx, victim))
}

// allForget kills all nodes, which have their data in memory only. When they are back, nobody knows
// what was acknowledged. So a shard must report the loss, and must not serve without its data.
func allForget(ctx context.Context, l *netns.Lab) error {
	db, err := dial(ctx, l)
	if err != nil {
		return err
	}
	defer db.Close()
	err = db.Put(ctx, "forgotten", []byte("value"))
	for i := range l.Nodes() {
		err = errors.Join(err, l.Kill(ctx, i))
	}
	for i := range l.Nodes() {
		err = errors.Join(err, l.Start(i))
	}
	if err != nil {
		return err
	}
	if value, err := db.Get(ctx, "forgotten"); !errors.Is(err, client.ErrDataLoss) {
		return fmt.Errorf("all nodes have lost their data, and a read returns %q: %w", value, err)
	}
	return nil
}

// killOne kills a node, and sees that nothing of it is left in the kernel.
func killOne(ctx context.Context, l *netns.Lab, victim int) error {
	held, err := heldBy(l.Nodes()[victim].Process.PID)
	if err != nil {
		return err
	}
	if err := l.Kill(ctx, victim); err != nil {
		return err
	}
	return nothingLeft(held)
}

// heldBy is what a process with offloads has in the kernel.
func heldBy(pid int) ([]netns.KernelObject, error) {
	held, err := netns.HeldBy(pid)
	sorts := map[string]int{}
	for _, o := range held {
		sorts[o.Sort]++
	}
	if err != nil || sorts["prog"] < 3 || sorts["map"] < 5 || sorts["link"] < 2 {
		return nil, fmt.Errorf("process %d has %v: they are not seen: %w", pid, sorts, err)
	}
	return held, nil
}

func nothingLeft(held []netns.KernelObject) error {
	left, err := netns.Leftovers(held)
	if err == nil && len(left) > 0 {
		err = fmt.Errorf("the node is dead, and %v are left", left)
	}
	return err
}

// What outlives a node is noticed: while somebody else holds a program of it, as a pin in a file
// system would, the program and its maps are reported.
func TestWhatIsLeftBehindIsNoticed(t *testing.T) { holds(t, netns.Config{}, noticesLeftovers) }

func noticesLeftovers(ctx context.Context, l *netns.Lab) error {
	held, err := heldBy(l.Nodes()[0].Process.PID)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(held, func(o netns.KernelObject) bool { return o.Sort == "prog" })
	program, err := ebpf.NewProgramFromID(ebpf.ProgramID(held[i].Number))
	if err != nil {
		return err
	}
	defer program.Close()
	if err := l.Kill(ctx, 0); err != nil {
		return err
	}
	if nothingLeft(held) == nil {
		return errors.New("a program that is still there is not noticed")
	}
	if err := program.Close(); err != nil {
		return err
	}
	return nothingLeft(held)
}

// Offloads are switched a hundred times, whole and in parts, on real wires: no client is told
// an error or left in doubt, and the history is as it should be.
func TestSwitchedUnderJudgement(t *testing.T) { holds(t, netns.Config{Shards: 2}, switched) }

func switched(ctx context.Context, l *netns.Lab) error {
	tally, err := judged(ctx, l, modest, func(ctx context.Context, l *netns.Lab) error {
		ways := []string{"none", "all", "ack", "broadcast", "quorum", "ack,quorum", "none", "ack,broadcast", "broadcast,quorum", "all"}
		for i := range 100 {
			if err := l.SetOffloads(ctx, ways[i%len(ways)]); err != nil {
				return err
			}
			time.Sleep(20 * time.Millisecond)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if tally.Unknown > 0 {
		return fmt.Errorf("clients were left in doubt: %+v", tally)
	}
	return nil
}

// Views change under load while entries and acknowledgements of older ones arrive late, twice and
// out of order: some of them come between a follower's fence and its vote, or behind it.
func TestLatePacketsOfOlderViews(t *testing.T) { holds(t, netns.Config{}, late) }

// election is after how long without a word a follower calls for another leader.
const election = 100 * time.Millisecond

func late(ctx context.Context, l *netns.Lab) error {
	faults, err := l.Faults(3)
	if err != nil {
		return err
	}
	defer faults.Close()
	views := uint64(0)
	_, err = judged(ctx, l, modest, func(ctx context.Context, l *netns.Lab) error {
		kinds := []wire.Kind{wire.KindAccept, wire.KindAccepted}
		if err := faults.Set(nil, []netns.Way{netns.To}, kinds, netns.Fault{Replay: 0.3, Delay: 0.3, Max: 5 * election}); err != nil {
			return err
		}
		note := func(leader int) {
			if r := l.Replica(ctx, leader, 0); r != nil {
				views = r.View
			}
		}
		// A busy machine waits longer before an election, so later pauses are longer.
		for round := 0; round < 4 || views < 3 && round < 16; round++ {
			leader, _, err := l.Roles(ctx, 0)
			if err != nil {
				return err
			}
			note(leader)
			time.Sleep(2 * election)
			if err := l.Pause(leader); err != nil {
				return err
			}
			time.Sleep(5 * election << (round / 4))
			if err := l.Resume(leader); err != nil {
				return err
			}
		}
		leader, _, err := l.Roles(ctx, 0)
		if err == nil {
			note(leader)
		}
		return errors.Join(err, faults.Clear())
	})
	if err != nil {
		return err
	}
	sum, err := faults.Count(nil, []netns.Way{netns.To}, nil)
	if err != nil || views < 3 || sum.Replayed == 0 || sum.Delayed == 0 {
		return fmt.Errorf("%d views, %+v: %w", views, sum, err)
	}
	return nil
}
