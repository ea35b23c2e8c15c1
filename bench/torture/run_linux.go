package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
)

// Config configures [Run].
type Config struct {
	Plan Plan
	For  time.Duration
	// Name is the name of the lab, Program the path of the anode binary, and Self the path of
	// anode-lab.
	Name, Program, Self string
	// Folder receives the logs and histories of a failed run.
	Folder string
	// Env is added to the nodes' environment.
	Env []string
	// Delay, if set, is the one-way delay between hosts, however transactions commit.
	Delay time.Duration
	// Near names members of the lab that share a site. Delay does not apply between them.
	Near []string
	// Log receives the progress.
	Log io.Writer
}

// farApart is the one-way delay between hosts if transactions may be decided on the fast path.
// Between near hosts that would not pay, and clients would rarely ask for it.
const farApart = 2 * time.Millisecond

// run is the state of a run.
type run struct {
	*Config
	lab   *netns.Lab
	delay *netns.Delay // or nil
	// cluster has the credential of the load, and admin that of the user "default".
	cluster, admin history.Cluster
	nemesis        *nemesis
	// names is nil without changes, and the other two without changes and moves.
	names    *netns.Names
	operator *operator
	witness  *witness

	dir    string // in Folder
	disks  string
	began  time.Time
	rounds []Round
	lasts  []history.LastRound
	final  map[string]check.Value
	terms  []term
	report *Report

	judging sync.WaitGroup
	mu      sync.Mutex // guards the report
}

// Run executes a plan on a new cluster. It returns an error if it could not be executed. The report
// says whether all checks passed.
func Run(ctx context.Context, cfg Config) (_ *Report, err error) {
	r := &run{Config: &cfg, began: time.Now(), final: map[string]check.Value{}, report: &Report{Plan: cfg.Plan}}
	if err := os.MkdirAll(cfg.Folder, 0o700); err != nil {
		return nil, err
	}
	if r.dir, err = os.MkdirTemp(cfg.Folder, fmt.Sprintf("seed-%d-", cfg.Plan.Seed)); err != nil {
		return nil, err
	}
	if err := r.up(ctx); err != nil {
		return nil, errors.Join(err, r.down(ctx), os.RemoveAll(r.dir))
	}
	err = r.play(ctx)
	r.judging.Wait()
	return r.conclude(ctx, err)
}

// up starts the cluster.
func (r *run) up(ctx context.Context) (err error) {
	if r.disks, err = makeDisks(r.Name, r.Plan.hosts(), r.Plan.diskSize()); err != nil {
		return err
	}
	clocks := newClocks(filepath.Join(r.dir, "clocks"))
	if err := os.Mkdir(clocks.dir, 0o700); err != nil {
		return err
	}
	if r.lab, err = netns.Up(ctx, r.labConfig(clocks.dir)); err != nil {
		return err
	}
	if r.Plan.Changes {
		if r.names, err = r.lab.ServeNames(r.Plan.Seed%2 == 0); err != nil {
			return err
		}
	}
	if r.cluster, err = clusterOf(r.lab); err != nil {
		return err
	}
	if r.admin = r.cluster; r.Plan.Access {
		if err := r.prepareAccess(ctx); err != nil {
			return err
		}
	}
	if r.Plan.Ballast > 0 { // before the delay, which takes each packet through this process
		if err := r.loadBallast(ctx); err != nil {
			return err
		}
	}
	if r.Plan.Commit == admin.CommitTapir || r.Delay > 0 {
		if r.delay, err = netns.DelayPairs(r.lab, cmp.Or(r.Delay, farApart), inOneSite(r.Near)); err != nil {
			return err
		}
	}
	if r.nemesis, err = newNemesis(r.lab, &r.Plan, clocks, r.say); err != nil {
		return err
	}
	r.report.Limits = r.nemesis.limits
	if r.Plan.operated() {
		return r.prepareChanges(ctx)
	}
	return nil
}

