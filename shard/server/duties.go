package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// dutiesEvery is how often a node looks at its duties without a new entry, and busyEvery how
	// often it does while members change.
	dutiesEvery, busyEvery = time.Second, 20 * time.Millisecond
	// retryEvery is the pause after a replica could not be started or deleted.
	retryEvery = time.Second
	// backupPatience is how long the journal of a deleted replica waits for its backup.
	backupPatience = time.Minute
)

// keeper starts and deletes the replicas of a running node, as [metadata.Host] says, and keeps
// them informed. It is one goroutine.
type keeper struct {
	n          *Node
	host       metadata.Host
	leadership hosting.Leadership
	// failed has the shards whose last duty has failed. Their replicas do not run.
	failed map[topology.ID]failure
	// loading has the results to come of the replicas that the keeper has begun to load.
	loading map[topology.ID]<-chan error
	// discardedAt is when a journal was last discarded. It is zero when all of them are deleted.
	discardedAt time.Time
	// shards is how many shards the metadata had when the keeper last looked for promises.
	shards  int
	repairs repairs
}

// failure is a duty that is tried again.
type failure struct {
	s       *hosted
	action  metadata.Action
	retryAt time.Time
}

// keepReplicas does the duties of the node until it stops.
func (n *Node) keepReplicas(run context.Context) {
	k := keeper{
		n: n, host: metadata.Host{Name: n.cfg.Name, PlacesFirstLeaders: n.cfg.PlacesFirstLeaders}, discardedAt: time.Now(), repairs: repairs{},
		leadership: hosting.Leadership{Name: n.cfg.Name, Processor: &n.processor},
		failed:     map[topology.ID]failure{}, loading: map[topology.ID]<-chan error{},
	}
	for run.Err() == nil {
		v := n.view()
		n.divideMemory()
		n.blocked.forget(v, n.hosted.all())
		if d := n.offloads.device.Load(); d != nil {
			d.SetPeers(n.entries.ownAddr(), otherHosts(v, n.cfg.Name))
		}
		k.findStopped(v)
		k.collectLoads()
		ended, repairing := k.repairs.step(run, n)
		for _, id := range append(ended, k.endReloading()...) {
			k.failed[id] = failure{action: metadata.Run}
		}
		now := n.cfg.Clock.Now().Now
		reported := k.leadership.Load().Leads
		held, led := k.tellAll(run, v)
		duties := k.host.Duties(now, &v.Metadata, k.addFailed(held))
		for _, m := range k.leadership.Decide(now, &k.host, &v.Metadata, led) {
			n.status.handovers.add(n.cfg.Log, m)
		}
		k.forgetFailures(duties)
		done := false
		for _, duty := range duties {
			done = k.do(run, duty) || done
		}
		k.sweep()
		pause := dutiesEvery
		if done {
			continue
		} else if k.host.Busy(now) || k.leadership.Busy() || len(led) != reported || repairing {
			pause = busyEvery
		}
		select {
		case <-run.Done():
		case <-n.entries.renewed:
		case <-time.After(pause):
		}
	}
}

// findStopped finds the replicas that are on the disk, and have not started with the node: those of
// removed shards, and of added ones that the node had forgotten. They count as failed starts.
func (k *keeper) findStopped(v *gossip.View) {
	known := k.shards
	k.shards = len(v.Metadata.Shards)
	for id := topology.ID(known); v.Metadata.Resharded() && int(id) < k.shards; id++ {
		if k.n.hosted.find(id) == nil && k.n.keeps(id) {
			k.failed[id] = failure{action: metadata.Run}
		}
	}
}

// sweep deletes the journals of deleted replicas, when their backups have saved them.
func (k *keeper) sweep() {
	if k.discardedAt.IsZero() || k.n.cfg.DataDir == "" || k.n.data.away() != nil {
		return
	}
	spared, err := journal.Sweep(k.n.cfg.DataDir, time.Since(k.discardedAt) > backupPatience)
	if err != nil {
		k.n.cfg.Log.Warn("the node cannot delete a journal that it no longer needs; it tries again when it restarts", "error", err)
	}
	if !spared {
		k.discardedAt = time.Time{}
	}
}

