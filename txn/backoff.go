package txn

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

const (
	// firstPause is the first pause after a conflict, in durations of an attempt. The other
	// transaction has usually finished by then.
	firstPause = 2
	// longestPause bounds the pause, in durations of an attempt. About this many clients can share
	// one contended key before retries conflict with each other.
	longestPause = 64
)

const (
	// QueuedRetries is how often a transaction that takes no turns should be tried again without a
	// pause if its read waits in the queue of a leader instead, see [ReadOptions].
	QueuedRetries = 4
	// MaxQueuedKeys bounds the keys of a read that waits in this queue.
	MaxQueuedKeys = 16
)

// Backoff computes the pause before a transaction is tried again after a conflict. Pauses double,
// and are measured in durations of an attempt, so that they suit fast and slow networks. The zero
// Backoff is ready to use.
type Backoff struct{ pause wire.Duration }

// Next returns the next pause. attempt is the duration of the failed attempt. chance is a random
// number in [0, 1) that spreads transactions which failed at the same time.
func (b *Backoff) Next(attempt wire.Duration, chance float64) wire.Duration {
	attempt = max(attempt, times.LeastBackoff/firstPause)
	b.pause = max(firstPause*attempt, min(2*b.pause, longestPause*attempt))
	b.pause = min(b.pause, times.MaxBackoff)
	return b.pause/2 + wire.Duration(chance*float64(b.pause))
}
