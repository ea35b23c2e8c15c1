package replica

import (
	"sync"
	"sync/atomic"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
)

const (
	// maxMailBytes bounds a mailbox, as a socket's buffer is bounded.
	maxMailBytes = 4 << 20
	// keptMailBytes is how much memory a mailbox keeps after a burst.
	keptMailBytes = 128 << 10
)

// mailbox holds copies of the frames for a replica that have arrived at other ports. Any loop may
// put, and the replica's own loop takes.
type mailbox struct {
	filled  atomic.Bool
	dropped atomic.Uint64

	mu             sync.Mutex
	waiting, taken mail
}

type mail struct {
	datagrams []transport.Datagram
	data      []byte // their memory
}

// put adds a copy of a datagram. If the mailbox is full, the datagram is lost. Requests may fill
// only half of it, so that a flood of them leaves room for the frames of replicas.
func (m *mailbox) put(d transport.Datagram) {
	limit := maxMailBytes
	if !wire.KindOf(d.Data).FromReplica() {
		limit /= 2
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	w, begin := &m.waiting, len(m.waiting.data)
	if begin+len(d.Data) > limit {
		m.dropped.Add(1)
		return
	}
	w.data = append(w.data, d.Data...)
	d.Data = w.data[begin:len(w.data):len(w.data)]
	w.datagrams = append(w.datagrams, d)
	m.filled.Store(true)
}

// take empties the mailbox. The result is valid until the next call.
func (m *mailbox) take() []transport.Datagram {
	if cap(m.taken.data) > keptMailBytes {
		m.taken = mail{}
	}
	if !m.filled.Load() {
		return nil
	}
	clear(m.taken.datagrams)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.taken, m.waiting = m.waiting, mail{m.taken.datagrams[:0], m.taken.data[:0]}
	m.filled.Store(false)
	return m.taken.datagrams
}
