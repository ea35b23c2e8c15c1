package transport

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
)

const (
	// LimitBytes is the default size up to which an Outbox packs frames into one datagram: an
	// Ethernet frame of 1,500 bytes, less the headers of IPv6 and UDP, less 52 bytes for a tunnel.
	LimitBytes = 1400
	// MaxPackedFrame is the size of the largest frame that fits a GSO batch when it is encrypted.
	MaxPackedFrame = pathmtu.MaxGSOBatch - wire.MaxEncryptionBytes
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
// datagrams with exactly one frame. So is a frame above the limit, and an Unreadable, which would
// make [Each] reject the frames after it. [Outbox.Pack] is for frames that no kernel handles.
//
// A datagram grows beyond the limit, to 16 KiB, if the last Flush was to a [GSOBatchFinder] whose
// GSO batches reach the destination. A limit below 1,200 always holds.
type Outbox struct {
	limit      int
	gsoBatches GSOBatchFinder // or nil
	cipher     *seal.Cipher   // or nil
	queue      []Datagram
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

// SetCipher makes the Outbox encrypt the frames that the cipher has keys for: those with a ticket,
// all of a client that has logged in, and those for nodes unless encryption is off.
func (o *Outbox) SetCipher(c *seal.Cipher) { o.cipher = c }

// outgoing is a frame that is being queued.
type outgoing struct {
	*wire.Frame
	sender *seal.Sender // nil for a frame in plaintext
	size   int          // of its encoding
	packs  bool         // see [Outbox.Pack]
	alone  bool         // it must be the only frame in its datagram
}

// Put encodes f, encrypts it or adds the MAC with key, and queues it. It fails with
// [wire.ErrTooLarge], [ErrAddress] or [ErrFull], or if it has no key for the frame's ticket; the
// frame is then not queued.
func (o *Outbox) Put(to wire.Addr, f *wire.Frame, key wire.Key) error {
	return o.put(to, outgoing{Frame: f}, key)
}

// Pack is like Put, but the frame joins other frames whatever its kind. One above the limit joins
// them in a GSO batch.
func (o *Outbox) Pack(to wire.Addr, f *wire.Frame, key wire.Key) error {
	return o.put(to, outgoing{Frame: f, packs: true}, key)
}

func (o *Outbox) put(to wire.Addr, out outgoing, key wire.Key) error {
	if err := o.admit(&out, to); err != nil {
		return err
	}
	i := o.place(to, &out)
	o.queue[i].Data = o.encode(o.queue[i].Data, &out, key, i, 1)
	o.bytes += out.size
	return nil
}

// PutAll queues f for several destinations. It encodes and authenticates it once. It fails like
// Put; the frame is then queued for no destination.
func (o *Outbox) PutAll(tos []wire.Addr, f *wire.Frame, key wire.Key) error {
	return o.putAll(tos, outgoing{Frame: f}, key)
}

// PackAll is like PutAll, and packs the frame like [Outbox.Pack].
func (o *Outbox) PackAll(tos []wire.Addr, f *wire.Frame, key wire.Key) error {
	return o.putAll(tos, outgoing{Frame: f, packs: true}, key)
}

func (o *Outbox) putAll(tos []wire.Addr, out outgoing, key wire.Key) error {
	if err := o.admit(&out, tos...); err != nil {
		return err
	}
	raw := o.encode(o.buffer(out.size), &out, key, len(o.queue), len(tos))
	for _, to := range tos {
		if out.alone {
			delete(o.growing, to)
			o.queue = append(o.queue, Datagram{Addr: to, Data: raw})
		} else {
			i := o.place(to, &out)
			o.queue[i].Data = append(o.queue[i].Data, raw...)
		}
	}
	o.bytes += out.cost(len(tos))
	return nil
}

// encode appends a frame to dst. first and n are as in seal.
func (o *Outbox) encode(dst []byte, f *outgoing, key wire.Key, first, n int) []byte {
	if f.sender != nil {
		return f.sender.Append(dst, f.Frame, key)
	}
	data, err := f.Append(dst)
	if err != nil {
		panic(err) // admit has checked the size
	}
	o.seal(data[len(dst):], key, first, n)
	return data
}

// admit completes f, and returns an error if it cannot be queued.
func (o *Outbox) admit(f *outgoing, tos ...wire.Addr) (err error) {
	if len(f.Body) > wire.MaxStreamBody {
		return fmt.Errorf("%w: %v of %d bytes, limit %d", wire.ErrTooLarge, f.Kind, len(f.Body), wire.MaxStreamBody)
	}
	if f.sender, err = o.cipher.Sender(f.Frame); err != nil {
		return err
	}
	f.size = f.sender.Size(f.Frame)
	if f.packs {
		f.alone = f.size > max(o.limit, pathmtu.MaxGSOBatch) || f.size > o.limit && !o.sendsGSOBatches(tos...)
	} else {
		f.alone = ForKernel(f.Kind) || f.Kind == wire.KindUnreadable || f.size > o.limit
	}
	if o.bytes+f.cost(len(tos)) > maxOutboxBytes {
		return fmt.Errorf("%w: %d bytes wait, limit %d", ErrFull, o.bytes, maxOutboxBytes)
	}
	for _, to := range tos {
		if !to.IsValid() || to.Port() == 0 {
			return fmt.Errorf("%w: %v to %v", ErrAddress, f.Kind, to)
		}
	}
	return nil
}

// ForKernel reports whether the kernel programs may handle a frame of the protocol.
func ForKernel(kind wire.Kind) bool {
	return kind == wire.KindAccept || kind == wire.KindPropose || kind == wire.KindConfirm || kind == wire.KindCachedRead
}

// cost returns the memory that f takes for that many destinations. A frame that is alone in its
// datagram is stored once.
func (f *outgoing) cost(destinations int) int {
	if f.alone {
		return f.size
	}
	return destinations * f.size
}

// place returns the index of the datagram to which f is to be appended.
func (o *Outbox) place(to wire.Addr, f *outgoing) int {
	i, ok := o.growing[to]
	switch {
	case f.alone:
		delete(o.growing, to) // otherwise a later frame would overtake this one
		return o.add(to, f.size)
	case ok && len(o.queue[i].Data)+f.size <= o.limit:
		return i
	case ok && len(o.queue[i].Data)+f.size <= pathmtu.MaxGSOBatch && o.makeGSOBatch(&o.queue[i]):
		return i
	}
	if f.size > o.limit {
		i = o.add(to, pathmtu.MaxGSOBatch)
	} else {
		i = o.add(to, o.limit)
	}
	o.growing[to] = i
	return i
}

// makeGSOBatch gives a datagram the room of a GSO batch, and reports false if its destination takes
// none.
func (o *Outbox) makeGSOBatch(d *Datagram) bool {
	if len(d.Data) > o.limit {
		return true // it is one already
	}
	if !o.sendsGSOBatches(d.Addr) {
		return false
	}
	d.Data = append(o.buffer(pathmtu.MaxGSOBatch), d.Data...)
	return true
}

// sendsGSOBatches reports whether all of the destinations get GSO batches.
func (o *Outbox) sendsGSOBatches(tos ...wire.Addr) bool {
	if o.gsoBatches == nil || o.limit < pathmtu.Safe {
		return false
	}
	for _, to := range tos {
		if !o.gsoBatches.GSOBatches(to) {
			return false
		}
	}
	return true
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

// addLogin tells the Conn under which login a client sends.
func (o *Outbox) addLogin() {
	if login := o.cipher.Keys().OfStreams(); login != nil {
		for i := range o.queue {
			o.queue[i].login = login
		}
	}
}

// Len returns the number of datagrams that wait for Flush.
func (o *Outbox) Len() int { return len(o.queue) }

// Flush sends all datagrams and empties the outbox, even if sending fails: the protocols retransmit
// lost messages that still matter. The error comes from [Conn.Send].
func (o *Outbox) Flush(conn Sender) error {
	if len(o.queue) == 0 {
		return nil
	}
	o.gsoBatches, _ = conn.(GSOBatchFinder)
	o.sealLarge(conn)
	if o.cipher != nil {
		o.addLogin()
	}
	err := conn.Send(o.queue)
	for _, b := range o.inUse {
		o.store.put(b)
	}
	clear(o.growing)
	clear(o.queue)
	o.queue, o.inUse, o.bytes = o.queue[:0], o.inUse[:0], 0
	return err
}
