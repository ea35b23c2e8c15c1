package transport

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/paxos/wire"
)

const (
	// LimitBytes is the default size up to which an Outbox packs frames into one datagram: an
	// Ethernet frame of 1,500 bytes, less the headers of IPv6 and UDP, less 52 bytes for a tunnel.
	LimitBytes = 1400
	// maxOutboxBytes bounds the data that waits for one Flush: two of the largest frames. No socket
	// buffer would take a larger burst.
	maxOutboxBytes = 2 * MaxStreamed
)

// ErrFull is returned for a frame for which an Outbox has no room before the next Flush. The frame
// is dropped, like a datagram that the network loses.
var ErrFull = errors.New("transport: outbox full, flush first")

// Outbox packs frames into datagrams and sends them in one batch. Each datagram has frames for one
// destination. The order of the frames for a destination is kept. One goroutine owns an Outbox.
//
// An Accept or a proposal is alone in its datagram, because the kernel programs handle only
// datagrams with exactly one frame. A frame above the limit is alone, too.
type Outbox struct {
	limit int
	queue []Datagram
	// growing has, for each destination, the index in queue of the datagram that can take more
	// frames, if any. It is the last one for that destination.
	growing map[wire.Addr]int
	// inUse has the buffers of queue. The buffer of a broadcast is in it once.
	inUse [][]byte
	bytes int // size of the frames in the queue
	store buffers
	// unsealed has the large frames. Their kind of MAC depends on the Sender.
	unsealed []unsealed
}

// unsealed is a frame without its MAC. It is alone in the datagrams queue[from:to].
type unsealed struct {
	from, to int
	key      wire.Key
}

// hashing is implemented by a Sender that knows who takes frames with [wire.FlagHashed].
type hashing interface{ takesHashed(Datagram) bool }

func allTakeHashed(conn Sender, all []Datagram) bool {
	h, hashed := conn.(hashing)
	for _, d := range all {
		hashed = hashed && h.takesHashed(d)
	}
	return hashed
}

// seal writes the MAC of an encoded frame, or leaves that to Flush. A large frame is in n datagrams
// of the queue, from first on.
func (o *Outbox) seal(frame []byte, key wire.Key, first, n int) {
	if len(frame) > max(o.limit, wire.HashedAbove) && !key.Zero() && n > 0 {
		o.unsealed = append(o.unsealed, unsealed{first, first + n, key})
	} else {
		key.Seal(frame)
	}
}

// sealLarge writes the MACs of the large frames: the faster kind if all receivers know it.
func (o *Outbox) sealLarge(conn Sender) {
	for _, u := range o.unsealed {
		if frame := o.queue[u.from].Data; allTakeHashed(conn, o.queue[u.from:u.to]) {
			u.key.SealHashed(frame)
		} else {
			u.key.Seal(frame)
		}
	}
	o.unsealed = o.unsealed[:0]
}

// NewOutbox returns an Outbox that packs up to limitBytes into a datagram; 0 means [LimitBytes].
func NewOutbox(limitBytes int) *Outbox {
	if limitBytes <= 0 {
		limitBytes = LimitBytes
	}
	return &Outbox{limit: min(limitBytes, MaxDatagram), growing: map[wire.Addr]int{}}
}

// Put encodes f, adds the MAC with key, and queues it. It fails with [wire.ErrTooLarge],
// [ErrAddress] or [ErrFull]; the frame is then not queued.
func (o *Outbox) Put(to wire.Addr, f *wire.Frame, key wire.Key) error {
	if err := o.admit(f, to); err != nil {
		return err
	}
	i := o.place(to, f)
	data := o.queue[i].Data
	start := len(data)
	data, err := f.Append(data)
	if err != nil {
		panic(err) // admit has checked the size
	}
	o.seal(data[start:], key, i, 1)
	o.queue[i].Data = data
	o.bytes += f.Size()
	return nil
}

// PutAll queues f for several destinations. It encodes and authenticates it once. The errors are
// those of Put; the frame is then queued for no destination.
func (o *Outbox) PutAll(tos []wire.Addr, f *wire.Frame, key wire.Key) error {
	if err := o.admit(f, tos...); err != nil {
		return err
	}
	raw, err := f.Append(o.buffer(f.Size()))
	if err != nil {
		panic(err) // admit has checked the size
	}
	o.seal(raw, key, len(o.queue), len(tos))
	for _, to := range tos {
		if o.alone(f) {
			delete(o.growing, to)
			o.queue = append(o.queue, Datagram{Addr: to, Data: raw})
		} else {
			i := o.place(to, f)
			o.queue[i].Data = append(o.queue[i].Data, raw...)
		}
	}
	o.bytes += o.cost(f, len(tos))
	return nil
}

// admit returns an error if f cannot be queued.
func (o *Outbox) admit(f *wire.Frame, tos ...wire.Addr) error {
	if len(f.Body) > wire.MaxStreamBody {
		return fmt.Errorf("%w: %v of %d bytes, limit %d", wire.ErrTooLarge, f.Kind, len(f.Body), wire.MaxStreamBody)
	}
	if o.bytes+o.cost(f, len(tos)) > maxOutboxBytes {
		return fmt.Errorf("%w: %d bytes wait, limit %d", ErrFull, o.bytes, maxOutboxBytes)
	}
	for _, to := range tos {
		if !to.IsValid() || to.Port() == 0 {
			return fmt.Errorf("%w: %v to %v", ErrAddress, f.Kind, to)
		}
	}
	return nil
}

// cost returns the memory that f takes for that many destinations. A frame that is alone in its
// datagram is stored once.
func (o *Outbox) cost(f *wire.Frame, destinations int) int {
	if o.alone(f) {
		return f.Size()
	}
	return destinations * f.Size()
}

// alone reports whether f must be the only frame in its datagram.
func (o *Outbox) alone(f *wire.Frame) bool {
	return f.Kind == wire.KindAccept || f.Kind == wire.KindPropose || f.Size() > o.limit
}

// place returns the index of the datagram to which f is to be appended.
func (o *Outbox) place(to wire.Addr, f *wire.Frame) int {
	i, ok := o.growing[to]
	switch {
	case o.alone(f):
		delete(o.growing, to) // otherwise a later frame would overtake this one
		return o.add(to, f.Size())
	case ok && len(o.queue[i].Data)+f.Size() <= o.limit:
		return i
	}
	i = o.add(to, o.limit)
	o.growing[to] = i
	return i
}

// add queues an empty datagram with room for n bytes and returns its index.
func (o *Outbox) add(to wire.Addr, n int) int {
	o.queue = append(o.queue, Datagram{Addr: to, Data: o.buffer(n)})
	return len(o.queue) - 1
}

func (o *Outbox) buffer(n int) []byte {
	b := o.store.get(n)
	o.inUse = append(o.inUse, b)
	return b
}

// Len returns the number of datagrams that wait for Flush.
func (o *Outbox) Len() int { return len(o.queue) }

// Flush sends all datagrams and empties the outbox, even if sending fails: the protocols repeat
// lost messages that still matter. The error is that of [Conn.Send].
func (o *Outbox) Flush(conn Sender) error {
	if len(o.queue) == 0 {
		return nil
	}
	o.sealLarge(conn)
	err := conn.Send(o.queue)
	for _, b := range o.inUse {
		o.store.put(b)
	}
	clear(o.growing)
	clear(o.queue)
	o.queue, o.inUse, o.bytes = o.queue[:0], o.inUse[:0], 0
	return err
}
