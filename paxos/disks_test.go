package paxos

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// diskScenarios are the rules about disks. Each returns what is wrong, and must notice its mutants.
var diskScenarios = []struct {
	name    string
	play    func() string
	mutants []string
}{
	{"the disk op needs f+1 disks", countDisks, []string{"ring-is-disk", "echo-not-repeated"}},
	{"a disk counts only in its view", countDisksInNewView, []string{"old-view-on-disk"}},
	{"members that do not lag behind their acknowledgements", countWithoutJournals, nil},
	{"writes are asked for with pauses, unless they are urgent", paceWrites, []string{"writes-unpaced", "urgent-paced"}},
	{"writes of the whole log overlap, and pass a slow disk", overlapWrites, []string{"overlap-hides-slow-disk"}},
	{"a write that takes long is asked of all followers", repeatWrite, nil},
	{"damaged copies do not start cold", startColdDamaged, []string{"damaged-copies-count"}},
	{"a group that has just formed starts cold", startColdBlank, []string{"blank-never-counts"}},
	{"an empty group starts cold again and again", startColdBlankAgain, []string{"blank-only-once"}},
	{"journals that damage has emptied do not start cold", startColdEmptied, []string{"damaged-journal-is-blank"}},
	{"one of two decisions prevails", orderSources, []string{"sources-without-order"}},
	{"journals that replace lost ones do not start cold", startColdWithNewJournals, []string{"replaced-journal-is-blank"}},
	{"a copy keeps its end until the new generation is on disk", startColdWithoutSource, []string{"carried-end-dropped"}},
	{"a source that has lost its copy does not begin with an older one", restartSourceWithLess, []string{"source-has-less"}},
	{"five replicas decide early only with all followers", startColdWithOldLeader, []string{"three-of-four-decide"}},
}

func TestDisks(t *testing.T) {
	for _, s := range diskScenarios {
		if wrong := s.play(); wrong != "" {
			t.Errorf("%s: %s", s.name, wrong)
		}
	}
}

// exchange does something at a host, and delivers all that follows from it. No time passes.
func (g *group) exchange(h *host, do func()) {
	var queue []packet
	g.carry = func(p packet) {
		if g.lose == nil || !g.lose(p) {
			queue = append(queue, p)
		}
	}
	do()
	for g.carryOut(h); len(queue) > 0; queue = queue[1:] {
		g.deliver(queue[0])
	}
}

// write lets the disk of a host catch up.
func (g *group) write(h *host) {
	g.exchange(h, func() { g.syncJournal(h, len(h.journal.waiting)); g.reportLag(h) })
}

// await lets the leader choose an entry and wait for the disks. It returns the op.
func (g *group) await(h *host, command string, urgent bool) (op Op) {
	g.exchange(h, func() { _ = g.propose(h, command) })
	op = h.core.State().Chosen
	g.exchange(h, func() {
		if h.core.AwaitDisks(op, 0); urgent {
			h.core.AwaitDisks(op, op)
		}
	})
	return op
}

// onDisks returns a group with journals whose disks have all that was chosen.
func onDisks(replicas int) *group {
	g, _ := journaledWithEntry(replicas)
	g.syncJournals()
	g.passAll(50 * wire.Millisecond)
	return g
}

func (g *group) writesAsked() (n []int) {
	for _, h := range g.hosts {
		n = append(n, h.writes)
	}
	return n
}

func countDisks() string {
	g := onDisks(5)
	leader := g.hosts[0]
	op := g.await(leader, "vote", true)
	if n := g.writesAsked(); !slices.Equal(n, []int{1, 1, 1, 0, 0}) {
		return fmt.Sprintf("writes were asked for: %v", n)
	}
	for _, r := range []int{0, 1, 2} {
		if leader.core.DiskOp() >= op {
			return fmt.Sprintf("the entry counts as on disk before replica %d has written it", r)
		}
		g.write(g.hosts[r])
	}
	if got := leader.core.DiskOp(); got != op {
		return fmt.Sprintf("three disks have op %d, and the disk op is %d", op, got)
	}
	return ""
}

func overlapWrites() string {
	g := onDisks(3)
	leader := g.hosts[0]
	for i := range 20 {
		g.exchange(leader, func() { _ = g.propose(leader, "vote") })
		g.exchange(leader, leader.core.WriteLog)
		if n := g.writesAsked(); i == 1 && !slices.Equal(n, []int{2, 2, 0}) {
			return fmt.Sprintf("writes were asked for: %v", n)
		}
		g.now = g.now.Add(wire.Millisecond)
		g.exchange(leader, func() { g.tick(leader) })
	}
	if g.hosts[2].writes == 0 {
		return "the other follower is never asked"
	}
	return ""
}

