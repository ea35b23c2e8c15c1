package journal

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

// memberBytes is the amount of waiting records from which a member writes its segments. It writes
// fewer only when it is asked to: by its owner, a lap or a failure of the log, a checkpoint, a
// reader of the archive, or its own end. So an entry that only moves an idle shard's clock costs no
// write there.
const memberBytes = maxBatch

// member is a journal whose newest records are durable in a node log.
type member struct {
	log    *NodeLog
	writer *writer
	stream streamID

	// offered says that the next write of the log takes the member's records.
	offered atomic.Bool
	// logged is the position up to which each byte is synced, in the log or in a segment.
	logged atomic.Uint64
	// since is a time before the records beyond logged were appended, see [sinceStart].
	since atomic.Int64
	// due is the position up to which the log has the member's records only before the present lap.
	// The log's busy protects it.
	due uint64
	// inWrite is the number of the last write with a part of its stream. busy protects it, too.
	inWrite uint64
	// leaving is held while the marker is removed.
	leaving sync.Mutex
}

// processStart is the origin of times that are stored as a number.
var processStart = time.Now()

func sinceStart() time.Duration { return time.Since(processStart) }

// appended tells the log about the records that follow a position.
func (m *member) appended(begin uint64) {
	if m.writer.durable() >= begin {
		m.since.Store(int64(sinceStart()))
	}
	if !m.offered.Swap(true) {
		m.log.offer(m)
	}
}

// wrote notes that the log has the stream up to a position. It was copied at one time, and its
// write took another.
func (m *member) wrote(end uint64, copied, took time.Duration) {
	w := m.writer
	if end <= w.durable() {
		return
	}
	w.ring.assertOrder(end, w.ring.end.Load(), "the node log has more than was appended")
	m.since.Store(int64(copied))
	m.logged.Store(end)
	if w.wrote != nil {
		w.wrote()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stats.countSync(took)
}

// oldest returns [Stats.Oldest]. unwritten is its value for the segments alone.
func (m *member) oldest(unwritten time.Time) time.Time {
	if m.writer.durable() >= m.writer.ring.end.Load() {
		return time.Time{}
	}
	if since := processStart.Add(time.Duration(m.since.Load())); since.After(unwritten) {
		return since
	}
	return unwritten
}

// writeLogged copies the records that only the log has into the segments. The caller holds the
// writer's lock. After a failure the records stay in the log.
func (m *member) writeLogged() {
	w, end := m.writer, m.logged.Load()
	for err := error(nil); err == nil && w.synced.Load() < end; {
		err = w.write(false, w.segments.take(w.ring, end, false)...)
	}
}

// leave removes the marker of the journal in a directory, whose segments have all records. If
// [Journal.Close] has given up meanwhile, the marker may be that of the next incarnation, and
// stays.
func (m *member) leave(dir string, f files) error {
	m.leaving.Lock()
	defer m.leaving.Unlock()
	if wait.Closed(m.writer.killed) {
		return ErrClosed
	}
	if err := removeMarker(dir, f); err != nil {
		return err
	}
	m.log.mu.Lock()
	defer m.log.mu.Unlock()
	if m.log.members[dir] == m {
		delete(m.log.members, dir)
	}
	return nil
}
