package client_test

import (
	"context"
	"fmt"
	"math/rand"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/engine"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/leader"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/topology"
)

// distant is a cluster of real replicas in the virtual time of package synctest. Each datagram
// takes half a round trip, and processors and disks take no time. Its durability is async.
type distant struct {
	*fake // for the discovery
	trip  time.Duration
	sites
	// tap, if set, sees each datagram when it is sent.
	tap atomic.Pointer[func(from wire.Addr, d transport.Datagram)]
	// loses, if set, chooses datagrams that never arrive.
	loses atomic.Pointer[func(from, to wire.Addr) bool]
	far   atomic.Pointer[farClient]
}

// farClient is a client with a round trip of its own.
type farClient struct {
	addr wire.Addr
	trip time.Duration
}

var distantKeys = wire.Keys{Client: wire.NewKey(testKey), Replica: wire.NewKey([wire.KeySize]byte{4})}.Bootstrapped(theBootstrap)

// sites has what differs from equal distances, and from async.
type sites struct {
	// between returns the round trip of two hosts: nodes by their index, or clientHost.
	between func(a, b int) time.Duration
	// disks has the time of a write at each node. With it, the durability is sync.
	disks []time.Duration
	// ahead has the shards whose wall clocks are ahead.
	ahead map[wire.ShardID]time.Duration
	// transactionTimeout is that of the leaders; 0 is the default.
	transactionTimeout time.Duration
}

const clientHost = 255

func hostOf(a wire.Addr) int {
	if ip := a.Addr().As4(); ip[2] == 0 {
		return int(ip[3]) - 1
	}
	return clientHost
}

func newDistant(t *testing.T, shards, replicas int, trip time.Duration) *distant {
	return newDistantAt(t, shards, replicas, trip, sites{})
}

func newDistantAt(t *testing.T, shards, replicas int, trip time.Duration, at sites) *distant {
	d := &distant{fake: &fake{t: t, net: transport.NewNetwork()}, trip: trip, sites: at}
	var nodes []topology.Node
	for i := range replicas {
		nodes = append(nodes, topology.Node{Name: fmt.Sprint("n", i), Host: fmt.Sprintf("10.0.0.%d", i+1), Port: 7000})
	}
	d.topology = topology.Topology{Cluster: 77, Map: topology.NewMap(uint32(shards)), Nodes: nodes, Groups: topology.Place(nodes, shards, replicas)}
	d.openDiscovery()
	addrs := make([][]wire.Addr, shards)
	for g := range addrs {
		for r := range replicas {
			host, port, _ := d.topology.Endpoint(topology.ReplicaRef{Group: topology.ID(g), Replica: uint16(r)})
			addrs[g] = append(addrs[g], netip.AddrPortFrom(netip.MustParseAddr(host), port))
		}
	}
	t.Cleanup(d.stop)
	for g := range addrs {
		for r := range replicas {
			d.start(addrs, wire.ShardID(g), wire.ReplicaID(r))
		}
	}
	time.Sleep(300 * time.Millisecond) // the shards elect leaders, and raise their feature levels
	return d
}

func (d *distant) must(err error) {
	if d.t.Helper(); err != nil {
		d.t.Fatal(err)
	}
}

func (d *distant) start(addrs [][]wire.Addr, g wire.ShardID, self wire.ReplicaID) {
	disk, conn, n := &replica.MemoryDisk{}, d.listen(addrs[g][self]), len(addrs[g])
	promise, err := replica.Boot(disk, paxos.Promise{Cluster: 77, Group: g, Replica: self})
	d.must(err)
	cfg := replica.Config{
		Cluster: 77, Shard: g, Self: self, Peers: addrs[g], Shards: addrs, Keys: distantKeys, ProofKey: distantKeys.Replica,
		DatagramBytes: 1400, Durability: replica.Async, Journal: &promptJournal{wake: conn.Wake},
	}
	if d.disks != nil {
		cfg.Durability = replica.Sync
		cfg.Journal = &syncJournal{promptJournal: promptJournal{wake: conn.Wake}, takes: d.disks[hostOf(conn.Local())]}
	}
	r, err := engine.NewReplica(engine.Parts{Config: cfg, Disk: disk, Promise: promise, Configure: func() engine.Config {
		return engine.Config{
			Paxos: paxos.Config{
				Timing: paxos.DefaultTiming(), Limits: paxos.DefaultLimits(),
				// Each replica has a clock and loops of its own, so no port can be a carrier.
				Levels: paxos.Levels{Known: feature.Newest, Allowed: feature.Shared - 1}, Rand: rand.New(rand.NewSource(int64(self))),
			},
			Shard:  participant.Config{Shard: g, Map: d.topology.Map},
			Leader: leader.Config{Replicas: func(wire.ShardID) int { return n }, Early: func() bool { return true }, RecoverAfter: wire.Duration(d.transactionTimeout)},
			Now:    clock(),
		}
	}})
	d.must(err)
	loop := replica.NewLoops(replica.LoopsConfig{Clock: virtualClock{d.ahead[g]}}).NewTask(r, conn)
	ctx, stop := context.WithCancel(context.Background())
	d.t.Cleanup(stop)
	d.wg.Go(func() {
		if err := loop.Run(ctx); err != nil && ctx.Err() == nil {
			d.t.Error(err)
		}
	})
}

// open returns a client that has sessions at all shards.
func (d *distant) open() *client.Client { return d.openOn(d.listenAsClient()) }

func (d *distant) listenAsClient() transport.Conn {
	return d.listen(netip.MustParseAddrPort("10.0.1.1:0"))
}

