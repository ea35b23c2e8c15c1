package history

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/opendir"
)

const (
	// fileSuffix ends the names of recorders' files.
	fileSuffix = ".history"
	// violationMark begins a line with a violation.
	violationMark = "! "
)

// Now reads the monotonic clock that all processes of the machine share, in nanoseconds.
func Now() int64 {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic("history: no monotonic clock: " + err.Error()) // every supported system has one
	}
	return ts.Nano()
}

// Recorder records the transactions of one process. It is safe for concurrent use.
type Recorder struct {
	mu     sync.Mutex
	out    *bufio.Writer
	file   *os.File // or nil
	crash  bool
	next   int
	failed error
}

// NewRecorder returns a recorder that writes to w.
func NewRecorder(w io.Writer) *Recorder { return &Recorder{out: bufio.NewWriter(w)} }

// CreateRecorder returns a recorder that writes to a new file in dir. With crashSafe, the file has
// every write before it is sent to the cluster, so that the process may be killed at any time.
func CreateRecorder(dir, name string, crashSafe bool) (*Recorder, error) {
	f, err := os.OpenFile(filepath.Join(dir, name+fileSuffix), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	r := NewRecorder(f)
	r.file, r.crash = f, crashSafe
	return r, nil
}

// Record is a transaction that is being recorded. It belongs to one goroutine.
type Record struct {
	recorder *Recorder
	number   int
	txn      check.Txn
}

// Begin starts the record of a transaction that begins now.
func (r *Recorder) Begin(client int) *Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next++
	return &Record{recorder: r, number: r.next, txn: check.Txn{Client: client, Start: Now(), End: check.Never, Outcome: check.Unknown}}
}

// Op adds operations.
func (t *Record) Op(ops ...check.Op) { t.txn.Ops = append(t.txn.Ops, ops...) }

// Reset removes all operations. Call it when the attempt that made them had no effect.
func (t *Record) Reset() { t.txn.Ops = t.txn.Ops[:0] }

// Sync must be called after the last operation and before the transaction can take effect.
func (t *Record) Sync() {
	if t.recorder.crash {
		t.recorder.write(t)
	}
}

// End records that the transaction ended now.
func (t *Record) End(outcome check.Outcome) {
	t.txn.End, t.txn.Outcome = Now(), outcome
	t.recorder.write(t)
}

// write appends a line for the transaction. The last line of a transaction is the valid one.
func (r *Recorder) write(t *Record) {
	var b bytes.Buffer
	fmt.Fprintf(&b, "%d ", t.number)
	err := check.History{t.txn}.Dump(&b)
	r.append(b.Bytes(), err)
}

// Violation records that a client observed something that the cluster must never show. It makes the
// run fail.
func (r *Recorder) Violation(format string, args ...any) {
	line := fmt.Sprintf(violationMark+"%d %s", Now(), strconv.Quote(fmt.Sprintf(format, args...)))
	r.append([]byte(line+"\n"), nil)
}

func (r *Recorder) append(line []byte, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil {
		_, err = r.out.Write(line)
	}
	if err == nil && r.crash {
		err = r.out.Flush()
	}
	r.failed = errors.Join(r.failed, err)
}

// Close flushes the recorder and closes its file. It returns the first error of any write.
func (r *Recorder) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := errors.Join(r.failed, r.out.Flush())
	if r.file != nil {
		err = errors.Join(err, r.file.Close())
	}
	return err
}

// ReadDir reads the files of all recorders in a directory. It returns the history, ordered by
// start, and the violations.
func ReadDir(dir string) (h check.History, violations []string, err error) {
	for _, name := range opendir.Glob(dir, "*"+fileSuffix) {
		b, err := os.ReadFile(name)
		if err != nil {
			return nil, nil, err
		}
		some, more, err := Read(b)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
		h, violations = append(h, some...), append(violations, more...)
	}
	slices.SortStableFunc(h, func(a, b check.Txn) int { return cmp.Compare(a.Start, b.Start) })
	return h, violations, nil
}

// Read reads what one recorder has written. An incomplete last line is ignored, because its process
// was killed.
func Read(b []byte) (h check.History, violations []string, err error) {
	last := map[int][]byte{} // the last line of each transaction
	var order []int
	for line := range bytes.Lines(b) {
		if line[len(line)-1] != '\n' {
			break
		}
		if text, ok := bytes.CutPrefix(line, []byte(violationMark)); ok {
			violations = append(violations, string(bytes.TrimSpace(text)))
			continue
		}
		number, txn, ok := bytes.Cut(line, []byte(" "))
		n, err := strconv.Atoi(string(number))
		if !ok || err != nil {
			return nil, nil, fmt.Errorf("malformed line: %.80q", line)
		}
		if last[n] == nil {
			order = append(order, n)
		}
		last[n] = txn
	}
	readers := make([]io.Reader, 0, len(order))
	for _, n := range order {
		readers = append(readers, bytes.NewReader(last[n]))
	}
	h, err = check.Load(io.MultiReader(readers...))
	return h, violations, err
}
