package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// Report is the result of a run.
type Report struct {
	Seed      int64
	Plan      Plan
	Simulated wire.Duration
	// Messages counts sent datagrams; Lost of them were dropped, and Duplicated were delivered
	// twice.
	Messages, Lost, Duplicated uint64
	// Faults counts the injected faults by kind.
	Faults map[string]int
	// Committed, Aborted and Unknown count transactions and single operations by outcome.
	Committed, Aborted, Unknown int
	ViewChanges                 int
	// Situations counts rare situations.
	Situations map[string]int
	// LongestPrepared is the longest time that a transaction stayed prepared until participants
	// settled it.
	LongestPrepared wire.Duration
	// Trace is a hash of all deliveries. It is equal for equal seeds.
	Trace uint64
}

// Operations returns the number of finished operations.
func (r *Report) Operations() int { return r.Committed + r.Aborted + r.Unknown }

func (r *Report) count(o check.Outcome) {
	switch o {
	case check.Committed:
		r.Committed++
	case check.Aborted:
		r.Aborted++
	default:
		r.Unknown++
	}
}

// simulation is the state of a run.
type simulation struct {
	w        *world
	c        *cluster
	programs []*program
	// clients has the first caller of each program of the workload. workers has all that run it at
	// their own pace, and crowd those that do so in bursts.
	clients, workers, crowd []*caller
	old                     *oldClient // or nil
	rushes                  *rushes    // or nil
	stranger                *stranger
	watcher                 *watcher // nil in scenarios
	nemesis                 *nemesis
	ledger                  *ledger // nil unless hosts lose power
	history                 check.History
	// attempts has more about the transactions of the history, by their index. Expiries have none.
	attempts map[int]*attempt
	// uncommitted has the attempts that have not committed, or may not have.
	uncommitted []check.Txn
	// unobserved is [programs.Worker].Unobserved.
	unobserved bool
	mix        []workload
	owner      tenure // the latest one of the lock
	memory     memory
	sums       sumChecks
	report     Report
	cut        Cut
	stopping   bool // clients start no new transactions
	// mortality is the share of commits that end with a crash of the client.
	mortality float64
	healed    bool
	steady    bool // most of the load is that of steady writers, see lasting.go
	// lull is added to the longest pause of a client between two transactions.
	lull wire.Duration
	// torn says that a shard continued from an old copy, and so lost a part of some transactions.
	torn bool
	// undecidable says that the history has too many writes of unknown outcome for check.Registers,
	// whose search doubles with each. The other checkers need no search.
	undecidable bool
}

// Run runs one seed. After an error, the report covers the run until then.
func Run(seed int64) (Report, error) { return RunCut(seed, false, Cut{}) }

// guarded turns a panic into an error of its seed.
func guarded(seed int64, play func() (Report, error)) (r Report, err error) {
	defer func() {
		if p := recover(); p != nil {
			r, err = Report{Seed: seed}, fmt.Errorf("seed %d: panic: %v\n%s", seed, p, debug.Stack())
		}
	}()
	return play()
}

func (s *simulation) run() (Report, error) {
	return s.finish(s.play())
}

// finish judges the watcher and completes the report.
func (s *simulation) finish(err error) (Report, error) {
	if err == nil {
		err = s.c.moves.judge()
	}
	if err == nil && s.watcher != nil {
		err = s.watcher.judge()
	}
	if err == nil && s.c.access != nil {
		err = s.c.access.admin.judge()
	}
	for _, p := range s.programs {
		p.stop()
	}
	err = cmp.Or(err, s.w.failed)
	s.report.Simulated = wire.Duration(s.w.now)
	s.report.Messages, s.report.Lost, s.report.Duplicated = s.c.net.sent, s.c.net.lost, s.c.net.dup
	s.report.Faults = s.nemesis.count
	s.c.countSettled()
	s.c.countKernels()
	s.report.Situations, s.report.LongestPrepared = s.c.situations, s.c.longestPrepared
	for _, v := range s.c.views {
		s.report.ViewChanges += int(v - v.Epoch().First())
	}
	s.report.Trace = s.w.trace.Sum64()
	if err != nil && s.c.changes != nil {
		err = fmt.Errorf("%w%s", err, s.c.changes.describe())
	}
	if err != nil && s.plan().Settings.Drawn() {
		err = fmt.Errorf("with %v: %w", s.plan().Settings, err)
	}
	if err != nil {
		return s.report, fmt.Errorf("seed %d: %w", s.report.Seed, err)
	}
	return s.report, nil
}