func (d *distant) openOn(socket transport.Conn) *client.Client {
	c, err := client.Open(d.t.Context(), client.Config{Servers: []string{discoveryAddr}, Key: testKey[:], Conn: socket})
	d.must(err)
	d.t.Cleanup(func() { _ = c.Close() })
	for g := range d.topology.Groups {
		d.must(c.Put(d.t.Context(), d.keyAt(g, "~"), nil))
	}
	return c
}

// callers returns the clients of some callers.
func (d *distant) callers(clients, each int) (all []*client.Client) {
	for range clients {
		all = append(all, slices.Repeat([]*client.Client{d.open()}, each)...)
	}
	return all
}

// timing has how many round trips calls took, and how many lay between the ends of two calls. Both
// are sorted.
type timing struct{ calls, gaps []float64 }

// mostly returns the bound that holds for nine of ten.
func mostly(sorted []float64) float64 { return sorted[len(sorted)*9/10] }

// run lets callers make numbered calls until n are complete. The first quarter is not measured.
func (d *distant) run(callers []*client.Client, n int, call func(ctx context.Context, c *client.Client, i int) error) (took timing) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var begun atomic.Int64
	ended, last, ctx := 0, time.Now(), within(d.t, patience)
	for _, c := range callers {
		wg.Go(func() {
			for more := true; more; {
				began := time.Now()
				if err := call(ctx, c, int(begun.Add(1))); err != nil {
					d.t.Error(err)
				}
				mu.Lock()
				if ended++; ended > n/4 && ended <= n {
					took.calls = append(took.calls, float64(time.Since(began))/float64(d.trip))
					took.gaps = append(took.gaps, float64(time.Since(last))/float64(d.trip))
				}
				last, more = time.Now(), ended < n
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	slices.Sort(took.calls)
	slices.Sort(took.gaps)
	return took
}

type virtualClock struct{ ahead time.Duration }

func (c virtualClock) Now() replica.Instant {
	return replica.Instant{Now: clock(), Wall: int64(clock()) + int64(c.ahead)}
}

// promptJournal writes to its disk only when it is asked to, and then at once.
type promptJournal struct {
	view, diskView wire.View
	op, diskOp     wire.Op
	wake           func()
}

func (j *promptJournal) Append(r *paxos.JournalRecords) error {
	if r.Enter != nil {
		j.view, j.op = r.Enter.View, r.Enter.From
		defer j.WriteNow()
	}
	if n := len(r.Entries); n > 0 {
		j.op = r.Entries[n-1].Op
	}
	return nil
}

func (j *promptJournal) WriteNow() {
	j.diskView, j.diskOp = j.view, j.op
	j.wake()
}

func (*promptJournal) Positions() (end, saved uint64) { return 0, 0 }
func (j *promptJournal) OnDisk() (wire.View, wire.Op) { return j.diskView, j.diskOp }
func (*promptJournal) Lags() bool                     { return false }
func (*promptJournal) SetPinned(uint64)               {}

// syncJournal begins to write everything at once, and takes some time for that.
type syncJournal struct {
	promptJournal
	takes  time.Duration
	writes []diskWrite // under way
	saved  diskWrite
}

type diskWrite struct {
	position uint64
	view     wire.View
	op       wire.Op
	ends     time.Time
}

func (j *syncJournal) Append(r *paxos.JournalRecords) error {
	err := j.promptJournal.Append(r)
	end, _ := j.Positions()
	j.writes = append(j.writes, diskWrite{end + 1, j.view, j.op, time.Now().Add(j.takes)})
	time.AfterFunc(j.takes, j.wake)
	return err
}

func (j *syncJournal) Positions() (end, saved uint64) {
	for len(j.writes) > 0 && !j.writes[0].ends.After(time.Now()) {
		j.saved, j.writes = j.writes[0], j.writes[1:]
	}
	return j.saved.position + uint64(len(j.writes)), j.saved.position
}

func (j *syncJournal) OnDisk() (wire.View, wire.Op) {
	j.Positions()
	return j.saved.view, j.saved.op
}

func (*syncJournal) WriteNow() {}

// delayed is a connection whose datagrams arrive in order, after half a round trip.
type delayed struct {
	transport.Conn
	d      *distant
	mu     sync.Mutex
	queues map[time.Duration][][]transport.Datagram // by round trip
}

func (d *distant) listen(addr wire.Addr) *delayed {
	conn, err := d.net.Listen(addr)
	d.must(err)
	return &delayed{Conn: conn, d: d, queues: map[time.Duration][][]transport.Datagram{}}
}

func (c *delayed) Send(batch []transport.Datagram) error {
	batch = slices.Clone(batch)
	for i := range batch {
		batch[i].Data = slices.Clone(batch[i].Data)
		if tap := c.d.tap.Load(); tap != nil {
			(*tap)(c.Local(), batch[i])
		}
	}
	if loses := c.d.loses.Load(); loses != nil {
		batch = slices.DeleteFunc(batch, func(d transport.Datagram) bool { return (*loses)(c.Local(), d.Addr) })
	}
	if far := c.d.far.Load(); far != nil {
		batch = slices.DeleteFunc(batch, func(d transport.Datagram) bool {
			isFar := c.Local() == far.addr || d.Addr == far.addr
			if isFar {
				c.sendLater(far.trip, []transport.Datagram{d})
			}
			return isFar
		})
	}
	if c.d.between == nil {
		c.sendLater(c.d.trip, batch)
		return nil
	}
	for i := range batch {
		c.sendLater(c.d.between(hostOf(c.Local()), hostOf(batch[i].Addr)), batch[i:i+1])
	}
	return nil
}

func (c *delayed) sendLater(trip time.Duration, batch []transport.Datagram) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queues[trip] = append(c.queues[trip], batch)
	time.AfterFunc(trip/2, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		_ = c.Conn.Send(c.queues[trip][0]) // it may be closed
		c.queues[trip] = c.queues[trip][1:]
	})
}
