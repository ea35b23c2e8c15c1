package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// outages plays the rounds of a plan with [Plan.Power].
type outages struct {
	*run
	// before is the status of the nodes at the beginning of the round, and logged the sizes of
	// their logs.
	before    []*admin.NodeStatus
	logged    []int
	bootstrap string
	// kept has the keys of all rounds.
	kept map[string]string

	cutsMu sync.Mutex
	cuts   []int64
}

// round cuts the power under load, and checks what is left.
func (o *outages) round(ctx context.Context, round Round) (err error) {
	o.rounds = append(o.rounds, round)
	o.say("round %d: %d outages, other faults %v", round.Number, len(round.Outages), round.Kinds)
	if err := o.begin(ctx); err != nil {
		return err
	}
	load := ledgerTask{Cluster: o.cluster, Prefix: fmt.Sprint(roundsPrefix, round.Number), Seed: o.Plan.LoadSeed(round.Number, 0),
		Workers: round.Workers, Pause: round.Pause, Puts: round.Calm == 0, Crowd: round.Crowd, Calm: round.Calm}
	steady, err := o.launch(ctx, task{Ledger: &load})
	if err != nil {
		return err
	}
	if err := o.disturb(ctx, func() error { return o.cutAll(ctx, &round, load) }); err != nil {
		steady.kill()
		return err
	}
	if o.fail(o.nemesis.failures()...); !o.failed() {
		o.awaitWrites(ctx)
	}
	var done ledgerResult
	o.failOn(steady.finish(&done))
	o.report.Merged += done.Merged
	o.report.FastCommits += done.Fast
	o.report.Proposed += done.Proposed
	o.report.HotCommits += int64(done.Stats.HotCommits)
	o.report.Pipelined += int64(done.Stats.Pipelined)
	l := &ledger{Entries: done.Entries, Cuts: o.cuts, Window: server.DefaultLossWindow}
	if o.report.Rounds++; ctx.Err() != nil || o.failed() {
		return ctx.Err()
	}
	if o.failOn(o.judge(ctx, &round, l, load.Prefix+"/")) || o.failed() || o.failOn(os.Mkdir(o.roundDir(round.Number), 0o700)) {
		return ctx.Err()
	}
	defer o.judging.Wait() // the next round changes the report without a lock
	return o.settle(ctx, round, 0)
}

// cutAll plays the outages of a round, and its faults of the network.
func (o *outages) cutAll(ctx context.Context, round *Round, load ledgerTask) (err error) {
	var network sync.WaitGroup
	defer network.Wait()
	network.Go(func() { o.nemesis.play(ctx, &Round{Faults: round.Faults}) })
	for i := 0; i < len(round.Outages) && err == nil && !o.failed(); i++ {
		doomed := load
		doomed.Process, doomed.Seed, doomed.Workers, doomed.Puts = i+1, o.Plan.LoadSeed(round.Number, i+1), killableWorkers, false
		doomed.Crowd /= 2
		if load.Calm > 0 {
			doomed.Workers = 0
			doomed.Calm = 1
		}
		err = o.outage(ctx, &round.Outages[i], &doomed)
	}
	return err
}

// begin notes the state of the cluster at rest.
func (o *outages) begin(ctx context.Context) (err error) {
	o.cuts, o.logged = nil, nil
	for i := range o.lab.Nodes() {
		log, err := o.logOf(i)
		if err != nil {
			return err
		}
		o.logged = append(o.logged, len(log))
	}
	o.before, err = hashes(ctx, o.lab)
	for _, s := range o.before {
		if s == nil {
			continue
		}
		o.bootstrap = s.Bootstrap
		if o.Plan.Durability == server.Sync {
			continue
		}
		if rings := ringsOf(s.Bootstrap, s.Node); len(rings) < len(s.Replicas) { // a power loss would take nothing
			return fmt.Errorf("node %s has %d replicas, and only the rings %q are found", s.Node, len(s.Replicas), rings)
		}
	}
	return err
}

// logOf returns the log of a node. A host that has always been spare has none.
func (o *outages) logOf(node int) ([]byte, error) {
	log, err := os.ReadFile(o.lab.LogFile(node))
	if errors.Is(err, os.ErrNotExist) && o.lab.Nodes()[node].Spare {
		return nil, nil
	}
	return log, err
}

// firstOps has the applied op at which each replica was first seen to take part, by node, shard and
// generation. Each generation counts its ops anew.
type firstOps map[[3]int]uint64

