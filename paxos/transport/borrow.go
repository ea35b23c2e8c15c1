package transport

import "github.com/anodekv/anode/paxos/wire"

// borrowed is a frame whose body an Outbox has not copied. It is alone in the datagrams
// queue[from:to], which have its header as Data and its body as rest.
type borrowed unsealed

// splitSender is implemented by a Sender that can send some datagrams from two pieces of memory.
type splitSender interface{ takesSplit(*Datagram) bool }

// Borrow is like [Outbox.PutAll], but does not copy a large body. The body must not change until
// Flush has returned.
func (o *Outbox) Borrow(tos []wire.Addr, f *wire.Frame, key wire.Key) error {
	switch {
	case f.Size() > max(o.limit, wire.HashedAbove) && len(tos) > 0:
	case len(tos) == 1:
		return o.Put(tos[0], f, key)
	default:
		return o.PutAll(tos, f, key)
	}
	if err := o.admit(f, tos...); err != nil {
		return err
	}
	header := f.AppendHeader(o.buffer(wire.HeaderSize))
	o.borrowed = append(o.borrowed, borrowed{len(o.queue), len(o.queue) + len(tos), key})
	for _, to := range tos {
		delete(o.growing, to)
		o.queue = append(o.queue, Datagram{Addr: to, Data: header, rest: f.Body})
	}
	o.bytes += f.Size()
	return nil
}

// HasBorrowed reports whether the next Flush reads bodies that were passed to Borrow.
func (o *Outbox) HasBorrowed() bool { return len(o.borrowed) > 0 }

// completeBorrowed writes the MACs of the borrowed frames. It copies those that the Sender, or the
// kind of MAC, needs in one piece.
func (o *Outbox) completeBorrowed(conn Sender) {
	for _, b := range o.borrowed {
		all := o.queue[b.from:b.to]
		header, body := all[0].Data, all[0].rest
		s, apart := conn.(splitSender)
		for i := range all {
			apart = apart && s.takesSplit(&all[i])
		}
		switch {
		case apart && b.key.Zero():
			b.key.Seal(header)
		case apart && allTakeHashed(conn, all):
			b.key.SealHeader(header, body)
		default:
			frame := append(append(o.buffer(all[0].size()), header...), body...)
			for i := range all {
				all[i].Data, all[i].rest = frame, nil
			}
			o.seal(frame, b.key, b.from, len(all))
		}
	}
	o.borrowed = o.borrowed[:0]
}
