package mvcc

import "github.com/anodekv/anode/internal/base/prefetch"

// ahead is how many writes before its use a free value is prefetched.
const ahead = 3

// The number of free values and histories that a pool keeps. Versions are removed some time after
// they were replaced, so the pool must even out a rate of writes that varies. keptValueBytes bounds
// the values together.
const (
	keptValues     = 16384
	keptValueBytes = 4 << 20
	keptHistories  = 16384
)

// wastedBytes is how much of a reused slice may stay empty: at most half of a small one, and about
// an eighth of a large one.
const wastedBytes = 2048

// pool keeps the memory of removed versions for new ones. A store whose keys are overwritten at a
// steady rate allocates nothing.
type pool struct {
	values    [][]byte
	bytes     int // the capacity of values
	histories []*history
}

// getValue returns an empty slice with room for n bytes.
func (p *pool) getValue(n int) []byte {
	if free := len(p.values); free > 0 && n > 0 {
		if free > ahead {
			next := p.values[free-1-ahead]
			prefetch.Bytes(next[:cap(next)])
		}
		value := p.values[free-1]
		p.values[free-1] = nil
		p.values = p.values[:free-1]
		p.bytes -= cap(value)
		// A slice of another size is dropped, because the sizes of the values have changed.
		if fits(value, n) {
			return value
		}
	}
	return make([]byte, 0, n)
}

func fits(value []byte, n int) bool {
	return cap(value) >= n && cap(value)-n <= min(n+1, max(n/8, wastedBytes))
}

// putValue returns a value to the pool. No version may use it any more.
func (p *pool) putValue(value []byte) {
	if n := cap(value); n > 0 && p.bytes+n <= keptValueBytes && len(p.values) < keptValues {
		p.values = append(p.values, value[:0])
		p.bytes += n
	}
}

// getHistory returns an empty history.
func (p *pool) getHistory() *history {
	n := len(p.histories)
	if n == 0 {
		return &history{}
	}
	h := p.histories[n-1]
	p.histories = p.histories[:n-1]
	return h
}

// putHistory returns a history to the pool. No chain may use it any more.
func (p *pool) putHistory(h *history) {
	if len(p.histories) < keptHistories {
		*h = history{}
		p.histories = append(p.histories, h)
	}
}
