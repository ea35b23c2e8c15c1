package login

import (
	"slices"
	"sync"

	"github.com/anodekv/anode/internal/wire"
)

const (
	// maxPerCredential requests of one credential wait, which takes a tenth of a second. Beyond
	// maxWaiting, each other credential gets only one place.
	maxPerCredential = 256
	maxWaiting       = 1024
)

// Waiting is a verified request, and what its answer needs.
type Waiting struct {
	Request
	From wire.Addr
	// Shown is the client key that the user "default" has shown. It is zero for other users.
	Shown wire.Key
}

// Queue holds requests until a node answers them. The credentials take turns, so that a flood of
// logins delays only those of its own credential. Any goroutine may use it. The zero Queue is
// empty.
type Queue struct {
	mu    sync.Mutex
	of    map[wire.CredentialID][]*Waiting
	turns []wire.CredentialID // the keys of the map
	len   int
}

// Push adds a request, unless there is no room, or one of its credential and address waits.
func (q *Queue) Push(w *Waiting) {
	q.mu.Lock()
	defer q.mu.Unlock()
	own := q.of[w.ID]
	switch {
	case len(own) == 0:
		q.turns = append(q.turns, w.ID)
	case len(own) >= maxPerCredential, q.len >= maxWaiting, slices.ContainsFunc(own, func(o *Waiting) bool { return o.From == w.From }):
		return
	}
	if q.of == nil {
		q.of = map[wire.CredentialID][]*Waiting{}
	}
	q.of[w.ID] = append(own, w)
	q.len++
}

// Pop returns the next request, or nil.
func (q *Queue) Pop() *Waiting {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.len == 0 {
		return nil
	}
	id := q.turns[0]
	own := q.of[id]
	q.turns, q.len = q.turns[1:], q.len-1
	if delete(q.of, id); len(own) > 1 {
		q.of[id], q.turns = own[1:], append(q.turns, id)
	}
	return own[0]
}
