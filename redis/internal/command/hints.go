package command

import (
	"bytes"
	"sync"
	"sync/atomic"
)

const (
	// maxHintBytes bounds the value of a hint. hintBytes is its memory without key and value.
	maxHintBytes = 4 << 10
	hintBytes    = 96
	// A site guesses while its score is at least trusted. Each right prediction adds 1, up to
	// maxScore, and each wrong one takes trusted away. So one wrong prediction ends the guessing,
	// and a site that is wrong more than once in 64 times seldom guesses.
	trusted  = 64
	maxScore = 2*trusted - 1
)

// Hints has what the scripts of a server have last read and written, from which [Guesses] predict
// their reads. Other writers change the keys without notice, so no result may depend on a hint. It
// is safe for concurrent use.
type Hints struct {
	mu sync.Mutex
	// When young has taken half of the limit, it replaces old.
	young, old        map[string][]byte
	youngBytes, limit int

	sites [1 << 13]site // by a hash
}

// site is a place in a script at which it reads.
type site struct {
	score atomic.Int32
	names atomic.Pointer[[]string] // of the collection that it has last read as a whole
}

// NewHints returns hints that take about limit bytes at most.
func NewHints(limit int) *Hints { return &Hints{young: map[string][]byte{}, limit: limit} }

// get returns the hint for a key, or nil.
func (h *Hints) get(key string) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	if value, ok := h.young[key]; ok {
		return value
	}
	return h.old[key]
}

// set records the value of a key, or with nil that it does not exist.
func (h *Hints) set(key string, value []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before, ok := h.young[key]
	if ok {
		if value != nil && bytes.Equal(before, value) {
			return
		}
		h.youngBytes -= hintBytes + len(key) + len(before)
	}
	if value == nil || len(value) > maxHintBytes {
		delete(h.young, key)
		delete(h.old, key)
		return
	}
	h.young[key] = bytes.Clone(value) // it may be a part of a large buffer
	if h.youngBytes += hintBytes + len(key) + len(value); h.youngBytes > h.limit/2 {
		h.old, h.young, h.youngBytes = h.young, map[string][]byte{}, 0
	}
}

// record counts a prediction. Concurrent calls may lose a count.
func (s *site) record(right bool) {
	if score := s.score.Load(); !right {
		s.score.Store(max(score-trusted, 0))
	} else if score < maxScore {
		s.score.CompareAndSwap(score, score+1)
	}
}
