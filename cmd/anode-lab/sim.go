package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/sim"
	"github.com/anodekv/anode/internal/wire"
)

// garbagePercent makes the collector run less often. A run holds a few megabytes and creates much
// garbage.
const garbagePercent = 400

var simHelp = `Run a cluster and its clients in virtual time, one run per seed. Each run has at least 5 simulated
seconds, 3 faults and 500 operations, or half as many operations between distant zones. Then all
faults are repaired, the replicas must converge, and the history of the clients is checked. The
clients are the real SDK. The same seed gives the same run.

The output lists how often rare situations have occurred. The command fails if one is missing
although the number of seeds should be sufficient: 300 for most, 10,000 for the rarest.

From seed 1000 on, some runs also have disks that are short of space.

In all kinds of runs, the seeds from 9200000 to 9299999 also draw the settings of the nodes from the
ranges that 'anode config check' accepts, often from their ends. They need not reach any situation.

With --swarm, each seed also chooses the size of the cluster and a subset of the faults. With
--loss, one group loses its data while others hold transactions that it has prepared, and the loss
is accepted. With --power, any hosts lose power, at once or seconds apart and several times, usually
in a cluster of five hosts and five shards. These runs are shorter. Each transaction must be there as
a whole or not at all, and no shard may lose more than the loss window.

--changes adds to any of these: nodes join, get new addresses and are replaced, and an operator
changes the plan. In the end the plan must be carried out, and no replica that has left may remain.

--access adds to any of these: frames are encrypted, each client is a user, and an operator grants,
narrows, rotates and revokes. Clients also try what they may not. In most seeds the nodes change
their keys or their encryption mode by rolling restarts.

--moves adds to any of these, and makes runs half as long: an operator adds and removes shards, and
faults are aimed at each step of a move. No slot may ever have two owners. In the end the plan must
be carried out, and no shard may have keys of another.

With --lasting, which excludes the others, the host of a leader gets one fault and keeps it. From 4 s
on, each shard must serve 0.8 of what it serves when that host leads nothing. In other seeds, thousands
of callers of one client wait, write in bulk, or call a dead, slow or full shard. Its small calls to a
healthy shard must succeed in time, and its lock must stay. In yet others, one shard is down, slow or cut
off, and clients go on with transactions that need it. Keys of the other shards must stay usable.

With --shrink, the first failed seed is run again up to ` + strconv.Itoa(shrinkRuns) + ` times with less time, no crowd, fewer clients and fewer faults. The smallest
run that fails is printed with the command that replays it.`

func simCommand() *cobra.Command {
	var seeds, parallel int
	var first int64
	var verbose, shrink bool
	var mode sim.Mode
	var limit time.Duration
	var less cutFlags
	cmd := &cobra.Command{
		Use:     "sim",
		Short:   "Simulate a cluster with faults in virtual time",
		Long:    simHelp,
		Example: "  anode-lab sim --seeds 2000 --seed 1\n  anode-lab sim --seeds 1 --seed 4711 --verbose\n  anode-lab sim --seeds 1 --seed 4711 --shrink",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if seeds < 1 || parallel < 1 || limit < 0 {
				return errors.New("--seeds and --parallel must be at least 1, and --for must not be negative")
			}
			cut, err := less.cut()
			if err != nil {
				return err
			}
			t := newTotals(cmd.OutOrStdout(), func(seed int64) (sim.Report, error) { return mode.Run(seed, cut) }, mode.Situations())
			t.flags, t.verbose = modeFlags(mode), verbose
			if given := less.flags(cut); given != "" {
				t.flags += given
				t.expected = nil // limited runs do not cover all situations
			}
			debug.SetGCPercent(garbagePercent)
			t.run(first, seeds, parallel, deadline(limit))
			err = t.summary()
			if shrink && t.failures > 0 {
				t.shrink(mode)
			}
			return err
		},
	}
	cmd.Flags().IntVar(&seeds, "seeds", 100, "number of seeds")
	cmd.Flags().Int64Var(&first, "seed", 1, "first seed")
	cmd.Flags().IntVar(&parallel, "parallel", runtime.NumCPU(), "number of parallel runs")
	cmd.Flags().DurationVar(&limit, "for", 0, "start no more seeds after this time; 0 is no limit")
	cmd.Flags().BoolVar(&mode.Swarm, "swarm", false, "let each seed choose the size of the cluster and the kinds of faults")
	cmd.Flags().BoolVar(&mode.Loss, "loss", false, "simulate the loss of one shard's data")
	cmd.Flags().BoolVar(&mode.Power, "power", false, "simulate power losses of any hosts")
	cmd.Flags().BoolVar(&mode.Changes, "changes", false, "let nodes join, leave and move, and the members of shards change")
	cmd.Flags().BoolVar(&mode.Access, "access", false, "encrypt frames, and change keys and the permissions of users")
	cmd.Flags().BoolVar(&mode.Moves, "moves", false, "add and remove shards, and move hash slots between them")
	cmd.Flags().BoolVar(&mode.Lasting, "lasting", false, "give one host a lasting fault, and judge the service meanwhile")
	cmd.Flags().BoolVar(&shrink, "shrink", false, "reduce the first failed run")
	less.register(cmd.Flags())
	cmd.MarkFlagsMutuallyExclusive("loss", "power", "swarm")
	for _, name := range cutFlagNames {
		cmd.MarkFlagsMutuallyExclusive("loss", name)
		cmd.MarkFlagsMutuallyExclusive("power", name)
		cmd.MarkFlagsMutuallyExclusive("shrink", name)
	}
	cmd.MarkFlagsMutuallyExclusive("loss", "power", "shrink")
	for _, name := range slices.Concat(cutFlagNames, []string{"swarm", "loss", "power", "changes", "access", "moves", "shrink"}) {
		cmd.MarkFlagsMutuallyExclusive("lasting", name)
	}
	cmd.Flags().BoolVarP(&verbose, "verbose", "v", false, "print a line for every seed")
	return cmd
}

