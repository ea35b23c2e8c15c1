package replica

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

// Ports returns the port of a shard on this node, or nil if it is closed.
type Ports func(wire.ShardID) transport.Sender

// Outboxes collects what the replicas of one loop send in an iteration, by the port from which it
// leaves. One goroutine at a time uses it.
type Outboxes struct {
	ports    Ports // nil for a replica that knows no others
	carriers *transport.Carriers
	// replicas is the number of the loop's replicas, and stepping of those in this iteration.
	replicas, stepping int
	// beforeSend is [LoopsConfig.Appended].
	beforeSend func()
	byPort     map[wire.ShardID]*outbox
	used       []*outbox
}

// outbox is that of one port. conn is nil unless it has been used since the last flush of all.
type outbox struct {
	*transport.Outbox
	conn transport.Sender
	// owner is that of the port's replica, if it has used the outbox.
	owner *router
}

// NewOutboxes returns the outboxes of a loop. patience is as in [transport.NewCarriers].
func NewOutboxes(ports Ports, patience wire.Duration) *Outboxes {
	return &Outboxes{ports: ports, carriers: transport.NewCarriers(patience), byPort: map[wire.ShardID]*outbox{}}
}

// Regroup is called when the loop has got or lost replicas, with their number. Its carriers must be
// its own ports, so that the traffic of several loops is spread over several sockets.
func (o *Outboxes) Regroup(replicas int) {
	o.replicas = replicas
	o.carriers.Reset()
}

// Begin begins an iteration in which so many replicas have work.
func (o *Outboxes) Begin(stepping int) { o.stepping = stepping }

// of returns the outbox of another port for a replica, or nil if the port is closed.
func (o *Outboxes) of(x *router, port wire.ShardID) *outbox {
	if b := o.byPort[port]; b != nil && b.conn != nil {
		b.SetCipher(x.cipher)
		return b
	}
	if o.ports == nil {
		return nil
	}
	conn := o.ports(port)
	if conn == nil {
		return nil
	}
	return o.open(x, port, conn)
}

// open returns the outbox of a port, for the frames of one replica.
func (o *Outboxes) open(x *router, port wire.ShardID, conn transport.Sender) *outbox {
	b := o.byPort[port]
	if b == nil {
		b = &outbox{Outbox: transport.NewOutbox(x.cfg.DatagramBytes)}
		o.byPort[port] = b
	}
	if b.conn == nil {
		o.used = append(o.used, b)
	}
	b.conn = conn
	b.SetCipher(x.cipher)
	return b
}

// Flush ends an iteration: it sends all frames.
func (o *Outboxes) Flush() {
	o.send()
	for _, b := range o.used {
		b.conn, b.owner = nil, nil
	}
	o.used = o.used[:0]
}

// send sends all frames, and leaves the outboxes in use.
func (o *Outboxes) send() {
	if o.beforeSend != nil {
		o.beforeSend()
	}
	for _, b := range o.used {
		b.send()
	}
}

// send sends the frames of one port. If the port fails, the frames of other replicas are lost, and
// its own replica ends.
func (b *outbox) send() {
	if err := b.Flush(b.conn); err != nil && !errors.Is(err, transport.ErrAddress) && b.owner != nil {
		b.owner.failed.Store(new(fmt.Errorf("send: %w", err)))
	}
}
