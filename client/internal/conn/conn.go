package conn

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/baseport"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/serial"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/batch"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/topology"
)

// Conn is a connection to a cluster. It is safe for concurrent use.
//
// Its loop owns the coordinator and the socket, and works in iterations. An iteration handles all
// datagrams and calls that have arrived, and sends the resulting requests in as few datagrams as
// possible.
//
// If there is only one call at a time, its goroutine does all of that itself, and the loop is
// parked. This saves waking another thread for every answer.
type Conn struct {
	env     env.Env
	socket  transport.Conn
	keys    wire.Keys
	cluster wire.ClusterID
	epoch   time.Time // where the loop's clock begins

	clock   ShardClock // of the shard that has answered last
	queue   queue
	needs   needs
	calls   sync.Pool
	closing atomic.Bool   // Close was called
	stopped chan struct{} // closed when the loop has ended
	// end is set when the client can never work again. The loop then ends.
	end      atomic.Pointer[error]
	topology atomic.Pointer[topology.Topology] // that of follower, for other goroutines
	routing  atomic.Pointer[Routing]
	// lookUps is the context in which names are resolved. It ends with the loop.
	lookUps    context.Context
	endLookUps context.CancelFunc

	// receiver is held by the goroutine that receives, and protects in. Invariant: while calls are
	// pending, somebody holds it, or the loop is about to.
	receiver wait.Mutex
	in       []transport.Datagram
	parked   atomic.Bool   // the loop does not receive before it gets a signal on resume
	resume   chan struct{} // has a buffer of one
	single   atomic.Int32  // how many calls in succession were the only one

	// turning is held during an iteration, and by whoever else sends. It is taken before mu.
	turning sync.Mutex
	out     *transport.Outbox
	sharing sharing
	batcher batcher

	// mu protects the fields below. An iteration releases it to decrypt, encrypt, send or yield, so
	// that callers can withdraw their calls meanwhile. addrs, cipher and follower change only under
	// both mutexes.
	mu        sync.Mutex
	coord     *batch.Coordinator
	addrs     [][]wire.Addr // by shard and replica
	base      *baseport.Client
	cipher    *seal.Cipher // for replicas; nil while the client works in plaintext
	token     uint64
	pending   serial.Table[Call] // passed to the coordinator and not complete, by token
	stats     Stats              // those that the loop counts itself
	answered  callList           // the calls at that stage
	admission admission
	doubts    doubts
	follower  follower
	probe     probe

	idle         time.Duration // times.IdleSleep, except in tests
	dueAt        wire.Time     // the next deadline, at the end of the last iteration
	sleepsUntil  wire.Time     // if nothing arrives
	iterationDue bool          // there is work for another iteration at once
	pace         pace
	shutdown     shutdown
	over         bool // there is no further iteration
}

// Start starts the loop of a connection to a cluster that was discovered.
func Start(d *Discovery) *Conn {
	cfg := d.cfg
	c := &Conn{
		env: d.Env(), socket: d.Socket, keys: d.frameKeys(), cluster: wire.ClusterID(d.Known.Topology.Cluster), addrs: d.addrs,
		out: transport.NewOutbox(cfg.DatagramBytes), epoch: d.Env().Now(),
		in: make([]transport.Datagram, RecvBatch), resume: make(chan struct{}, 1), receiver: wait.NewMutex(),
		idle: times.IdleSleep, shutdown: shutdown{wait: cfg.CloseWait}, stopped: make(chan struct{}),
		follower: newFollower(d), probe: probe{nonce: d.Nonce}, base: d.Base,
		needs: needs{readers: map[need]readers{}}, sharing: newSharing(),
	}
	cachedBytes := func() int { return c.follower.cachedBytes(c.socket) }
	c.coord = newCoordinator(d, &c.follower.known, c.proposalKeys, cachedBytes, c)
	c.admission = admission{coord: c.coord, lanes: map[laneID]*lane{}}
	c.setLayout(0)
	c.useLogin()
	c.topology.Store(&d.Known.Topology)
	c.lookUps, c.endLookUps = context.WithCancel(context.Background())
	c.env.Go(c.run)
	return c
}

// newCoordinator returns a coordinator with a random client ID of 64 bits. The ID is new, so
// sequence numbers can begin at 1. It takes the present members from known.
func newCoordinator(d *Discovery, known *txn.TopologyReply, proposalKeys func() tapir.Keys, cachedBytes func() int, c *Conn) *batch.Coordinator {
	e := d.Env()
	build := batch.New
	if conn, ok := d.Socket.(extra.Simulated); ok {
		build = conn.NewCoordinator
	}
	_, cuts := d.Socket.(transport.GSOBatchFinder)
	return build(batch.Config{DatagramBytes: cmp.Or(d.cfg.DatagramBytes, transport.LimitBytes), NoGSOBatches: !cuts, RankAt: c.rankAtKey, Config: coordinator.Config{
		Client:     txn.ClientID(max(e.Random(), 1)), // 0 is not a valid ID
		Credential: d.Base.Login().Ticket().Credential,
		Map:        known.Layout().Bootstrap(),
		Replicas:   func(shard wire.ShardID) int { return known.Topology.Replicas(topology.ID(shard)) },
		Epoch:      known.Epoch,
		Proof:      d.Base.Proof(),
		Rand:       rand.New(rand.NewPCG(e.Random(), e.Random())),
		Secret:     env.Secret(e),
		LogOnly:    func() bool { return tunneled(d.Socket) },

		CountsAsSmall: func(token uint64) bool { return c.pending.Get(token).countsAsSmall() },
		Doubts:        &c.doubts.Doubts,
		ProposalKeys:  proposalKeys,
		CachedBytes:   cachedBytes,
		// A script or a one-shot tool may exit without Close.
		FinalFirst: 8,
		// The lanes bound the calls. One shard could use up a common limit.
		MaxOpen: 1 << 30,
	}})
}

// Close waits for unfinished transactions for up to [Options].CloseWait, and ends the loop.
func (c *Conn) Close() {
	c.closing.Store(true)
	c.wake()
	env.Await(c.env, c.stopped)
}

// Closed reports whether the connection takes no more calls.
func (c *Conn) Closed() bool { return c.closing.Load() || c.end.Load() != nil }

// Ended returns why the connection has closed itself: [ErrRefounded], an error that wraps
// [login.ErrRevoked], or nil.
func (c *Conn) Ended() error {
	if cause := c.end.Load(); cause != nil {
		return *cause
	}
	return nil
}

// Tunneled reports whether the connection reaches some node by TCP alone at present.
func (c *Conn) Tunneled() bool { return tunneled(c.socket) }

func tunneled(conn transport.Conn) bool {
	c, ok := conn.(*transport.ClientConn)
	return ok && c.Tunneled()
}