// advanced reports whether a replica has applied some writes since then.
func (first firstOps) advanced(node int, r *admin.ReplicaStatus) bool {
	const writes = 20
	id := [3]int{node, int(r.Shard), int(r.Generation)}
	if r.Status != "normal" || r.FeatureLevel < uint32(feature.Newest) {
		delete(first, id)
		return false
	}
	if _, ok := first[id]; !ok {
		first[id] = r.Log.Applied
	}
	return r.Log.Applied >= first[id]+writes
}

// awaitWrites waits until all replicas take part at the newest feature level, and apply writes. If
// they do not, the run fails. The time limit begins again when the operator restarts all nodes.
func (o *outages) awaitWrites(ctx context.Context) {
	first, why := firstOps{}, ""
	began := time.Now().UnixNano()
	overdue := func() bool {
		return time.Since(time.Unix(0, max(began, o.nemesis.allRestarted.Load()))) > o.Plan.patience(restTime)
	}
	for ; !overdue() && ctx.Err() == nil; wait.Sleep(ctx, 50*time.Millisecond) {
		why = ""
		nodes, all := o.lab.Members(), look(ctx, o.lab)
		if o.Plan.operated() { // replicas come and go, and the operator keeps nodes down
			why = whyLeaderless(all)
			nodes = slices.DeleteFunc(nodes, func(i int) bool { return all[i] == nil })
		}
		for _, i := range nodes {
			s := all[i]
			if !o.Plan.operated() && (s == nil || len(s.Replicas) < len(o.before[i].Replicas)) {
				why = fmt.Sprintf("n%d does not answer", i)
				continue
			}
			for _, r := range s.Replicas {
				if o.Plan.operated() && (!r.Serving || r.Slots.Owned == 0) {
					continue
				}
				if !first.advanced(i, &r) {
					why = fmt.Sprintf("n%d, shard %d: status %s, feature level %d, applied op %d", i, r.Shard, r.Status, r.FeatureLevel, r.Log.Applied)
				}
			}
		}
		if why == "" {
			return
		}
	}
	if ctx.Err() == nil {
		o.fail(fmt.Sprintf("not all shards take writes after %v: %s", o.Plan.patience(restTime), why))
	}
}

// outage cuts the power of some nodes and restores it. One client process dies with the first node.
func (o *outages) outage(ctx context.Context, outage *Outage, doomed *ledgerTask) error {
	p, err := o.launch(ctx, task{Ledger: doomed})
	if err != nil {
		return err
	}
	if !outage.Hasty {
		o.awaitWrites(ctx)
		o.nemesis.aim.awaitPlan(ctx, longOutage)
	}
	if o.failed() { // a cut would destroy the state that shows why
		p.kill()
		return nil
	}
	wait.Sleep(ctx, outage.After)
	o.nemesis.outage.Lock()
	defer o.nemesis.outage.Unlock()
	o.say("power cut: %v", outage.Cuts)
	began := time.Now()
	var all errgroup.Group
	for _, c := range outage.Cuts {
		all.Go(func() error { return o.cut(ctx, c, began) })
	}
	p.kill()
	o.report.ClientsKilled++
	return all.Wait()
}

// cut takes the power from a node for some time.
func (o *outages) cut(ctx context.Context, c Cut, began time.Time) error {
	n := o.nemesis
	wait.Sleep(ctx, time.Until(began.Add(c.From)))
	if !n.claim(c.Node, PowerCut) {
		return nil // the operator has it, or it has ended unexpectedly, which is reported
	}
	defer n.release(c.Node)
	err := n.cutPower(ctx, c.Node, c.Stall)
	o.cutsMu.Lock()
	o.cuts = append(o.cuts, time.Now().UnixNano())
	o.cutsMu.Unlock()
	if err := errors.Join(err, clearMemory(o.lab, c.Node, o.bootstrap)); err != nil {
		return err
	}
	n.mu.Lock()
	n.count[PowerCut]++
	n.mu.Unlock()
	wait.Sleep(ctx, time.Until(began.Add(c.Until)))
	if err := restorePower(o.lab.DataDir(c.Node)); err != nil {
		return err
	}
	return n.start(context.WithoutCancel(ctx), c.Node)
}

// ringsOf returns the paths of a node's rings.
func ringsOf(bootstrap, node string) []string {
	rings, _ := filepath.Glob(filepath.Join(server.RingDir, fmt.Sprintf("anode-%s-%s-*", strings.TrimLeft(bootstrap, "0"), node))) // the pattern is valid
	return rings
}

// clearMemory removes what a node has left in memory, as a reboot does.
func clearMemory(l *netns.Lab, node int, bootstrap string) error {
	err := l.RemovePinnedOn(node)
	for _, ring := range ringsOf(bootstrap, nameOf(node)) {
		err = errors.Join(err, os.Remove(ring))
	}
	return err
}