// newPlanned draws the plan of a seed, lets change adapt it, and builds the cluster.
func newPlanned(seed int64, swarm bool, cut Cut, change func(*Plan)) *simulation {
	w := newWorld(seed)
	plan := drawPlan(w.rand)
	plan.drawFive(seed)
	plan.drawLeases(seed)
	plan.drawKernel(seed)
	plan.drawJournal(seed)
	plan.drawEarly(seed)
	plan.drawLarge(seed)
	plan.drawOlderLevel(seed)
	plan.drawCrowd(seed)
	plan.drawLoops(seed)
	if swarm {
		plan.drawSizes(seed)
	}
	change(&plan)
	s := &simulation{w: w, c: newCluster(w, plan), cut: cut, mortality: deathShare, report: Report{Seed: seed, Plan: plan}}
	s.c.giveKernels(seed)
	if plan.Narrow {
		s.narrow(seed)
	}
	s.memory.seen = map[txn.Timestamp][]check.Value{}
	s.attempts = map[int]*attempt{}
	s.drawMix()
	s.drawVersions(seed)
	s.unobserved = seed >= firstVersionsSeed && seed%unobservedOneIn == 0
	s.drawRushes(seed)
	s.sums.tickets = map[int64]bool{}
	s.stranger = newStranger(s, seed)
	for i := range plan.Clients {
		s.clients = append(s.clients, s.newProgram(i))
	}
	s.nemesis = &nemesis{c: s.c, hosts: len(s.c.hosts) + plan.Clients, count: map[string]int{}, mix: faults, cut: cut}
	if plan.Journal {
		s.nemesis.mix = slices.Concat(faults, journalFaults)
	}
	if plan.Early {
		s.nemesis.mix = slices.Concat(s.nemesis.mix, earlyFaults)
	}
	if swarm {
		s.nemesis.draw(rand.New(rand.NewSource(seed ^ swarmSource)))
	}
	return s
}

// startLoad starts the watcher, the clients and the faults.
func (s *simulation) startLoad() {
	s.startAccess()
	s.startWatcher()
	s.startCallers(20 * wire.Millisecond)
	if !s.steady {
		s.startHistorian()
		s.startOldClient()
		s.startRushes()
	}
	if first := s.clients[0]; s.w.chance(filledRuns) {
		first.do(first.fillSet, first.rest)
	}
	s.startCrowd()
	s.startReaders()
	s.nemesis.start()
	s.nemesis.startShortages()
	if s.plan().Changes {
		s.nemesis.startChanges()
	}
	if s.plan().Moves {
		s.nemesis.startMoves()
	}
}

// repair ends the faults and the load, and reports whether the cluster converges.
func (s *simulation) repair() bool {
	s.nemesis.heal()
	s.c.calmKernels()
	s.healed, s.stopping = true, true
	s.endShortage()
	s.c.expectNonePrepared()
	return s.w.run(s.w.now.Add(s.healing()), s.quiet)
}

// failed returns the error for something that has not happened, unless a failure has ended the run.
func (s *simulation) failed(what string) error { return cmp.Or(s.w.failed, errors.New(what)) }

func (s *simulation) play() error {
	s.startLoad()
	// Overlapping faults can keep a cluster without a quorum nearly all the time. A run that still
	// lacks operations after three times its planned length gets one fault at a time.
	s.w.after(3*s.plan().Faults, func() { s.nemesis.gap = longestFault })
	met := s.w.run(wire.Time(s.plan().allow(30*s.plan().Faults)), func() bool {
		enough := s.report.Operations() >= s.plan().operations() && s.nemesis.total() >= minFaults
		return s.w.now >= wire.Time(s.plan().Faults) && (enough || s.cut.some())
	})
	if !met && s.w.failed == nil {
		return fmt.Errorf("too few events: %d operations and %d faults in %d s", s.report.Operations(), s.nemesis.total(), s.w.now/wire.Time(wire.Second))
	}
	if !s.repair() && s.w.failed == nil {
		return fmt.Errorf("the cluster has not converged %d s after all faults were repaired: %s", s.healing()/wire.Second, s.unrest())
	}
	if s.w.failed != nil {
		return s.w.failed
	}
	return inOrder(s.goOn, s.judgeProgress, s.c.contradictions, s.judge)
}

