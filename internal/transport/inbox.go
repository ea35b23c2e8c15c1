package transport

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// iterationBytes bounds what one Recv takes from an inbox, unless a single frame is larger. So
	// small datagrams and ticks do not have to wait for long.
	iterationBytes = 1 << 20
	// nodeInboxBytes bounds the bytes of frames from nodes that are being received or wait for the
	// owner. clientInboxBytes does the same for clients. One frame may exceed each bound, so that
	// frames which wait for each other's memory do not wait for ever.
	nodeInboxBytes   = 3 * basicStreamed
	clientInboxBytes = 3 * basicStreamed
	// firstBytes is the memory of a frame when it begins to arrive. Whenever that is full, the
	// frame gets growth times as much.
	firstBytes = 32 << 10
	growth     = 4
	// firstNodeBytes replaces firstBytes for nodes, which are few. A batch of large commands fits.
	firstNodeBytes = growth * firstBytes
)

// inbox holds the frames that arrived over TCP until the owner takes them. It limits their memory.
// A frame reserves memory as its bytes arrive, so that announcing a large one costs nothing. A
// reader that finds no room waits, and TCP's flow control then stops the sender.
type inbox struct {
	wake            func()
	received, bytes atomic.Uint64
	// some is the length of items. It is read without the lock.
	some atomic.Int32
	// popped has the memory of the frames that pop has returned. Only the owner uses it.
	popped [][]byte

	mu    sync.Mutex
	items []reception
	nodes budget
	// clients have a budget of their own, of which one host may use half.
	clients budget
	freed   chan struct{} // closed when there is more room; nil if nobody waits
}

// budget limits memory.
//
// Invariant: taken is the sum of hosts. Only the frame that has the right to finish can exceed
// limit and perHost.
type budget struct {
	limit, perHost int
	first          int // the memory of a frame when it begins to arrive
	taken          int
	hosts          map[netip.Addr]int
	finishing      bool // a frame has the right to finish whatever the limits
}

// reception is a frame that is being received, or has been.
type reception struct {
	from      wire.Addr
	client    bool // it comes from a client, and not from a node
	size      int
	data      []byte // its capacity is what the frame has reserved
	buffer    []byte // the memory of data
	finishing bool   // it has its budget's right to finish
}

func newInbox(wake func()) *inbox {
	return &inbox{
		wake: wake,
		nodes: budget{limit: nodeInboxBytes, perHost: nodeInboxBytes, first: firstNodeBytes,
			hosts: map[netip.Addr]int{}},
		clients: budget{limit: clientInboxBytes, perHost: clientInboxBytes / 2, first: firstBytes,
			hosts: map[netip.Addr]int{}},
	}
}

func (b *inbox) budget(r *reception) *budget {
	if r.client {
		return &b.clients
	}
	return &b.nodes
}

// grow gives a frame more memory, and waits for it if necessary. It reports false if there was none
// in time.
func (b *inbox) grow(ctx context.Context, r *reception, wait time.Duration) bool {
	freed, ok := b.tryGrow(r)
	for !ok {
		began := time.Now()
		if _, inTime := await(ctx, freed, wait); !inTime {
			return false
		}
		freed, ok = b.tryGrow(r)
		wait -= time.Since(began)
	}
	return true
}

// tryGrow gives a frame more memory if there is some now.
func (b *inbox) tryGrow(r *reception) (freed <-chan struct{}, ok bool) {
	room := min(r.size, max(b.budget(r).first, growth*cap(r.data)))
	if freed, ok = b.reserve(r, room-cap(r.data)); !ok {
		return freed, false
	}
	grown := append(wire.GetBuffer(room), r.data...)
	wire.PutBuffer(r.buffer)
	r.data, r.buffer = grown[:len(grown):room], grown
	return nil, true
}

func (b *inbox) reserve(r *reception, n int) (freed <-chan struct{}, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	u, host := b.budget(r), wire.HostOf(r.from)
	if !r.finishing && (u.taken+n > u.limit || u.hosts[host]+n > u.perHost) {
		if u.finishing {
			if b.freed == nil {
				b.freed = make(chan struct{})
			}
			return b.freed, false
		}
		u.finishing, r.finishing = true, true
	}
	u.taken += n
	u.hosts[host] += n
	return nil, true
}

// drop frees the memory of a frame that will not arrive.
func (b *inbox) drop(r *reception) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free(r)
}

func (b *inbox) free(r *reception) {
	u, host := b.budget(r), wire.HostOf(r.from)
	u.taken -= cap(r.data)
	if u.hosts[host] -= cap(r.data); u.hosts[host] == 0 {
		delete(u.hosts, host)
	}
	if r.finishing {
		u.finishing = false
	}
	if b.freed != nil {
		close(b.freed)
		b.freed = nil
	}
}

// push adds a frame that has arrived.
func (b *inbox) push(r *reception) {
	b.mu.Lock()
	b.items = append(b.items, *r)
	b.some.Add(1)
	b.mu.Unlock()
	b.wake()
}

// pop returns the frames that have arrived, in order. They are valid until release is called.
func (b *inbox) pop(into []Datagram) (n int) {
	if b.some.Load() == 0 {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for size := 0; n < min(len(into), len(b.items)); n++ {
		r := &b.items[n]
		if size += len(r.data); n > 0 && size > iterationBytes {
			break
		}
		into[n] = Datagram{Addr: r.from, Data: r.data}
		b.bytes.Add(uint64(len(r.data)))
		b.popped = append(b.popped, r.buffer)
		b.free(r)
		*r = reception{}
	}
	b.received.Add(uint64(n))
	b.some.Add(int32(-n))
	b.items = append(b.items[:0], b.items[n:]...)
	return n
}

// release frees the memory of the frames that pop has returned.
func (b *inbox) release() {
	if len(b.popped) == 0 {
		return
	}
	for _, buffer := range b.popped {
		wire.PutBuffer(buffer)
	}
	clear(b.popped)
	b.popped = b.popped[:0]
}
