package history

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
)

// A reader repeats plain reads of one key on an SDK client of its own, so that the kernel of a
// leader answers most of them. The other workers write the same keys.

const (
	// A reader repeats a read up to longestSeries times, and waits for readerPause after each
	// readerBurst of them.
	longestSeries, readerBurst = 400, 4
	readerPause                = 500 * time.Microsecond
	// readerLife is how long a reader keeps its client. After many lost answers, a client would
	// leave the kernel alone for the rest of the round.
	readerLife = 2 * time.Second
	// longestTTL bounds the life of a reader's expiring key.
	longestTTL = 200 * time.Millisecond
)

// read runs a reader until the context ends.
func (l *Load) read(ctx context.Context) {
	w := l.worker(nil)
	w.Padding = func() int { return 0 } // the answer of a kernel is one packet
	for wait.Sleep(ctx, readerPause) {
		db, err := l.open(ctx, nil)
		if err != nil { // the cluster may be under faults
			continue
		}
		w.DB = db
		for until := time.Now().Add(readerLife); ctx.Err() == nil && time.Now().Before(until); {
			l.readSeries(ctx, w)
		}
		t := tallyOf(w.DB)
		t.ReaderReads, t.ReaderHits = t.FastReads+t.SlowReads, t.CachedReads
		l.count(t)
		_ = w.DB.Close()
	}
}

// readSeries repeats one read. It ends when a key is absent, because that gets no entry.
func (l *Load) readSeries(ctx context.Context, w *programs.Worker) {
	key := w.AnyRegister()
	read := func() bool {
		value, ok := w.Get(ctx, key)
		return ok && value != nil
	}
	switch w.Rand.IntN(10) {
	case 0:
		l.readUntilExpiry(ctx, w)
		return
	case 1, 2:
		w.Put(ctx, key) // the mix may lack registers
	case 3, 4:
		cells := w.Keys.Many(programs.Cell, w.Keys.Cells)
		one, other := cells[w.Rand.IntN(len(cells))], cells[w.Rand.IntN(len(cells))]
		read = func() bool { return w.ViewInSteps(ctx, one, other) }
	}
	for n := w.Rand.IntN(longestSeries); n >= 0 && ctx.Err() == nil && read(); n-- {
		if n%readerBurst == 0 {
			wait.Sleep(ctx, readerPause)
		}
	}
}

// readUntilExpiry writes a key that soon expires, and reads it until it is gone. No kernel answers
// a scan. So when a scan has missed the key, each later Get must. The history omits the key.
func (l *Load) readUntilExpiry(ctx context.Context, w *programs.Worker) {
	key := fmt.Sprintf("%sx/%s/", w.Keys.Prefix, w.Unique())
	ttl := time.Millisecond + time.Duration(w.Rand.Int64N(int64(longestTTL)))
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	err := w.DB.Put(ctx, key, []byte("x"), client.WithTTL(ttl))
	for n := 0; err == nil && n < longestSeries && wait.Sleep(ctx, readerPause); n++ {
		gone := false
		if n%10 == 9 {
			var pairs []client.Pair
			pairs, err = w.DB.Scan(ctx, client.ScanOptions{Prefix: key})
			gone = len(pairs) == 0
		}
		if err == nil {
			_, err = w.DB.Get(ctx, key)
		}
		if err == nil && gone {
			w.Violation("a Get finds %q, and an earlier scan has shown that it has expired", key)
		}
	}
	if errors.Is(err, client.ErrNotFound) {
		l.count(Tally{Done: map[string]int64{"expiries": 1}})
	} else {
		w.Expect(err)
	}
}
