package transport

import "github.com/anodekv/anode/internal/wire"

// queue is the bounded receive queue of a memoryConn.
//
// Invariant: bytes is the total size of the queued datagrams that a socket could carry, at most
// memoryQueueBytes. large is the total size of the others, at most memoryLargeBytes.
type queue struct {
	items     []Datagram
	head      int // items before it were returned by pop
	bytes     int
	large     int
	handedOut [][]byte // the buffers that the last pop returned
	store     buffers
}

// push appends a copy of data. It returns false if the queue is full.
func (q *queue) push(from wire.Addr, data []byte) bool {
	sum, limit := q.room(data)
	if *sum+len(data) > limit || len(q.items)-q.head == memoryQueueDatagrams {
		return false
	}
	*sum += len(data)
	if len(q.items) == cap(q.items) && 2*q.head > len(q.items) { // move instead of growing if that frees half
		q.items = q.items[:copy(q.items, q.items[q.head:])]
		q.head = 0
	}
	q.items = append(q.items, Datagram{Addr: from, Data: append(q.store.get(len(data)), data...)})
	return true
}

// room returns the sum in which a datagram counts, and its limit.
func (q *queue) room(data []byte) (sum *int, limit int) {
	if len(data) > MaxDatagram {
		return &q.large, memoryLargeBytes
	}
	return &q.bytes, memoryQueueBytes
}

// pop returns the oldest datagrams. It reuses the buffers that the previous pop returned.
func (q *queue) pop(into []Datagram) int {
	for _, b := range q.handedOut {
		q.store.put(b)
	}
	q.handedOut = q.handedOut[:0]
	n := copy(into, q.items[q.head:])
	for i := range into[:n] {
		sum, _ := q.room(into[i].Data)
		*sum -= len(into[i].Data)
		q.handedOut = append(q.handedOut, into[i].Data)
		q.items[q.head+i] = Datagram{}
	}
	q.head += n
	if q.head == len(q.items) {
		q.items, q.head = q.items[:0], 0
	}
	return n
}
