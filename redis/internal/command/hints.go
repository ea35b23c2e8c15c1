package command

import "sync/atomic"

const (
	// maxHintBytes bounds the value of a hint.
	maxHintBytes = 4 << 10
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
	cache
	sites [1 << 13]site // by a hash
}

// site is a place in a script at which it reads.
type site struct {
	score atomic.Int32
	names atomic.Pointer[[]string] // of the collection that it has last read as a whole
}

// NewHints returns hints that take about limit bytes at most.
func NewHints(limit int) *Hints { return &Hints{cache: newCache(limit, maxHintBytes)} }

// record counts a prediction. Concurrent calls may lose a count.
func (s *site) record(right bool) {
	if score := s.score.Load(); !right {
		s.score.Store(max(score-trusted, 0))
	} else if score < maxScore {
		s.score.CompareAndSwap(score, score+1)
	}
}
