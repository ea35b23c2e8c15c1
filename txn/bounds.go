package txn

import (
	"encoding/binary"
	"math"
)

// boundsBytes is the length of Old in an [OpAddWithin]: two numbers, with their high bytes first.
const boundsBytes = 16

// AddWithin returns an addition, without its key, that fails unless least <= sum <= most.
func AddWithin(delta, least, most int64) Write {
	bounds := make([]byte, boundsBytes)
	binary.BigEndian.PutUint64(bounds, uint64(least))
	binary.BigEndian.PutUint64(bounds[8:], uint64(most))
	return Write{Op: OpAddWithin, Value: Number(delta), Old: bounds}
}

// bounds returns the sums that an addition allows.
func (w *Write) bounds() (least, most int64) {
	if len(w.Old) != boundsBytes {
		return math.MinInt64, math.MaxInt64
	}
	return int64(binary.BigEndian.Uint64(w.Old)), int64(binary.BigEndian.Uint64(w.Old[8:]))
}

func evaluateWithin(w Write, now []byte, found bool, expiry Expiry) (Write, Failure) {
	if len(w.Old) != boundsBytes {
		return Write{}, FailureMalformed
	}
	set, why := evaluateAdd(w, now, found, expiry)
	n, _ := ParseNumber(set.Value)
	least, most := w.bounds()
	if why == FailureOverflow || why == 0 && (n < least || n > most) {
		return Write{}, FailureCondition
	}
	return set, why
}

// thenWithin is [Write.Then] for two additions that each check their own sum, against their bounds
// or for an overflow. So the bounds of the first move by what the second adds.
func (w *Write) thenWithin(next *Write) (both Write, ok bool) {
	first, _ := ParseNumber(w.Value)
	second, _ := ParseNumber(next.Value)
	delta, ok := sum(first, second)
	firstLeast, firstMost := w.bounds()
	least, most := next.bounds()
	if moved, fits := sum(firstLeast, second); fits {
		least = max(least, moved)
	} else if second > 0 {
		return Write{}, false
	}
	if moved, fits := sum(firstMost, second); fits {
		most = min(most, moved)
	} else if second < 0 {
		return Write{}, false
	}
	both = AddWithin(delta, least, most)
	both.Key, both.Expiry = w.Key, w.Expiry
	return both, ok
}
