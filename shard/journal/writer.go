package journal

import (
	"math"
	"math/bits"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

// Stats describes a journal.
type Stats struct {
	Position        uint64 // of the end of the stream on disk
	SinceCheckpoint int64  // bytes on disk
	// Oldest is when the oldest record was appended that is not on disk, or earlier; zero if there
	// is none.
	Oldest time.Time
	// Unwritten is the length of the records that no segment has yet.
	Unwritten int64
	// Stalled is since when a write to the segments hangs or fails, or zero. Failing says that it
	// has failed. Meanwhile the node log may make records durable.
	Stalled    time.Time
	Failing    bool
	Checkpoint CheckpointStats // the last one
	Syncs      uint64
	SyncTotal  time.Duration
	SyncMax    time.Duration
	SyncTimes  SyncTimes
	Failures   uint64
	LastError  error // of a write; stays when later ones succeed
}

// SyncTimes counts synced writes by how long they took. Each bucket counts twice as long a time as
// the one before, see [SyncBound].
type SyncTimes [19]uint64

const firstSyncBound = 125 * time.Microsecond

// SyncBound returns the longest time that a bucket counts, and false for the last one, which has no
// bound.
func SyncBound(bucket int) (time.Duration, bool) {
	return firstSyncBound << bucket, bucket < len(SyncTimes{})-1
}

func (s *Stats) countSync(took time.Duration) {
	s.SyncTimes[min(bits.Len64(uint64(max(took-1, 0)/firstSyncBound)), len(s.SyncTimes)-1)]++
	s.Syncs++
	s.SyncTotal += took
	s.SyncMax = max(s.SyncMax, took)
}

// writer copies the stream from the ring to the segments, in a goroutine of its own.
type writer struct {
	// busy protects the ring and the segments from a repair. The writer's goroutine holds it,
	// except while it sleeps and between two writes.
	busy     sync.Mutex
	ring     *ring
	segments *segments
	shared   bool // the ring
	beat     beat
	brake    brake
	wrote    func()
	member   *member // nil without a node log
	// limit is the amount of waiting records that are written without a delay.
	limit uint64

	// synced is the position up to which the segments have the stream.
	synced atomic.Uint64
	// asked is the position up to which the stream is written without a delay.
	asked atomic.Uint64
	// wakeAt is the end of the stream at which the writer wants to be woken.
	wakeAt atomic.Uint64
	wake   chan struct{}
	// oldest is when the oldest record was appended that is not on disk, or earlier; nil if there
	// is none. sights has earlier ends of the stream that are not on disk, in order.
	oldest atomic.Pointer[time.Time]
	sights []sight

	closing, killed, ended chan struct{}

	mu    sync.Mutex // never held during a system call
	stats Stats
}

// sight is an end of the stream, and a time before it was read. What follows was appended later.
type sight struct {
	end uint64
	at  time.Time
}

const (
	awake      = math.MaxUint64
	retryFirst = 10 * time.Millisecond
	retryMax   = time.Second
)

// appended tells the writer about a new end of the stream.
//
// It dates the first record that waits. The writer may not get to that for long, because a check of
// the files can hang on the disk. The writer may also have written the record already, so it is
// woken to clear the date.
func (w *writer) appended(end uint64) {
	first := w.dateOldest()
	if first || end >= w.wakeAt.Load() {
		w.rouse()
	}
}

// dateOldest sets oldest to the present time unless it is set, and reports whether it has done so.
func (w *writer) dateOldest() bool {
	if w.oldest.Load() != nil {
		return false
	}
	now := time.Now()
	return w.oldest.CompareAndSwap(nil, &now)
}

// durable returns the position up to which a power loss leaves the stream.
func (w *writer) durable() uint64 {
	if w.member == nil {
		return w.synced.Load()
	}
	return max(w.synced.Load(), w.member.logged.Load())
}

// ask has the stream written up to a position without a delay. Any goroutine may call it.
func (w *writer) ask(position uint64) {
	for asked := w.asked.Load(); asked < position; asked = w.asked.Load() {
		w.asked.CompareAndSwap(asked, position)
	}
	w.rouse()
}

func (w *writer) rouse() {
	w.wakeAt.Store(awake)
	wait.Wake(w.wake)
}

func (w *writer) run() {
	defer close(w.ended)
	w.busy.Lock()
	defer w.busy.Unlock()
	for w.copyStream() != nil { // the ring is broken
		if !w.rest(nil) {
			return
		}
	}
}

// copyStream writes until the writer has to end. It fails if the ring does.
func (w *writer) copyStream() (err error) {
	defer func(panicOnFault bool) { // the ring may have been replaced by then
		debug.SetPanicOnFault(panicOnFault)
		w.ring.caught(recover(), &err)
	}(debug.SetPanicOnFault(true))
	retry := retryFirst
	for w.await() {
		now, end, from := time.Now(), w.ring.end.Load(), w.synced.Load()
		if n := len(w.sights); n == 0 || w.sights[n-1].end < end {
			w.sights = append(w.sights, sight{end, now})
		}
		if err := w.write(w.shared, w.segments.take(w.ring, end, w.shared)...); err != nil {
			w.busy.Unlock()
			select {
			case <-time.After(retry):
			case <-w.killed:
			}
			w.busy.Lock()
			retry = min(2*retry, retryMax)
			continue
		}
		retry = retryFirst
		for len(w.sights) > 0 && w.sights[0].end <= w.synced.Load() {
			w.oldest.Store(&w.sights[0].at)
			w.sights = w.sights[1:]
		}
		w.beat.asked = w.asked.Load() > from
		if w.wrote != nil && (!w.shared || w.beat.asked) {
			w.wrote()
		}
		w.busy.Unlock()
		w.brake.pause(w.synced.Load(), time.Since(now))
		w.busy.Lock() // a repair gets its turn
	}
	if !w.ring.usable() {
		return errRingBroken
	}
	return nil
}

// write writes batches, frees their room in the ring, and counts them.
func (w *writer) write(ring bool, batches ...batch) error {
	w.segments.flags = 0
	if w.member != nil && w.member.logged.Load() > w.segments.position {
		w.segments.flags = inNodeLog
	}
	began := w.beginWrite()
	size, err := w.segments.write(ring, batches...)
	took := time.Since(began)
	if err != nil {
		w.countFailure(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stats.Failing = err != nil
	if err != nil {
		return err
	}
	w.stats.Stalled = time.Time{}
	w.stats.countSync(took)
	w.stats.Position = w.segments.position
	w.stats.SinceCheckpoint += size
	assertOrder(w.synced.Load(), w.segments.position, "the end of the segments goes back")
	w.ring.assertOrder(w.segments.position, w.ring.end.Load(), "the segments have more than was appended")
	// begin moves before synced. A checkpoint counts once synced has passed it, and a restart
	// rewrites the stream from begin.
	w.ring.begin.Store(w.segments.position)
	w.synced.Store(w.segments.position)
	return nil
}

// beginWrite returns the time. It counts as the beginning of a stall until a write succeeds.
func (w *writer) beginWrite() time.Time {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stats.Stalled.IsZero() {
		w.stats.Stalled = now
	}
	return now
}

func (w *writer) countFailure(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stats.Failures++
	w.stats.LastError = err
}

// await waits until there is something to write. It returns false when the writer has to end, or
// the ring is broken.
func (w *writer) await() bool {
	for w.ring.usable() {
		end, synced := w.ring.end.Load(), w.synced.Load()
		if end == synced {
			// This can clear the date of a record that has just arrived. Then sleep returns at
			// once, without giving up busy, and the next round dates it.
			w.oldest.Store(nil)
		} else {
			w.dateOldest()
		}
		select {
		case <-w.killed:
			return false
		case <-w.closing: // the last records may have come after end was read
			return w.ring.end.Load() != synced
		default:
		}
		if end == synced {
			w.sleep(end+1, 0)
			continue
		}
		limit := synced + w.limit
		if w.member != nil && end < limit && w.asked.Load() <= synced { // the node log takes the records
			w.sleep(limit, 0)
			continue
		}
		wait := time.Until(w.beat.due(*w.oldest.Load()))
		if wait <= 0 || end >= limit || w.asked.Load() > synced {
			return true
		}
		w.sleep(limit, wait)
	}
	return false
}

// sleep returns when the stream has reached a position, after a time if it is not 0, or when the
// writer has to end. It may return earlier.
func (w *writer) sleep(position uint64, limit time.Duration) {
	w.wakeAt.Store(position)
	defer w.wakeAt.Store(awake)
	if w.ring.end.Load() >= position {
		return
	}
	var after <-chan time.Time
	if limit > 0 {
		after = time.After(limit)
	}
	w.rest(after)
}

// rest waits until the writer is woken, or until a time. It returns false if the writer has to end.
func (w *writer) rest(until <-chan time.Time) bool {
	w.busy.Unlock()
	defer w.busy.Lock()
	select {
	case <-w.wake:
	case <-until:
	case <-w.killed:
		return false
	case <-w.closing:
		return false
	}
	return true
}
