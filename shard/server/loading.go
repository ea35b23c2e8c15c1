package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/process"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// A replica loads its data before it starts, which can take minutes. Meanwhile it is in the node's
// list without a loop, its port is closed, the status shows its progress, and no other part of the
// node waits for it. A load changes no file of the journal, so it can end at any time.

// loadReplicas starts the first replicas, several at a time and the smallest first. The first
// failure stops the node. Further replicas come and go, see [keeper].
func (n *Node) loadReplicas(run context.Context) error {
	n.hostFirst()
	n.memory.Loading.Store(true)
	if err := n.journals.openLog(journal.Owner{Cluster: wire.ClusterID(n.topology().Cluster), Bootstrap: n.bootstrap.Load()}); err != nil {
		return err
	}
	replicas := slices.Clone(n.hosted.all())
	var saved int64
	for _, s := range replicas {
		if err := prepareLoad(n, s); err != nil {
			return fmt.Errorf("shard %d: %w", s.Shard, err)
		}
		saved += s.load.saved
	}
	if err := n.journals.checkRings(n.bootstrap.Load(), replicas); err != nil {
		return err
	}
	slices.SortStableFunc(replicas, func(a, b *hosted) int { return cmp.Compare(a.load.saved, b.load.saved) })
	loading := func() bool { return run.Err() == nil && n.memory.Loading.Load() }
	process.GrowHeap(int(min(saved*heapPerSaved, n.memory.Plan().Data)), loading)
	n.wg.Go(func() { n.keepReplicas(run) })
	errs := make([]error, len(replicas))
	turns := make(chan struct{}, n.journals.loads.Together())
	var all sync.WaitGroup
	for i, s := range replicas {
		turns <- struct{}{}
		if run.Err() != nil {
			break
		}
		all.Go(func() {
			if err := n.startReplica(run, s); err != nil && !errors.Is(err, context.Canceled) {
				errs[i] = fmt.Errorf("shard %d: %w", s.Shard, err)
				n.stop()
			}
			<-turns
			wait.Wake(s.wakeKeeper)
		})
	}
	all.Wait()
	time.AfterFunc(settleTime, n.memory.Loaded)
	return errors.Join(errs...)
}

// prepareLoad measures the saved data of a replica. If there is any, it finds the faults that would
// otherwise show only after this load, or after those of other replicas.
func prepareLoad(n *Node, s *hosted) error {
	dir := JournalDir(n.cfg.DataDir, s.Shard)
	s.load.begin(dir)
	if n.cfg.Durability != Memory {
		s.load.saved = max(journal.CheckpointBytes(dir), journal.SegmentBytes(dir))
	}
	if s.load.saved == 0 {
		return nil
	}
	if sizes := journal.CheckpointSizes(dir); len(sizes) > 1 {
		s.leftovers.older = sizes[0]
	}
	conn, err := n.listen(n.replicaAddr(n.cfg.Name, s.Shard))
	if err != nil {
		return err
	}
	_ = conn.Close() // nothing was sent
	news := n.entries.news(n.view(), s.Shard)
	first := news.First()
	first.Bootstrap = n.bootstrap.Load()
	promise, err := replica.Recall(s.disk, first)
	if err != nil {
		return err
	}
	return journal.Check(dir, journal.Owner{Cluster: promise.Cluster, Bootstrap: promise.Bootstrap, Shard: promise.Group, Replica: journal.AnyReplica})
}

// addReplica starts a replica without data on a node that runs.
func (k *keeper) addReplica(run context.Context, id topology.ID) error {
	n := k.n
	s := n.newHosted(id)
	if err := replica.Erase(s.disk); err != nil { // a promise that does not count
		return err
	}
	late := n.offloads.device.Load() == nil // the device may come before the replica is listed
	if err := n.startReplica(run, s); err != nil {
		return err
	}
	n.hosted.add(s)
	if late {
		n.offloads.attachTo(run, s)
	}
	return nil
}

// loadReplica lists a replica that is on the disk of a node that runs, and starts it in the
// background. The keeper is woken for the result.
func (k *keeper) loadReplica(run context.Context, id topology.ID) <-chan error {
	n := k.n
	s := n.newHosted(id)
	s.load.begin(JournalDir(n.cfg.DataDir, id))
	n.hosted.add(s)
	result := make(chan error, 1)
	n.wg.Go(func() {
		late := n.offloads.device.Load() == nil // the device may come before the replica has a loop
		err := prepareLoad(n, s)
		if err == nil {
			err = n.startReplica(run, s)
		}
		if err == nil && late {
			n.offloads.attachTo(run, s)
		}
		result <- err
		wait.Wake(s.wakeKeeper)
	})
	return result
}

// expected returns the listed replicas, and one that has not started for each further shard of
// which the node is a member.
func (h *hostedSet) expected(d *metadata.Metadata, node string) []*hosted {
	all := slices.Clone(h.all())
	for _, shard := range d.Shards {
		id := topology.ID(shard.ID)
		i, listed := slices.BinarySearchFunc(all, id, func(s *hosted, id topology.ID) int { return cmp.Compare(s.Shard, id) })
		if !listed && !d.Slots.Removed(shard.ID) && slices.Contains(shard.Members, node) {
			all = slices.Insert(all, i, &hosted{Shard: id})
		}
	}
	return all
}

// loadedBytes returns how much all replicas have read. That is the progress of each one that loads,
// because it may wait for its turn.
func (h *hostedSet) loadedBytes() (sum uint64) {
	for _, s := range h.all() {
		sum += uint64(s.load.read.Load())
	}
	return sum
}

// loadMeter measures how far a replica has loaded its data. Any goroutine may use it.
type loadMeter struct {
	begun            atomic.Bool
	read, checkpoint atomic.Int64
	// givenUp is the part of read from earlier tries.
	givenUp atomic.Int64
	stall   health.Stall
	// saved is about the size of the files to load. Only the start of the replica uses it.
	saved int64
}

// begin takes the directory of the journal.
func (m *loadMeter) begin(dir string) {
	m.checkpoint.Store(journal.CheckpointBytes(dir))
	m.begun.Store(true)
}

func (m *loadMeter) describe() health.Load {
	return health.Load{Begun: m.begun.Load(), Read: max(m.read.Load()-m.givenUp.Load(), 0), Checkpoint: m.checkpoint.Load()}
}

// meteredLoader counts what a journal gives to the state of a replica, and reports the memory of
// that state.
type meteredLoader struct {
	*engine.Saved
	meter     *loadMeter
	leftovers *leftovers
	// holds is that of [process.Loads.Run]. If it fails, interrupt ends the load.
	holds     func(data int64) error
	interrupt context.CancelCauseFunc
}

func (l *meteredLoader) Load(op wire.Op, data io.Reader) error {
	return l.Saved.Load(op, io.TeeReader(data, l))
}

// Write counts bytes of a checkpoint.
func (l *meteredLoader) Write(p []byte) (int, error) { return len(p), l.step(len(p)) }

func (l *meteredLoader) Apply(op wire.Op, body []byte) {
	if l.step(len(body)) == nil {
		l.Saved.Apply(op, body)
	}
}

// step counts bytes that are about to be loaded, and returns an error if there is no room for them.
func (l *meteredLoader) step(bytes int) error {
	l.meter.read.Add(int64(bytes))
	l.leftovers.newer = max(l.leftovers.newer, liveBytes(l.State()))
	err := l.holds(l.Footprint())
	if err != nil {
		l.interrupt(err)
	}
	return err
}