// inOrder runs checks until one fails.
func inOrder(checks ...func() error) error {
	for _, next := range checks {
		if err := next(); err != nil {
			return err
		}
	}
	return nil
}

func (s *simulation) plan() Plan { return s.c.plan }

// wait lets time pass.
func (s *simulation) wait(d wire.Duration) {
	over := false
	s.w.after(d, func() { over = true })
	s.w.run(s.w.now.Add(d), func() bool { return over })
}

// quiet reports whether the cluster has converged.
func (s *simulation) quiet() bool { return s.unrest() == "" }

// unrest says why the cluster has not converged, or returns "".
func (s *simulation) unrest() string {
	for _, p := range s.programs {
		if what := p.unrest(); what != "" && p.id != s.c.plan.Clients+watcherHost {
			return what
		}
	}
	if s.old != nil && s.old.working() {
		return "the old client has not finished"
	}
	if a := s.c.access; a != nil && s.healed && a.admin.unrest() != "" {
		return a.admin.unrest()
	}
	if what, rest := s.c.atRest(); !rest {
		return what
	}
	for _, shard := range s.c.liveShards() {
		hash := shard[0].engine.Hash()
		for _, seat := range shard {
			if n := len(seat.engine.Participant().Prepared()); n > 0 {
				return fmt.Sprintf("%v has %d prepared transactions", seat, n)
			}
			if seat.engine.Hash() != hash {
				return fmt.Sprintf("%v: the state differs from the group's", seat)
			}
		}
	}
	return ""
}

// readFinal reads all keys of a cluster at rest.
func (s *simulation) readFinal() (final map[string]check.Value, err error) {
	c := s.clients[0]
	keys := slices.Concat(c.Keys.Recorded(1)...)
	var values []check.Value
	committed := false
	c.await(s.healing(), func(ctx context.Context) {
		committed = c.View(ctx, func(ctx context.Context, t programs.Tx) error {
			recorded, err := t.Read(ctx, keys...)
			others, otherErr := t.Peek(ctx, sums...)
			values = append(recorded, others...)
			return cmp.Or(err, otherErr)
		})
	})
	if !committed {
		return nil, s.failed("no reply to the last read")
	}
	final = map[string]check.Value{}
	for i, key := range append(keys, sums...) {
		final[key] = values[i]
	}
	return final, nil
}

// judge reads all keys and checks the history.
func (s *simulation) judge() error {
	if err := inOrder(s.judgeExpiry, s.judgeShops); err != nil {
		return err
	}
	final, err := s.readFinal()
	if err != nil {
		return err
	}
	k := s.plan().keys()
	counters := k.Many(programs.Counter, k.Counters)
	bank := check.Accounts{Keys: s.plan().accounts(), Total: int64(k.Accounts) * programs.Opening, Balance: programs.Balance}
	lists := map[string]check.Value{}
	for _, key := range k.Below(programs.List, 0, k.Lists) { // including unused ones
		lists[key] = final[key]
	}
	verdicts := map[string]check.Verdict{
		"transactions": check.Transactions(s.history),
		"lists":        check.ExactlyOnce(s.history, lists),
		"bank":         check.Bank(s.history, bank),
		"attempts":     s.judgeAttempts(),
	}
	if !s.undecidable {
		verdicts["registers"] = check.Registers(s.history)
	}
	for _, key := range counters {
		verdicts[key] = check.Counter(s.history, key, final[key])
	}
	var bad []string
	short := s.cut.some() || s.ledger != nil
	if wrong := s.sums.judge(final, s.memory.void); wrong != "" {
		bad = append(bad, wrong)
	}
	for _, name := range slices.Sorted(maps.Keys(verdicts)) {
		v := verdicts[name]
		// An empty verdict only guards against a run that tests nothing. One run may miss a counter
		// or the lists, because its mix favours another workload. A series of runs must not: each
		// workload is a situation.
		idle := verdicts["transactions"].Checked > 0 && (name == "lists" || slices.Contains(counters, name))
		if none := (short || idle) && v.Checked == 0 && len(v.Anomalies) == 0; !v.OK && !none { // short runs have few operations
			bad = append(bad, name+": "+v.String())
		}
	}
	if len(bad) > 0 {
		return fmt.Errorf("the history is wrong: %s", strings.Join(bad, "\n"))
	}
	return nil
}