func countDisksInNewView() string {
	g := onDisks(3)
	g.cutPower(g.hosts[0])
	g.passAll(400 * wire.Millisecond)
	leader := g.serving()
	if leader == nil {
		return "no leader was elected"
	}
	if op := leader.core.DiskOp(); op != 0 {
		return fmt.Sprintf("the disk op is %d, and no disk has the new view", op)
	}
	g.syncJournals()
	g.passAll(50 * wire.Millisecond)
	if got, want := leader.core.DiskOp(), leader.core.State().Last; got != want {
		return fmt.Sprintf("the disk op is %d, want %d", got, want)
	}
	return ""
}

func countWithoutJournals() string {
	for _, d := range []durability{inMemory, journalOnDisk} {
		g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
		g.durability = d
		g.startFormed()
		g.passAll(5 * wire.Millisecond)
		g.syncJournals()
		g.passAll(50 * wire.Millisecond)
		leader := g.hosts[0]
		g.exchange(leader, func() { _ = g.propose(leader, "vote") })
		for _, h := range g.hosts {
			g.write(h)
		}
		if s := leader.core.State(); s.Chosen == 0 || leader.core.DiskOp() != s.Chosen {
			return fmt.Sprintf("durability %d: op %d is chosen, and the disk op is %d", d, s.Chosen, leader.core.DiskOp())
		}
	}
	return ""
}

func paceWrites() string {
	g := onDisks(3)
	leader := g.hosts[0]
	for i, step := range []struct {
		urgent bool
		writes int
	}{{false, 1}, {true, 2}, {false, 2}} {
		g.await(leader, fmt.Sprint("vote ", i), step.urgent)
		if leader.writes != step.writes {
			return fmt.Sprintf("%d writes after entry %d, want %d", leader.writes, i, step.writes)
		}
		if leader.writes > i {
			g.write(leader)
			g.write(g.hosts[1])
		}
	}
	if due := leader.core.NextDeadline(); due > g.now.Add(times.WriteEvery) {
		return "the leader sleeps through the next write"
	}
	if g.passAll(times.WriteEvery); leader.writes != 3 {
		return "no write follows the pause"
	}
	return ""
}

func repeatWrite() string {
	g := onDisks(3)
	g.lose = func(p packet) bool { return p.frame.Kind == wire.KindHeartbeat }
	g.await(g.hosts[0], "vote", true)
	g.lose = nil
	if g.passAll(g.timing.Heartbeat); !slices.Equal(g.writesAsked(), []int{1, 1, 1}) {
		return fmt.Sprintf("writes were asked for: %v", g.writesAsked())
	}
	return ""
}

// restart cuts the power of all hosts that run, and starts some.
func (g *group) restart(prepare func(), replicas ...int) {
	for _, h := range g.hosts {
		if h.core != nil {
			g.cutPower(h)
		}
	}
	prepare()
	g.auditor.outages++
	g.auditor.decided, _ = max(g.auditor.decided, g.auditor.epoch).Next()
	for _, r := range replicas {
		g.start(g.hosts[r])
	}
	g.passAll(4 * wire.Second)
}

// Two disks held an entry. One is damaged and one is new. All replicas answer, and the group must
// not go on from the third one by itself.
func startColdDamaged() string {
	g := onDisks(3)
	g.restart(func() {
		g.hosts[0].saved.Damaged = true
		g.wipe(g.hosts[1])
	}, 0, 1, 2)
	if g.auditor.begun > 0 || !g.hosts[2].core.State().Lost {
		return "the group is not closed"
	}
	if err := g.acceptLoss(g.hosts[2]); err != nil {
		return err.Error()
	}
	return g.beginsWith()
}

// emptyJournals lets each host without a log find a journal that has no record, and lacks its ring.
func (g *group) emptyJournals() {
	for _, h := range g.hosts {
		if h.saved == nil {
			h.saved = &SavedState{}
		}
	}
}

// The power fails when no disk has the first entry, or only a minority.
func startColdBlank() string {
	for _, all := range [][]int{{0, 1, 2}, {0, 1, 2, 3, 4}} {
		for written := range len(all)/2 + 1 {
			g := newGroup(len(all), 1, DefaultTiming(), DefaultLimits())
			g.durability, g.carry = journaled, func(packet) {}
			g.startFormed()
			for _, h := range g.hosts[:written] {
				g.write(h)
			}
			if g.restart(g.emptyJournals, all...); g.auditor.err != nil || g.auditor.epoch == 0 || g.serving() == nil {
				return fmt.Sprintf("with the entry on %d of %d disks the group does not begin again (%v)", written, len(all), g.auditor.err)
			}
		}
	}
	return ""
}

