package stats

import (
	"iter"
	"math/bits"
	"time"
)

// buckets is the size of a histogram. Four buckets cover each doubling of the time, and the last
// one takes all above 4 minutes.
const buckets = 108

// Histogram counts calls by their time.
type Histogram [buckets]int64

func bucketOf(took time.Duration) int {
	below := uint64(max(took-1, 0) / time.Microsecond)
	shift := max(bits.Len64(below)-3, 0)
	return min(4*shift+int(below>>shift), buckets-1)
}

// bound returns the longest time in a bucket, in microseconds.
func bound(bucket int) int64 {
	shift := max(bucket/4-1, 0)
	return int64(bucket-4*shift+1) << shift
}

// Percentile returns the microseconds within which p percent of the calls have ended. It rounds up
// to the end of a bucket.
func (s *Summary) Percentile(p float64) int64 {
	var sum int64
	for b, n := range &s.Histogram {
		if sum += n; n > 0 && float64(sum)*100 >= p*float64(s.Calls) {
			return bound(b)
		}
	}
	return 0
}

// Cumulative yields powers of two of microseconds, with the calls that have ended within each. It
// leaves out those that add no call.
func (h *Histogram) Cumulative() iter.Seq2[int64, int64] {
	return func(yield func(int64, int64) bool) {
		var sum, reported int64
		for b, n := range h {
			if sum += n; sum > reported && bits.OnesCount64(uint64(bound(b))) == 1 {
				if reported = sum; !yield(bound(b), sum) {
					return
				}
			}
		}
	}
}
