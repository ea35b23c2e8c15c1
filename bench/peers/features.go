package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
)

// featureCallers is the number of callers of most features.
const featureCallers = 32

// feature is one row of "peers features". Its operations leave the size of the data as it is, so
// that they can be repeated, and rows do not depend on each other.
type feature struct {
	via, name    string // the interface, and what is called through it
	data         dataset
	callers      int
	ours, theirs side
	against      string // says what theirs does
}

// side prepares a caller, and returns its operation. What it opens is closed when the context ends.
type side func(context.Context, *testbed, *caller) (operation, error)

type operation func() error

func allFeatures() []feature { return slices.Concat(redisFeatures(), clientFeatures(), cliFeatures()) }

// String is the text that a pattern chooses by.
func (f feature) String() string {
	return fmt.Sprintf("%s %s on %s by %d", f.via, f.name, f.data.name, f.callers)
}

// featureComparison times features on anode and on Redis.
type featureComparison struct {
	anode  launch.Cluster
	rounds int
	length time.Duration
}

func featuresCommand() *cobra.Command {
	var c featureComparison
	cmd := &cobra.Command{
		Use:   "features [PATTERN]",
		Short: "Time every feature of anode beside Redis, and print the worst ratios first",
		Long: `Time the Redis commands, the calls of the Go client and the command line, on small and large
data. anode has three nodes with the default settings. Redis is a primary with two replicas and
appendfsync always, and waits for no replica.

Standard output gets a table in Markdown. Standard error shows each row when it is done, as in
"redis HGETALL $key on hash-large by 32". PATTERN is a regular expression for that text. A ratio is
anode's throughput divided by Redis's. Short rounds find the slow rows: measure these again with
longer rounds before you trust a difference. A row that gets an error or an empty reply is left out,
and the command fails at its end. It needs redis-server and redis-cli, and root for the offloads.

Rows begin with their interface. "redis" has a connection for each caller. "go" has one client for
all callers, against a connection to Redis for each. "cli" starts a process for each command.

Strings have 100 bytes (small) or 10 kB (large). Collections have 10 elements (small), 1,000 (large)
or 20,000 (huge). Each operation chooses a random key, and leaves the data as large as it was. So a
command that removes something shares its row with one that puts it back.

  A ; B    A & B          B is sent after the reply to A, or together with A
  10*A,B                  ten times "A B"
  $key     $any           a key that no other caller has, except among huge collections; any key
  $tmp     $new           one key of the caller outside the data; a new key each time
  $prefix  $pattern       selects 100 keys
  $index   $member $item  a random element
  <                       what follows is standard input`,
		Example: `  peers features > features.md
  peers features --for 300ms --rounds 5 '^redis Z.* on zset-large'`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			launch.TempOnDisk()
			return c.run(cmd.Context(), allFeatures(), cmp.Or(args...), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.IntVar(&c.rounds, "rounds", 3, "pairs of runs for each row, after one pair that warms up")
	f.DurationVar(&c.length, "for", 60*time.Millisecond, "length of a run")
	f.StringVar(&c.anode.Parent, "dir", "", "existing directory on a disk for the files of both systems; by default the temporary directory")
	protocolFlags(cmd, &c.anode)
	return cmd
}

// run loads the data of all features, so that a row has the same figures with any pattern. It goes
// on after a row has failed, because an old binary may lack a feature.
func (c *featureComparison) run(ctx context.Context, all []feature, pattern string, w, progress io.Writer) error {
	if c.rounds < 1 || c.length <= 0 {
		return errors.New("--rounds and --for must be positive")
	}
	chooses, err := regexp.Compile(pattern)
	if err != nil {
		return err
	}
	chosen := slices.DeleteFunc(slices.Clone(all), func(f feature) bool { return !chooses.MatchString(f.String()) })
	if len(chosen) == 0 {
		return fmt.Errorf("no row matches %q: a row looks like %q", pattern, all[0])
	}
	bed := newTestbed(c.anode)
	defer bed.stop()
	if err := bed.start(ctx, all); err != nil {
		return err
	}
	var timings []timing
	var failures []error
	for i, f := range chosen {
		t, err := c.measure(ctx, bed, f)
		if err != nil {
			failures = append(failures, fmt.Errorf("%v: %w", f, err))
			fmt.Fprintf(progress, "%3d of %d  fail  %v\n", i+1, len(chosen), f)
		} else {
			timings = append(timings, t)
			fmt.Fprintf(progress, "%3d of %d %5.2f  %v\n", i+1, len(chosen), t.ratio.Median, f)
		}
		if err := cmp.Or(ctx.Err(), bed.anode.Check(), bed.redis.Check()); err != nil {
			failures = append(failures, err)
			break
		}
	}
	printTimings(w, timings)
	return errors.Join(failures...)
}

// timing is the result of a feature. The rates are medians, in operations a second.
type timing struct {
	feature
	ourRate, theirRate float64
	ratio              rounds.Spread
}

func (c *featureComparison) measure(ctx context.Context, bed *testbed, f feature) (t timing, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Duration(2*(c.rounds+1))*(c.length+opTimeout))
	defer cancel()
	if err := bed.clearScratch(ctx); err != nil {
		return t, err
	}
	const ours, theirs = "anode", "Redis"
	ops := map[string][]operation{}
	for name, prepare := range map[string]side{ours: f.ours, theirs: f.theirs} {
		for id := range f.callers {
			op, err := prepare(ctx, bed, newCaller(f.data, id, f.callers))
			if err != nil {
				return t, fmt.Errorf("%s: %w", name, err)
			}
			ops[name] = append(ops[name], op)
		}
	}
	runs, err := rounds.Run(rounds.Plan{Rounds: c.rounds + 1}, func(name string) (*runner.Report, error) {
		rate, err := repeat(ops[name], c.length)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return &runner.Report{OpsPerSecond: rate}, nil
	}, []string{ours, theirs})
	if err != nil {
		return t, err
	}
	a, b := runs[ours][1:], runs[theirs][1:] // the first round warms up
	return timing{f, rounds.Ops.Of(a).Median, rounds.Ops.Of(b).Median, rounds.Ops.Ratios(a, b)}, nil
}

// repeat runs each operation in a loop, at least once, and returns the operations a second. Unlike
// [runner.Run] it divides by the time until the last one ends, because one can outlast a whole run.
func repeat(ops []operation, length time.Duration) (float64, error) {
	var loops sync.WaitGroup
	var done atomic.Int64
	errs, began := make([]error, len(ops)), time.Now()
	for i, op := range ops {
		loops.Go(func() {
			for again := true; again; again = errs[i] == nil && time.Since(began) < length {
				errs[i] = op()
				done.Add(1)
			}
		})
	}
	loops.Wait()
	return float64(done.Load()) / time.Since(began).Seconds(), cmp.Or(errs...)
}

// printTimings prints a summary of each interface, and then all rows with the worst ratio first.
func printTimings(w io.Writer, timings []timing) {
	slices.SortStableFunc(timings, func(a, b timing) int { return cmp.Compare(a.ratio.Median, b.ratio.Median) })
	fmt.Fprint(w, "| interface | rows | worst | median | geometric mean |\n|---|--:|--:|--:|--:|\n")
	for _, via := range []string{"redis", "go", "cli"} {
		var ratios []float64
		var logs float64
		for _, t := range timings {
			if t.via == via {
				ratios, logs = append(ratios, t.ratio.Median), logs+math.Log(t.ratio.Median)
			}
		}
		if n := len(ratios); n > 0 {
			all := rounds.SpreadOf(ratios)
			fmt.Fprintf(w, "| %s | %d | %.3f | %.2f | %.2f |\n", via, n, all.Min, all.Median, math.Exp(logs/float64(n)))
		}
	}
	fmt.Fprint(w, "\n| anode / Redis | interface | operation | data | callers | anode, per second | Redis | Redis does |\n|---|---|---|---|--:|--:|--:|---|\n")
	for _, t := range timings {
		fmt.Fprintf(w, "| %.3f (%.3f to %.3f) | %s | `%s` | %s | %d | %.1f | %.1f | %s |\n", t.ratio.Median, t.ratio.Min, t.ratio.Max,
			t.via, t.name, t.data.name, t.callers, t.ourRate, t.theirRate, t.against)
	}
}