// down removes everything that up has made, even if up has failed.
func (r *run) down(ctx context.Context) (err error) {
	if r.witness != nil {
		r.witness.stop()
	}
	if r.nemesis != nil {
		for node := range r.lab.Nodes() {
			r.nemesis.backups.stop(node)
		}
		err = r.nemesis.faults.Close()
	}
	if r.names != nil {
		err = errors.Join(err, r.names.Close())
	}
	if r.delay != nil {
		err = errors.Join(err, r.delay.Close())
	}
	if r.lab != nil {
		err = errors.Join(err, netns.Down(context.WithoutCancel(ctx), r.Name))
	}
	if r.disks != "" {
		err = errors.Join(err, dropDisks(r.disks))
	}
	return err
}

// inOneSite returns the delays between members that are near each other.
func inOneSite(members []string) map[[2]string]time.Duration {
	const near = 100 * time.Microsecond
	pairs := map[[2]string]time.Duration{}
	for i, a := range members {
		for _, b := range members[:i] {
			pairs[[2]string{a, b}] = near
		}
	}
	return pairs
}

func (r *run) labConfig(clocks string) netns.Config {
	c := netns.Config{Name: r.Name, Nodes: r.Plan.nodes(), Replicas: r.Plan.Replicas, Shards: r.Plan.Shards, Program: r.Program, Owned: true,
		Network: r.Plan.Network, Spares: r.Plan.hosts() - r.Plan.nodes(),
		BatchCommands: r.Plan.Batch, DataDir: r.disks, Env: append([]string{clocksVariable + "=" + clocks}, r.Env...),
		Durability: r.Plan.Durability, Offload: offload.On, Settings: map[string]string{"lease": r.Plan.Lease.String(), "commit": r.Plan.Commit}}
	if r.Plan.Way == KernelOff {
		c.Offload = offload.Off
	}
	if r.Plan.Access {
		c.Encryption = wire.EncryptionRequired
	}
	if r.Plan.Ballast > 0 { // leaves room for the data, and bounds the garbage of all nodes together
		c.Settings["memory-limit"] = fmt.Sprint(1024+3*r.Plan.Ballast, "MiB")
	}
	if r.Plan.Moves {
		c.Settings["session-timeout"] = sessionTimeout.String()
	}
	return c
}

// say logs a line with the time since the start of the run.
func (r *run) say(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(r.Log, "%7.2f  %s\n", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

// fail adds failures to the report.
func (r *run) fail(why ...string) {
	for _, w := range why {
		r.say("FAILED: %s", w)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.report.fail(why...)
}

// failOn adds an error to the failures, and reports whether there is one.
func (r *run) failOn(err error) bool {
	if err != nil {
		r.fail(err.Error())
	}
	return err != nil
}

func (r *run) failed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.report.Failures) > 0
}

// play plays one or more rounds, until the time is over or a round fails.
func (r *run) play(ctx context.Context) error {
	r.say("%d replicas of %d shards on %d nodes, durability %v, commit by %s, offload %s, leases of %v, network %v", r.Plan.Replicas, r.Plan.Shards, r.Plan.nodes(),
		r.Plan.Durability, r.Plan.Commit, r.Plan.Way, r.Plan.Lease, r.Plan.Network)
	watch, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { r.nemesis.watch(watch) })
	defer watching.Wait()
	defer stop()
	play, again := r.round, r.again
	if r.Plan.Power {
		o := &outages{run: r, kept: map[string]string{}}
		play, again = o.round, o.again
	}
	for number := 1; !r.failed(); number++ {
		round := r.Plan.Round(number)
		if number > 1 && time.Since(r.began)+round.Length > r.For {
			break
		}
		removal := r.Plan.Moves && number%removalEvery == firstRemoval && time.Since(r.began)+3*sessionTimeout < r.For
		if removal && r.failOn(r.awaitRemoval(ctx)) {
			return ctx.Err()
		}
		if err := play(ctx, round); err != nil {
			return err
		}
	}
	if r.failed() {
		return nil
	}
	if r.witness != nil {
		r.failOn(r.witness.testify(ctx))
	}
	if r.Plan.Ballast > 0 {
		if _, err := perform[any](ctx, r, r.ballastTask(true)); !r.failOn(err) {
			r.say("all %d MB of ballast are unchanged", r.Plan.Ballast)
		}
	}
	return again(ctx)
}

