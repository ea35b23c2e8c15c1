package programs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/env"
)

// paddingMark separates a value from its padding. The history omits the padding.
const paddingMark = "|"

// Worker is one client of a history: it runs one transaction at a time.
type Worker struct {
	Client   int
	DB       *client.Client
	Env      env.Env
	Rand     *rand.Rand
	Keys     Keys
	Recorder Recorder

	// Timeout bounds each transaction. MaxLate is how long after that its call may return.
	Timeout, MaxLate time.Duration
	// Queries is the share of the unknown outcomes for which it asks, for up to QueryTimeout.
	Queries      float64
	QueryTimeout time.Duration
	// Padding draws by about how many bytes to lengthen a value.
	Padding func() int
	// Dawdle, if it is set, may prolong a pause of a wandering function.
	Dawdle func(context.Context)
	// Unobserved, if it is set, says whether attempts skip the test of their reads, as those of the
	// Redis server do. Only their last validation then stands between them and a wrong result.
	Unobserved func() bool
	// Generation selects the lists. Every read returns a whole list, so lists must stay short.
	Generation int
	// OnlyUpdates means that it writes only with Update, so that [Record.Seal] can add writes.
	OnlyUpdates bool
	// Attempts bounds the attempts of [Slow] and [Quick] transactions. If Calm is set, each must
	// commit.
	Attempts int
	Calm     bool

	// Commits counts its committed transactions.
	Commits int64
	written int
}

// Unique returns a value that no other client writes.
func (w *Worker) Unique() string {
	w.written++
	return fmt.Sprintf("c%d-%d", w.Client, w.written)
}

// Chance returns true with probability p.
func (w *Worker) Chance(p float64) bool { return w.Rand.Float64() < p }

// some returns between least and most different numbers below n.
func (w *Worker) some(n, least, most int) []int {
	return w.Rand.Perm(n)[:min(n, least+w.Rand.IntN(most-least+1))]
}

// Violation reports that this worker has seen something that the cluster must never show.
func (w *Worker) Violation(format string, args ...any) {
	w.Recorder.Violation("client %d: %s", w.Client, fmt.Sprintf(format, args...))
}

// padded returns the bytes to store for a value.
func (w *Worker) padded(value string) []byte {
	if copies := w.Padding() / (len(value) + 1); copies > 0 {
		return []byte(pad(value, copies))
	}
	return []byte(value)
}

// pad repeats a value, so that all parts of two values differ, and says how often.
func pad(value string, copies int) string {
	return strings.Repeat(value+paddingMark, copies) + strconv.Itoa(copies)
}

// ValueOf returns a stored value without its padding, and without the space at the beginning of a
// list. A damaged padding stays, so that the checks find a value that nobody has written.
func ValueOf(b []byte) check.Value {
	if b == nil {
		return check.Absent
	}
	stored := string(b)
	value, _, padded := strings.Cut(stored, paddingMark)
	if padded && stored != pad(value, strings.Count(stored, paddingMark)) {
		return check.Of(stored)
	}
	return check.Of(strings.TrimPrefix(value, " "))
}

// ValuesOf is [ValueOf] for several values.
func ValuesOf(raw [][]byte) []check.Value {
	values := make([]check.Value, len(raw))
	for i, b := range raw {
		values[i] = ValueOf(b)
	}
	return values
}

// Run runs and records one transaction. It reports whether that has committed.
func (w *Worker) Run(ctx context.Context, do func(context.Context, Record) error) bool {
	ctx, cancel := w.Env.WithTimeout(context.WithoutCancel(ctx), w.Timeout)
	defer cancel()
	record := w.Recorder.Begin(w.Client)
	deadline, _ := ctx.Deadline()
	err := do(ctx, record)
	if late := w.Env.Since(deadline); late > w.MaxLate {
		w.Violation("a call returned %v after its deadline: %v", late, err)
	}
	result := w.resultOf(ctx, err)
	record.End(result)
	if result.Outcome != check.Committed {
		return false
	}
	w.Commits++
	return true
}

// resultOf returns the result of a transaction that has returned err.
func (w *Worker) resultOf(ctx context.Context, err error) Result {
	r := Result{Outcome: check.Unknown, Err: err}
	failed, identified := errors.AsType[*client.Error](err)
	switch {
	case err == nil:
		r.Outcome = check.Committed
	case !w.Expect(err):
	case !errors.Is(err, client.ErrOutcomeUnknown):
		r.Outcome = check.Aborted
	case identified && w.Chance(w.Queries):
		r.Queried = true
		r.Outcome = w.query(ctx, failed)
	}
	return r
}

// query asks for an unknown outcome.
func (w *Worker) query(ctx context.Context, failed *client.Error) check.Outcome {
	ctx, cancel := w.Env.WithTimeout(context.WithoutCancel(ctx), w.QueryTimeout)
	defer cancel()
	switch known, err := w.DB.Outcome(ctx, failed.Txn); {
	case err != nil || known == client.Pending:
		return check.Unknown
	case known == client.Committed:
		return check.Committed
	default:
		return check.Aborted
	}
}

// underFaults are the errors that a cluster under faults may cause.
var underFaults = []error{
	client.ErrConflict, client.ErrUnavailable, client.ErrDataLoss, client.ErrOutcomeUnknown, client.ErrOverloaded,
	client.ErrTooOld, client.ErrClock, context.Canceled, context.DeadlineExceeded,
}

// Expect reports whether a call may return err. If not, it records a violation.
func (w *Worker) Expect(err error) bool {
	if err == nil || w.Recorder.Tolerates(err) || slices.ContainsFunc(underFaults, func(e error) bool { return errors.Is(err, e) }) {
		return true
	}
	w.Violation("unexpected error: %v", err)
	return false
}
