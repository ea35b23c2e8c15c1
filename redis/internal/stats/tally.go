package stats

import "time"

// Tally collects the calls of a script until its transaction has committed. It adds up similar
// calls, so a long loop takes no more memory than a short one.
type Tally struct {
	rows []row
	// LastCode is the code of the last call, if that has failed.
	LastCode string
}

type row struct {
	kind
	calls int64
	time  time.Duration
}

type kind struct {
	cmd    *Command // nil if it is unknown
	bucket int      // or rejected
	code   string
}

const rejected = -1

// Called adds a call. code is that of its error, or "".
func (t *Tally) Called(cmd *Command, took time.Duration, code string) {
	t.add(kind{cmd, bucketOf(took), code}, took)
}

// Rejected adds a command that was refused. cmd is nil if it is unknown.
func (t *Tally) Rejected(cmd *Command, code string) { t.add(kind{cmd, rejected, code}, 0) }

func (t *Tally) add(k kind, took time.Duration) {
	t.LastCode = k.code
	for i := range t.rows {
		if r := &t.rows[i]; r.kind == k {
			r.calls, r.time = r.calls+1, r.time+took
			return
		}
	}
	if t.rows == nil {
		t.rows = make([]row, 0, 4)
	}
	t.rows = append(t.rows, row{k, 1, took})
}

// Clear forgets all calls.
func (t *Tally) Clear() { t.rows, t.LastCode = t.rows[:0], "" }

// Add counts the calls of a tally.
func (t *Table) Add(stripe int64, tally *Tally) {
	for _, r := range tally.rows {
		if r.code != "" {
			t.Errors.Add(r.code, r.calls)
		}
		switch {
		case r.cmd == nil:
		case r.bucket == rejected:
			r.cmd.cell(stripe).rejected.Add(r.calls)
		default:
			if r.cmd.add(stripe, r.bucket, r.calls, r.time); r.code != "" {
				r.cmd.cell(stripe).failed.Add(r.calls)
			}
		}
	}
}