// tellAll brings the replicas up to date, and describes them and the shards that they lead. One
// that hangs does not delay the others for long.
func (k *keeper) tellAll(run context.Context, v *gossip.View) ([]metadata.Held, []*hosting.Led) {
	ctx, cancel := context.WithTimeout(run, dutiesEvery)
	defer cancel()
	n := k.n
	all, limits, history := n.hosted.all(), n.limits(), n.historyBytes()
	held, led := make([]metadata.Held, len(all)), make([]*hosting.Led, len(all))
	type answer struct {
		held metadata.Held
		led  *hosting.Led
	}
	var wg sync.WaitGroup
	for i, s := range all {
		news := n.entries.news(v, s.Shard)
		k.leadership.Inform(&news)
		news.Urgent = k.repairs[s.Shard].successor != ""
		news.Leader = cmp.Or(k.repairs[s.Shard].successor, news.Leader)
		wg.Go(func() {
			a, _ := ask(ctx, s, func(r *replica.Replica) answer {
				engineOf(r).SetLimits(limits.KeepBytes, limits.PinBytes, history)
				engineOf(r).SetCompactions(n.memory.Compactions())
				s.store.measure(engineOf(r))
				return answer{hosting.Tell(r, &news), hosting.LedBy(r, news.Shard, s.task.Load().Busy().ForClients)}
			})
			held[i], led[i] = a.held, a.led
			held[i].Shard = news.Shard // also without an answer
			if s.copies.Store(held[i].Copies); held[i].Copies {
				wait.Wake(n.journals.due) // a learner is ready when it has a checkpoint
			}
		})
	}
	wg.Wait()
	n.memory.SetStores(sumOfStores(all))
	return held, slices.DeleteFunc(led, func(s *hosting.Led) bool { return s == nil })
}

// addFailed adds what failed duties have left on the disk.
func (k *keeper) addFailed(held []metadata.Held) []metadata.Held {
	for id, f := range k.failed {
		if left := f.action == metadata.Delete; left || k.n.keeps(id) {
			held = append(held, metadata.Held{Shard: wire.ShardID(id), Left: left, Stopped: !left})
		}
	}
	return held
}

// forgetFailures ends the failures of duties that the node no longer has.
func (k *keeper) forgetFailures(duties []metadata.Duty) {
	for id := range k.failed {
		if !slices.ContainsFunc(duties, func(d metadata.Duty) bool { return topology.ID(d.Shard) == id }) {
			delete(k.failed, id)
			k.n.Solved(undone(id))
		}
	}
}

// undone is the problem of a shard whose replica cannot be started or deleted.
func undone(id topology.ID) admin.Problem {
	return admin.Problem{Cause: admin.CauseStuck, Severity: admin.Warning, Shard: &id, Resolved: "the replica is started or deleted now"}
}

// do does a duty, and reports whether the replicas of the node have changed. A failure does not
// stop the node, because its other replicas may be needed.
func (k *keeper) do(run context.Context, duty metadata.Duty) (changed bool) {
	n, id := k.n, topology.ID(duty.Shard)
	s := n.hosted.find(id)
	if k.loading[id] != nil || s != nil && s.task.Load() == nil {
		return false // the duty comes again when it has loaded
	}
	if f, failed := k.failed[id]; failed && time.Now().Before(f.retryAt) || run.Err() != nil {
		return false
	} else if failed {
		s = f.s
	}
	delete(k.failed, id)
	if duty.Action == metadata.Delete {
		if s == nil {
			s = n.newHosted(id)
		}
		k.discardedAt = time.Now()
		return k.record(id, failure{s: s, action: duty.Action}, n.deleteReplica(s))
	}
	if err := n.data.away(); err != nil {
		return k.record(id, failure{action: duty.Action}, err)
	}
	if n.keeps(id) {
		k.loading[id] = k.loadReplica(run, id)
		return true
	}
	return k.record(id, failure{action: duty.Action}, k.addReplica(run, id))
}

// collectLoads takes the results of the loads that have ended.
func (k *keeper) collectLoads() {
	for id, result := range k.loading {
		select {
		case err := <-result:
			delete(k.loading, id)
			if err != nil {
				k.n.hosted.remove(k.n.hosted.find(id))
			}
			k.record(id, failure{action: metadata.Run}, err)
		default:
		}
	}
}

// record takes the result of a duty, and reports whether it is done. Otherwise it is tried again.
func (k *keeper) record(id topology.ID, retry failure, err error) (done bool) {
	p := undone(id)
	if err == nil {
		k.n.Solved(p)
		return true
	}
	p.Text = fmt.Sprintf("the node cannot start its replica, and tries again: %v; `anode doctor` checks its ports and its disk", err)
	if retry.action == metadata.Delete {
		p.Text = fmt.Sprintf("the node cannot delete its replica, which the shard no longer needs, and tries again: %v", err)
	}
	retry.retryAt = time.Now().Add(retryEvery)
	k.failed[id] = retry
	k.n.Report(p)
	return false
}