// modeFlags returns the flags that select a mode.
func modeFlags(m sim.Mode) (flags string) {
	switch {
	case m.Lasting:
		flags = " --lasting"
	case m.Swarm:
		flags = " --swarm"
	case m.Loss:
		flags = " --loss"
	case m.Power:
		flags = " --power"
	}
	if m.Changes {
		flags += " --changes"
	}
	if m.Access {
		flags += " --access"
	}
	if m.Moves {
		flags += " --moves"
	}
	return flags
}

// totals adds up the runs.
type totals struct {
	out                                io.Writer
	play                               func(seed int64) (sim.Report, error)
	flags                              string // that repeat the run
	verbose                            bool
	seeds, failures                    int
	withSettings                       int   // seeds that have drawn settings, which may rule a situation out
	failed                             int64 // lowest failed seed
	seconds                            float64
	messages                           uint64
	committed, aborted, unknown, views int
	faults, situations                 map[string]int
	expected                           []sim.Situation
	longestPrepared                    wire.Duration
	// hits and reads are those of [sim.Report.Hits]. In mostlyHit seeds, most reads have hit.
	hits, reads, mostlyHit int
}

// newTotals returns totals that list every situation, even if it does not occur.
func newTotals(out io.Writer, play func(int64) (sim.Report, error), expected []sim.Situation) *totals {
	t := &totals{out: out, play: play, faults: map[string]int{}, situations: map[string]int{}, expected: expected}
	for _, s := range t.expected {
		t.situations[s.Name] = 0
	}
	return t
}

// deadline returns the time after which no run starts; zero is no deadline.
func deadline(limit time.Duration) time.Time {
	if limit == 0 {
		return time.Time{}
	}
	return time.Now().Add(limit)
}

// run plays the seeds that start before the deadline.
func (t *totals) run(first int64, seeds, parallel int, deadline time.Time) {
	var adding sync.Mutex
	var group errgroup.Group
	group.SetLimit(parallel)
	for i := 0; i < seeds && (deadline.IsZero() || time.Now().Before(deadline)); i++ {
		group.Go(func() error {
			report, err := t.play(first + int64(i))
			adding.Lock()
			defer adding.Unlock()
			t.add(&report, err)
			return nil
		})
	}
	_ = group.Wait() // errors are in the totals
}

func (t *totals) add(r *sim.Report, err error) {
	t.seeds++
	if r.Plan.Settings.Drawn() {
		t.withSettings++
	}
	t.seconds += float64(r.Simulated) / 1e9
	t.messages += r.Messages
	t.committed += r.Committed
	t.aborted += r.Aborted
	t.unknown += r.Unknown
	t.views += r.ViewChanges
	for name, n := range r.Faults {
		t.faults[name] += n
	}
	hits, reads := r.Hits()
	t.hits, t.reads = t.hits+hits, t.reads+reads
	if 2*hits > reads {
		t.mostlyHit++
	}
	t.longestPrepared = max(t.longestPrepared, r.LongestPrepared)
	for name, n := range r.Situations {
		t.situations[name] += n
	}
	if err != nil {
		if t.failures++; t.failures == 1 || r.Seed < t.failed {
			t.failed = r.Seed
		}
		fmt.Fprintf(t.out, "FAIL %v\n  repeat it with: go run ./cmd/anode-lab sim --seeds 1 --seed %d%s\n", err, r.Seed, t.flags)
	} else if t.verbose {
		fmt.Fprintf(t.out, "ok   %+v\n", *r)
	}
}

// summary prints the situations and the totals.
func (t *totals) summary() error {
	fmt.Fprintf(t.out, "longest recovery of a transaction after a client crash: %d ms\n", t.longestPrepared/wire.Millisecond)
	for _, name := range slices.Sorted(maps.Keys(t.situations)) {
		fmt.Fprintf(t.out, "  %8d  %s\n", t.situations[name], name)
	}
	fmt.Fprintf(t.out, "kernels have answered %d of %d plain reads of one key (%d %%), and most of them in %d seeds\n",
		t.hits, t.reads, 100*t.hits/max(1, t.reads), t.mostlyHit)
	var faults []string
	total := 0
	for _, name := range slices.Sorted(maps.Keys(t.faults)) {
		faults = append(faults, fmt.Sprintf("%s %d", name, t.faults[name]))
		total += t.faults[name]
	}
	fmt.Fprintf(t.out, "%d seeds, %d failed: %.0f simulated seconds, %d messages, %d faults (%s), %d operations (%d committed, %d aborted, %d unknown), %d view changes\n",
		t.seeds, t.failures, t.seconds, t.messages, total, strings.Join(faults, ", "),
		t.committed+t.aborted+t.unknown, t.committed, t.aborted, t.unknown, t.views)
	if t.failures > 0 {
		return fmt.Errorf("%d of %d seeds failed", t.failures, t.seeds)
	}
	if missing := t.missing(); len(missing) > 0 {
		return fmt.Errorf("%d seeds did not cover: %s", t.seeds, strings.Join(missing, ", "))
	}
	return nil
}

// missing returns the situations that should have occurred in so many seeds, and did not.
func (t *totals) missing() (names []string) {
	for _, s := range t.expected {
		if t.seeds-t.withSettings >= s.Seeds && t.situations[s.Name] == 0 {
			names = append(names, s.Name)
		}
	}
	return names
}