// round plays one round.
func (r *run) round(ctx context.Context, round Round) error {
	r.rounds = append(r.rounds, round)
	r.say("round %d: %v, faults %v, load %v", round.Number, round.Length.Round(time.Millisecond), round.Kinds, round.Mix)
	if err := os.Mkdir(r.roundDir(round.Number), 0o700); err != nil {
		return err
	}
	c := newClients(r, &round)
	defer c.abandon()
	if err := c.start(ctx); err != nil {
		return err
	}
	r.nemesis.killClients = c.killOne
	faults := func() error { r.nemesis.play(ctx, &round); return nil }
	if r.Plan.Lasting {
		faults = func() error { return r.limp(ctx, round.Faults[0]) }
	}
	var lasted time.Duration
	calm := func() { lasted = r.endLoad(ctx, c, round.Number) }
	if err := r.withLocks(ctx, func() error { return r.disturb(ctx, faults) }, calm); err != nil {
		return err
	}
	r.fail(r.nemesis.failures()...)
	if ctx.Err() != nil || r.failed() {
		return ctx.Err()
	}
	return r.settle(ctx, round, lasted)
}

// endLoad stops the clients of a round, and returns how long they have run.
func (r *run) endLoad(ctx context.Context, c *clients, round int) time.Duration {
	wait.Sleep(ctx, time.Second) // let the repaired cluster serve for a while
	tally, lasted, err := c.stop()
	r.failOn(err)
	r.report.Tally.Add(tally)
	r.report.Rounds++
	r.report.ClientsKilled += c.killed
	r.say("round %d: %d committed, %d aborted, %d unknown", round, tally.Committed, tally.Aborted, tally.Unknown)
	return lasted
}

func (r *run) roundDir(number int) string {
	return filepath.Join(r.dir, fmt.Sprintf("round-%03d", number))
}

// settle waits until the cluster is idle, judges progress, reads all keys, and starts the checks.
func (r *run) settle(ctx context.Context, round Round, lasted time.Duration) error {
	if r.failOn(r.rest(ctx)) || r.failOn(r.judgeProgress(ctx, round.Number)) {
		return ctx.Err()
	}
	last := history.LastRound{Number: round.Number, Lasted: lasted}
	final, err := r.readLast(ctx, r.roundDir(round.Number), last)
	if r.failOn(err) {
		return ctx.Err()
	}
	maps.Copy(r.final, final)
	r.lasts = append(r.lasts, last)
	r.judging.Wait() // judge at most one round at a time
	r.judging.Go(func() { r.judge(round.Number) })
	return nil
}

func (r *run) readLast(ctx context.Context, dir string, rounds ...history.LastRound) (map[string]check.Value, error) {
	return perform[map[string]check.Value](ctx, r, task{Last: &lastTask{Cluster: r.cluster, Dir: dir, Rounds: rounds}})
}

// judge checks the history of a round. It deletes the history if all checks pass.
func (r *run) judge(number int) {
	dir := r.roundDir(number)
	h, complaints, err := history.ReadDir(dir)
	if r.failOn(err) {
		return
	}
	began := time.Now()
	j := history.Judge(number, h, complaints)
	r.say("round %d: checked %d transactions in %v", number, j.Checked, time.Since(began).Round(time.Millisecond))
	r.mu.Lock()
	r.report.Checked, r.report.Operations, r.report.Anomalies = r.report.Checked+j.Checked, r.report.Operations+j.Operations, r.report.Anomalies+j.Anomalies()
	r.mu.Unlock()
	if j.OK() {
		r.failOn(os.RemoveAll(dir))
		return
	}
	r.fail(j.String())
	r.failOn(keepJudgement(dir, j, h))
}

