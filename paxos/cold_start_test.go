package paxos

import (
	"fmt"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// loseAllPower cuts the power of all hosts. The group must go on from what the disks had, without
// an operator, and sometimes without f of the hosts. Often the hosts fail again, at any moment.
func (e *explorer) loseAllPower() error {
	if saved, _ := e.savedCopies(); saved <= e.n/2 {
		return nil // an operator has to decide
	}
	e.restartAll((*group).cutPower)
	for range e.rng.Intn(3) {
		e.passBusy(Duration(e.rng.Int63n(int64(2 * wire.Second))))
		e.restartAll([]func(*group, *host){(*group).cutPower, (*group).kill}[e.rng.Intn(2)])
	}
	return e.converge()
}

// savedCopies returns how many disks have a copy, and the last op that f+1 disks know to be chosen.
func (e *explorer) savedCopies() (n int, chosen Op) {
	var all []Op
	for _, h := range e.hosts {
		if log := &h.journal.disk; log.begun && log.last() > log.view.Epoch().Base() {
			n++
			all = append(all, log.chosen)
		}
	}
	slices.Sort(all)
	if n > e.n/2 {
		chosen = all[n-1-e.n/2]
	}
	return n, chosen
}

// restartAll ends all hosts, and starts them again. Some of them may be late, and some may not
// reach each other for a while.
func (e *explorer) restartAll(end func(*group, *host)) {
	_, e.auditor.copied = e.savedCopies()
	for _, h := range e.hosts {
		if h.core != nil {
			end(e.group, h)
		}
	}
	e.auditor.outages++
	e.auditor.decided, _ = max(e.auditor.decided, e.auditor.epoch).Next()
	late := 0
	if e.rng.Intn(2) == 0 {
		late = e.rng.Intn(e.n/2 + 1)
	}
	for _, id := range e.rng.Perm(e.n)[late:] {
		e.start(e.hosts[id])
	}
	for range e.rng.Intn(2) * e.rng.Intn(e.n) {
		x, y := e.rng.Intn(e.n), e.rng.Intn(e.n)
		e.cuts[x][y], e.cuts[y][x] = true, true
	}
	e.passBusy(Duration(e.rng.Int63n(int64(20 * e.timing.Election))))
	e.cuts = [wire.MaxReplicas][wire.MaxReplicas]bool{}
	for _, h := range e.hosts {
		if h.core == nil {
			e.start(h)
		}
	}
}

// passBusy lets time pass while clients write.
func (e *explorer) passBusy(d Duration) {
	for end := e.now.Add(d); e.now < end; e.advance() {
		e.clients()
	}
}

// After a power loss, two replicas do not reach each other, and both reach the third one. So each
// of them decides to go on without the other. Only one of the decisions may succeed.
func TestSlowTwoColdStartsAtOnce(t *testing.T) {
	for seed := range int64(60) {
		if wrong := startColdTwice(seed); wrong != "" {
			t.Fatalf("seed %d: %s", seed, wrong)
		}
	}
}

func startColdTwice(seed int64) string {
	e := newExplorer(seed)
	e.durability, e.laborTil = journaled, 0
	e.startAll()
	e.passBusy(2 * wire.Second)
	if saved, _ := e.savedCopies(); saved < e.n {
		return ""
	}
	apart := func() {
		for x := range e.n / 2 {
			for y := range e.n / 2 {
				e.cuts[x][e.n/2+y], e.cuts[e.n/2+y][x] = true, true
			}
		}
	}
	_, e.auditor.copied = e.savedCopies()
	for _, h := range e.hosts {
		e.cutPower(h)
	}
	e.auditor.decided, _ = e.auditor.epoch.Next()
	apart()
	for _, h := range e.hosts {
		e.start(h)
	}
	e.passBusy(30 * e.timing.Election)
	if err := e.converge(); err != nil {
		return err.Error()
	}
	if e.auditor.epoch == 0 {
		return "the group has not begun again"
	}
	return ""
}

// Most followers in a group of five record a transaction, and the host of the leader is lost before
// a follower has the entry. Later all hosts lose power, and one more does not come back. The cold
// start merges the transaction, and not another one that conflicts with it. It also does so if the
// source restarts when another replica knows already that the group has formed.
func TestColdStartsMergeProposals(t *testing.T) {
	for _, sourceRestarts := range []bool{false, true} {
		if wrong := startColdWithProposals(sourceRestarts); wrong != "" {
			t.Errorf("source restarts %v: %s", sourceRestarts, wrong)
		}
	}
}

func startColdWithProposals(sourceRestarts bool) string {
	g, err := journaledWithEntry(5)
	if err != nil {
		return err.Error()
	}
	g.offer(g.hosts[1], "other/a")
	for _, r := range []int{2, 3, 4, 0} { // the leader's frames are lost
		g.offer(g.hosts[r], killedProposal)
	}
	g.syncJournals()
	for _, h := range g.hosts {
		g.cutPower(h)
	}
	g.auditor.decided, _ = g.auditor.epoch.Next()
	for _, h := range g.hosts[1:4] {
		g.start(h)
	}
	if sourceRestarts {
		g.restartSource(g.hosts[3])
	}
	return g.beginsWith(killedProposal)
}

// A follower records a proposal, and misses the entry in which it may have failed. If the others
// lose their disks, the group goes on without the proposal. It also does so if the follower
// restarts while the group forms, and gets only one answer at first.
func TestASingleCopyMergesNothing(t *testing.T) {
	for _, sourceRestarts := range []bool{false, true} {
		if wrong := acceptLossWithProposal(sourceRestarts); wrong != "" {
			t.Errorf("source restarts %v: %s", sourceRestarts, wrong)
		}
	}
}

func acceptLossWithProposal(sourceRestarts bool) string {
	g, err := journaledWithEntry(3)
	if err != nil {
		return err.Error()
	}
	if !g.offer(g.hosts[2], killedProposal) {
		return "it is not recorded"
	}
	g.syncJournals()
	for _, h := range g.hosts[:2] {
		g.wipe(h)
		g.start(h)
	}
	g.passAll(3 * wire.Second)
	if err := g.acceptLoss(g.hosts[2]); err != nil {
		return err.Error()
	}
	if sourceRestarts {
		g.restartSource(g.hosts[2])
	}
	return g.beginsWith()
}

// journaledWithEntry returns a group with journals that has chosen one entry.
func journaledWithEntry(replicas int) (*group, error) {
	g := newGroup(replicas, 1, DefaultTiming(), DefaultLimits())
	g.durability = journaled
	g.startFormed()
	g.passAll(30 * wire.Millisecond)
	g.syncJournals()
	err := g.propose(g.hosts[0], "first")
	g.passAll(15 * wire.Millisecond)
	return g, err
}

// beginsWith lets a group begin again. It returns what is wrong, unless it merges these proposals.
func (g *group) beginsWith(want ...string) string {
	g.passAll(3 * wire.Second)
	switch merged := g.auditor.early.order; {
	case g.auditor.err != nil:
		return g.auditor.err.Error()
	case g.auditor.begun == 0:
		return "the group has not begun again"
	case !slices.Equal(merged, want):
		return fmt.Sprintf("it begins with %q", merged)
	}
	return ""
}

func (g *group) syncJournals() {
	for _, h := range g.hosts {
		g.syncJournal(h, len(h.journal.waiting))
	}
}

// restartSource lets a group form from the copy of a host, which learns that last. The host
// restarts, and for a while it gets answers from replica 1 alone.
func (g *group) restartSource(h *host) {
	g.lose = func(p packet) bool {
		return p.to == h.id && p.frame.Kind == wire.KindFormReply && h.disk.Formation.Stage == Formed
	}
	g.passAll(3 * wire.Second)
	g.kill(h)
	g.start(h)
	g.lose = func(p packet) bool { return p.to == h.id && p.from != 1 }
	g.passAll(100 * wire.Millisecond)
	g.lose = nil
}
