package runner

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/anodekv/anode/bench/workload"
)

const (
	// Bounds of recorded latencies, with three significant digits. Longer latencies count as the
	// maximum.
	minLatency = time.Microsecond
	maxLatency = 5 * time.Minute
	// recorders is the number of recorders that clients share. Each needs 200 kB for each kind.
	recorders = 16
	// unstartedSteps is the resolution of the waiting times of operations that were not started.
	unstartedSteps = 1000
)

// recorder counts the results of some clients.
type recorder struct {
	mu        sync.Mutex
	latencies *hdrhistogram.Histogram // of successful operations and of those that were not started

	commits, retries, missing int64
	aborted, errors           int64
	waiting                   int64 // not started
	first                     error

	// kinds has the operations by their kind, until they are summed up.
	kinds map[workload.Kind]*recorder
}

func newRecorder() *recorder {
	return &recorder{latencies: hdrhistogram.New(int64(minLatency), int64(maxLatency), 3), kinds: map[workload.Kind]*recorder{}}
}

func (r *recorder) of(kind workload.Kind) *recorder {
	if r.kinds[kind] == nil {
		r.kinds[kind] = newRecorder()
	}
	return r.kinds[kind]
}

// take records an operation. The latency of a failed one is not recorded, because it is that of a
// timeout.
func (r *recorder) take(kind workload.Kind, took time.Duration, out *Outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.of(kind).count(took, out)
}

func (r *recorder) count(took time.Duration, out *Outcome) {
	r.retries += int64(out.Retries)
	r.missing += int64(out.Missing)
	switch {
	case out.Err == nil:
		r.commits++
		r.latency(took, 1)
		return
	case errors.Is(out.Err, ErrAborted):
		r.aborted++
	default:
		r.errors++
	}
	r.first = cmp.Or(r.first, out.Err)
}

func (r *recorder) latency(took time.Duration, times int64) {
	// It cannot fail between the bounds.
	_ = r.latencies.RecordValues(int64(min(max(took, minLatency), maxLatency)), times)
}

func (r *recorder) add(other *recorder) {
	r.latencies.Merge(other.latencies)
	r.commits += other.commits
	r.retries += other.retries
	r.missing += other.missing
	r.aborted += other.aborted
	r.errors += other.errors
	r.waiting += other.waiting
	r.first = cmp.Or(r.first, other.first)
}

// unstarted records operations that were due and that no client has started. Their latency is the
// time since they were due, which is a lower bound.
func (r *recorder) unstarted(p *pacer, run *run, begun int64) {
	last := p.number(run.end)
	step := max(1, (last-begun)/unstartedSteps)
	for n := begun; n < last; n += step {
		times := min(step, last-n)
		r.waiting += times
		r.latency(run.end.Sub(p.at(n)), times)
	}
}
