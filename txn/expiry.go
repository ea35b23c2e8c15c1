package txn

import (
	"math"

	"github.com/anodekv/anode/internal/wire"
)

// Expiry says when a written value expires. A positive Expiry is a [Timestamp]. A negative one is
// a time to live, see [TTL]. Zero is never.
type Expiry int64

// TTL returns the expiry at a positive duration after the commit.
func TTL(d wire.Duration) Expiry { return Expiry(-d) }

// Time returns when a value with this commit timestamp expires, or 0 if it never does.
func (e Expiry) Time(commit Timestamp) Timestamp {
	if e >= 0 {
		return Timestamp(e)
	}
	if t := commit - Timestamp(e); t > commit {
		return t
	}
	return math.MaxInt64 // the sum has overflowed
}

// HasExpiry reports whether a write has an expiry.
func (w *Work) HasExpiry() bool {
	for i := range w.Writes {
		if w.Writes[i].Expiry != 0 {
			return true
		}
	}
	return false
}