// again reads the keys of all rounds at the end. They must not have changed since their round.
func (r *run) again(ctx context.Context) error {
	dir := r.roundDir(0)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	now, err := r.readLast(ctx, dir, r.lasts...)
	if r.failOn(err) {
		return ctx.Err()
	}
	for _, key := range slices.Sorted(maps.Keys(r.final)) {
		if now[key] != r.final[key] {
			r.fail(fmt.Sprintf("key %q was %v at the end of its round, and is %v at the end of the run", key, r.final[key], now[key]))
		}
	}
	r.say("all %d keys of %d rounds are unchanged", len(r.final), len(r.lasts))
	return nil
}

// conclude collects the final status, removes the cluster, and keeps the folder of a failed run.
func (r *run) conclude(ctx context.Context, err error) (*Report, error) {
	patient := context.WithoutCancel(ctx)
	if all, e := hashes(patient, r.lab); e == nil {
		r.fail(wrong(all, r.Plan.Power)...)
		r.lookAt(all)
	} else if err == nil && !r.failed() {
		r.fail(e.Error())
	}
	if r.failed() { // the first symptom is often that of a shard which waits for another
		r.say("the cluster at the end:\n%s", r.overview(patient))
		err = errors.Join(err, os.WriteFile(filepath.Join(r.dir, "status.json"), encode(look(patient, r.lab)), 0o600))
	}
	r.report.Faults, r.report.Skipped = r.nemesis.counts(), r.nemesis.skipped
	if r.operator != nil {
		r.report.Repeated, r.report.Aimed = r.operator.repeated, int(r.nemesis.aim.hits.Load())
	}
	r.nemesis.noteAll()
	r.report.Seconds = time.Since(r.began).Seconds()
	packets, e := r.nemesis.faults.Count(nil, nil, nil)
	r.report.Packets = Packets{packets.Dropped, packets.Corrupted, packets.Duplicated + packets.Replayed, packets.Delayed}
	err = errors.Join(err, e, r.keepLogs(), r.down(ctx))
	r.failOn(r.nemesis.leftovers())
	if err != nil {
		return nil, fmt.Errorf("%w; logs and histories are in %s", err, r.dir)
	}
	r.report.OK = len(r.report.Failures) == 0 && r.report.Checked > 0
	if r.report.OK {
		return r.report, os.RemoveAll(r.dir)
	}
	r.report.Folder = r.dir
	return r.report, keepPlan(r.dir, &r.Plan, r.rounds)
}

// lookAt adds the nodes' counters to the report.
func (r *run) lookAt(all []*admin.NodeStatus) {
	r.report.LeaderChanges = viewsOf(all)
	for _, v := range replicasOf(all) {
		r.report.Early += v.Requests.Early
		if v.Leads {
			r.report.Configurations += int(v.Configuration)
			r.report.Settled += v.Transactions.SettledCommits + v.Transactions.SettledAborts
			r.report.Withdrawn += v.Transactions.Withdrawn
		}
	}
	if fast, entries := entriesOf(all); entries > 0 {
		r.report.FastShare = float64(fast) / float64(entries)
	}
}

// keepLogs copies the nodes' logs to the folder.
func (r *run) keepLogs() (err error) {
	for i, n := range r.lab.Nodes() {
		b, e := os.ReadFile(r.lab.LogFile(i))
		if n.Spare && errors.Is(e, os.ErrNotExist) {
			continue
		}
		err = errors.Join(err, e, os.WriteFile(filepath.Join(r.dir, n.Name+".log"), b, 0o600))
	}
	return err
}