// No disk ever gets an entry. The power fails after each cold start, and also before it.
func startColdBlankAgain() string {
	g := newGroup(3, 1, DefaultTiming(), DefaultLimits())
	g.durability, g.carry = journaled, func(packet) {}
	g.startFormed()
	for cut := range 3 {
		before := g.auditor.epoch
		g.restart(g.emptyJournals, 0, 1)
		if g.restart(g.emptyJournals, 0, 1, 2); g.auditor.err != nil || g.auditor.epoch == before || g.serving() == nil {
			return fmt.Sprintf("the group does not begin again in round %d (%v)", cut, g.auditor.err)
		}
	}
	return ""
}

func startColdEmptied() string {
	g := onDisks(3)
	g.restart(func() {
		for _, h := range g.hosts {
			g.leave(h, journal{}, false)
			h.saved = &SavedState{Damaged: true}
		}
	}, 0, 1, 2)
	if g.auditor.epoch > 0 || !g.hosts[0].core.State().Lost {
		return "the group is not closed"
	}
	return ""
}

// All journals are deleted. After another power loss the new ones look as if they were the first.
func startColdWithNewJournals() string {
	g := onDisks(3)
	g.restart(func() {
		for _, h := range g.hosts {
			g.leave(h, journal{}, false)
		}
	}, 0, 1, 2)
	if g.restart(g.emptyJournals, 0, 1, 2); g.auditor.epoch > 0 || !g.hosts[0].core.State().Lost {
		return "the group is not closed"
	}
	return ""
}

// Replicas 0 and 1 have an entry on disk, and replica 1 a later view, too. They start cold from the
// copy of replica 1, which fails for good before another disk has the new generation. The second
// cold start has the entry from replica 0.
func startColdWithoutSource() string {
	g := onDisks(3)
	old := g.hosts[0]
	op := g.await(old, "vote", true)
	g.write(old)
	g.write(g.hosts[1])
	if old.core.DiskOp() != op {
		return "the entry is not on two disks"
	}
	g.cutPower(old)
	g.passAll(400 * wire.Millisecond)
	g.write(g.hosts[1])
	g.auditor.copied = op
	g.restart(func() {}, 0, 1)
	g.auditor.copied = op
	g.restart(func() {}, 0, 2)
	if g.auditor.err == nil && g.auditor.begun != 2 {
		return fmt.Sprintf("%d cold starts", g.auditor.begun)
	}
	return g.beginsWith()
}

// All disks have an entry that none of them knows to be chosen. A second cold start names the copy
// of the first one, which is only in the memory of replica 2. That replica restarts while the group
// forms.
func restartSourceWithLess() string {
	g := onDisks(3)
	op, source := g.await(g.hosts[0], "vote", true), g.hosts[2]
	for _, h := range g.hosts {
		g.write(h)
	}
	g.restart(func() {}, 0, 1, 2)
	for _, h := range g.hosts[:2] {
		g.cutPower(h)
		g.start(h)
	}
	g.auditor.outages++
	g.auditor.copied = op
	g.auditor.decided = wire.LastGeneration.Epoch() // it may take several attempts
	g.restartSource(source)
	g.passAll(4 * wire.Second)
	if g.auditor.err == nil && g.auditor.begun < 2 {
		return "there is no second cold start"
	}
	return g.beginsWith()
}

// Three of four followers record a transaction, and the fourth one that conflicts. A cold start
// with the old leader and two followers cannot tell them apart. So the first one must not have been
// decided.
func startColdWithOldLeader() string {
	g := onDisks(5)
	g.offer(g.hosts[1], "other/a")
	g.lose = func(packet) bool { return true }
	for _, r := range []int{2, 3, 4, 0} {
		g.exchange(g.hosts[r], func() { g.offer(g.hosts[r], killedProposal) })
	}
	g.lose = nil
	for _, h := range g.hosts[1:] {
		g.syncJournal(h, len(h.journal.waiting))
	}
	g.restart(func() {}, 0, 1, 2)
	if merged := g.auditor.early.order; g.auditor.begun == 0 || len(merged) == 0 {
		return "the group has not begun again with a proposal"
	} else if g.auditor.early.decided > 0 && merged[0] != killedProposal {
		return fmt.Sprintf("%s was decided early, and the group begins with %q", killedProposal, merged)
	}
	return ""
}