// judge waits until the cluster is at rest, reads the keys of the round, and checks them.
func (o *outages) judge(ctx context.Context, round *Round, l *ledger, prefix string) error {
	if err := o.rest(ctx); err != nil {
		return err
	}
	after, err := hashes(ctx, o.lab)
	if err != nil {
		return err
	}
	if l.Stored, err = o.read(ctx, prefix); err != nil {
		return err
	}
	maps.Copy(o.kept, l.Stored)
	cold, before := generations(after), generations(o.before)
	for shard := range cold {
		cold[shard] -= before[shard]
		o.report.ColdStarts += cold[shard]
	}
	if o.Plan.Durability != server.Sync {
		l.Windows = o.windows(round, cold)
	}
	failures, lost := l.judge()
	o.count(l, lost, len(failures))
	o.say("round %d: %d transactions, %d of the acknowledged ones are lost; cold starts by shard %v", round.Number, len(l.Entries), lost, cold)
	failures = slices.Concat(failures[:min(len(failures), shownFailures)], wrong(after, true), o.unlogged(ctx, cold))
	if o.fail(failures...); len(failures) > 0 {
		return os.WriteFile(o.roundDir(round.Number)+".json", encode(l), 0o600)
	}
	return nil
}

// generations returns the generation of each shard.
func generations(all []*admin.NodeStatus) map[int]int {
	return highest(all, func(r *admin.ReplicaStatus) int { return int(r.Generation) })
}

// windows returns how many loss windows each shard may have lost: one in each cold start. If it
// starts without a node, what only that node has on disk is lost, too. That is the last moment of
// another node, which may have lost power earlier.
func (o *outages) windows(round *Round, cold map[int]int) map[int]int {
	windows := maps.Clone(cold)
	for _, outage := range round.Outages {
		for _, c := range outage.Cuts {
			for shard, starts := range cold {
				has := func(r admin.ReplicaStatus) bool { return int(r.Shard) == shard }
				// With changes, the node may have had any shard at the time of the cut.
				if c.Late && starts > 0 && (o.Plan.operated() || slices.ContainsFunc(o.before[c.Node].Replicas, has)) {
					windows[shard]++
				}
			}
		}
	}
	return windows
}

func (o *outages) count(l *ledger, lost, anomalies int) {
	r := o.report
	r.Checked, r.Lost, r.Anomalies = r.Checked+len(l.Entries), r.Lost+lost, r.Anomalies+anomalies
	for _, e := range l.Entries {
		switch e.Outcome {
		case check.Committed:
			r.Committed++
			r.Operations += len(e.Shards)
		case check.Aborted:
			r.Aborted++
		default:
			r.Unknown++
		}
	}
}

// unlogged reports the shards that have started cold in this round, and for which no node has
// logged a data loss.
func (o *outages) unlogged(ctx context.Context, cold map[int]int) (failures []string) {
	const patience = 15 * time.Second
	for until := time.Now().Add(patience); ; wait.Sleep(ctx, watchEvery) {
		var logs []byte
		for i, from := range o.logged {
			log, err := o.logOf(i)
			if err != nil {
				return []string{err.Error()}
			}
			logs = append(logs, log[from:]...)
		}
		failures = nil
		for _, shard := range slices.Sorted(maps.Keys(cold)) {
			if cold[shard] > 0 && !regexp.MustCompile(fmt.Sprintf(`data loss.*\bshard"?[=:]%d\b`, shard)).Match(logs) {
				failures = append(failures, fmt.Sprintf("shard %d has started cold, and no node has logged a data loss", shard))
			}
		}
		if len(failures) == 0 || time.Now().After(until) || ctx.Err() != nil {
			return failures
		}
	}
}

func (o *outages) read(ctx context.Context, prefix string) (map[string]string, error) {
	return perform[map[string]string](ctx, o.run, task{Ledger: &ledgerTask{Cluster: o.cluster, Prefix: prefix, Read: true}})
}

// again reads the keys of all rounds at the end. They must not have changed since their round.
func (o *outages) again(ctx context.Context) error {
	now, err := o.read(ctx, roundsPrefix)
	switch {
	case err != nil:
		o.fail(err.Error())
	case !maps.Equal(now, o.kept):
		o.fail(fmt.Sprintf("the rounds have left %d keys, and at the end of the run there are %d, or they have other values", len(o.kept), len(now)))
	default:
		o.say("all %d keys of %d rounds are unchanged", len(now), o.report.Rounds)
	}
	return ctx.Err()
}
