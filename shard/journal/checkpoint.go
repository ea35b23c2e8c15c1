package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// A checkpoint is a file with the state after an op, as the state machine writes it. It consists of
// a header, the data, zeros up to a whole block, and the footer as the last bytes. Its number is
// the position from which on the stream continues the state.
type (
	checkpointHeader struct {
		Magic    [7]byte
		Version  uint8
		Journal  uint64
		Owner    Owner
		Op       wire.Op
		Position uint64
	}
	checkpointFooter struct {
		Length uint64 // of header and data
		Sum    uint64 // XXH64 of them
	}
)

var (
	checkpointMagic      = [7]byte([]byte("anodeCp"))
	checkpointHeaderSize = binary.Size(checkpointHeader{})
	footerSize           = binary.Size(checkpointFooter{})
)

// CheckpointStats describes a checkpoint.
type CheckpointStats struct {
	Op    wire.Op
	Time  time.Time // when it was complete
	Bytes int64
}

// checkpoints is the part of a journal that knows its checkpoints.
type checkpoints struct {
	writing atomic.Bool
	// covered is the position of the newest checkpoint.
	covered atomic.Uint64
	kept    []uint64 // the positions of the last two, in order
	loaded  CheckpointStats
	// trimmed says that [Journal.Trim] has followed the newest one. The replicas of a shard get
	// there together, so the next one needs the offset again.
	trimmed atomic.Bool
}

// CheckpointDue reports whether the caller should write a checkpoint now: the journal has grown by
// more than the size of the data, or the state is incomplete without one. Only one is written at a
// time.
func (j *Journal) CheckpointDue(dataBytes int64) bool {
	if j.writing.Load() || j.gap.position.Load() == unrepaired {
		return false
	}
	growth := max(dataBytes, minJournal)
	if len(j.kept) == 0 || j.trimmed.Load() {
		growth += int64(j.cfg.CheckpointOffset * float64(growth))
	}
	return j.needsCheckpoint() || j.Stats().SinceCheckpoint > growth
}

// Checkpoint writes a checkpoint. Another goroutine than the replica's may use it.
type Checkpoint struct {
	journal  *Journal
	op       wire.Op
	position uint64 // of the records that continue it
	end      uint64 // and the position after them

	path   string
	file   file // nil before the first write
	buffer []byte
	filled int
	offset int64
	sum    *xxhash.Digest
	length uint64
	since  int64 // Stats.SinceCheckpoint when it began
}

// restateTries is for how many milliseconds the beginning of a checkpoint waits for the disk if its
// records fill much of the ring. Under a steady load, no later try might find room for them.
const restateTries = 50

// BeginCheckpoint begins a checkpoint of the present state, the one after op. The records restate
// the view and the log after op: an Enter with From = op, and the entries. So the state can be
// built from the checkpoint and the stream that follows. It fails like [Journal.Append].
func (j *Journal) BeginCheckpoint(op wire.Op, rest *paxos.JournalRecords) (*Checkpoint, error) {
	if rest.Enter == nil || rest.Enter.From != op || rest.Enter.Begins != paxos.Continued {
		return nil, fmt.Errorf("journal: the records after a checkpoint at op %d do not continue it", op)
	}
	if j.refused { // rest has those entries, too, and they would follow it a second time
		return nil, ErrFull
	}
	if !j.writing.CompareAndSwap(false, true) {
		return nil, errors.New("journal: another checkpoint is being written")
	}
	position, err := j.append(rest)
	for try := 0; errors.Is(err, ErrFull) && size(rest) > len(j.ring.data)/2 && try < restateTries; try++ {
		time.Sleep(time.Millisecond)
		position, err = j.append(rest)
	}
	if err != nil {
		j.writing.Store(false)
		return nil, err
	}
	c := &Checkpoint{journal: j, op: op, position: position, end: j.end, since: j.Stats().SinceCheckpoint, sum: xxhash.New()}
	c.path = numbered(j.cfg.Dir, checkpointPrefix, c.position)
	c.buffer = aligned(maxBatch)
	h := checkpointHeader{checkpointMagic, version, j.id.Journal, j.cfg.Owner, op, c.position}
	if _, err := binary.Encode(c.buffer, binary.LittleEndian, &h); err != nil {
		panic(err) // the buffer is larger
	}
	c.filled = checkpointHeaderSize
	c.setBrake()
	return c, nil
}

// Write continues the data.
func (c *Checkpoint) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; {
		if c.filled == len(c.buffer) {
			if err := c.flush(); err != nil {
				return len(p) - len(rest), err
			}
		}
		n := copy(c.buffer[c.filled:], rest)
		c.filled += n
		rest = rest[n:]
	}
	return len(p), nil
}

// Saved returns how many bytes the disk has.
func (c *Checkpoint) Saved() int64 { return c.offset }

// leadSegments is by how much the journal may outgrow a checkpoint: 768 MiB by default. With less,
// a small state under heavy writes would spend much of its disk's time on checkpoints.
const leadSegments = 12

// Behind reports whether the journal has grown by much more than a quarter of the checkpoint. The
// caller must not pause between writes then, or the journal would reach many times the size of the
// data. Nor must it while files are lost, because the replica acknowledges nothing then.
func (c *Checkpoint) Behind() bool {
	return !c.journal.Repaired() ||
		c.journal.writer.synced.Load() > c.end+c.length/4+leadSegments*uint64(c.journal.cfg.SegmentBytes)
}

// setBrake lets the journal grow by a segment more than that, and by half of the checkpoint.
func (c *Checkpoint) setBrake() {
	c.journal.writer.brake.from.Store(c.end + c.length/2 + (leadSegments+1)*uint64(c.journal.cfg.SegmentBytes))
}

// finish makes way for the next checkpoint.
func (c *Checkpoint) finish() {
	c.journal.writer.brake.from.Store(0)
	c.journal.writing.Store(false)
}

// flush writes the whole buffer, because direct writes need whole blocks. It is full, or the data
// has ended and left no room for the footer.
func (c *Checkpoint) flush() error {
	_, _ = c.sum.Write(c.buffer[:c.filled])
	c.length += uint64(c.filled)
	c.setBrake()
	clear(c.buffer[c.filled:])
	return c.writeBlocks(len(c.buffer))
}

func (c *Checkpoint) writeBlocks(n int) (err error) {
	if c.file == nil {
		if c.file, _, err = c.journal.files.open(c.path + unfinished); err != nil {
			return err
		}
	}
	if err := c.file.write(c.offset, c.buffer[:n]); err != nil {
		return err
	}
	c.offset, c.filled = c.offset+int64(n), 0
	return nil
}

// Commit completes the checkpoint. It waits until the disk has the records that continue it. If it
// fails, the checkpoint is aborted.
func (c *Checkpoint) Commit() error {
	err := c.commit()
	if err != nil {
		c.Abort()
		return fmt.Errorf("write a checkpoint: %w", err)
	}
	c.file.close()
	c.finish()
	return nil
}

func (c *Checkpoint) commit() error {
	if c.filled+footerSize > len(c.buffer) {
		if err := c.flush(); err != nil {
			return err
		}
	}
	_, _ = c.sum.Write(c.buffer[:c.filled])
	c.length += uint64(c.filled)
	size := wholeBlocks(c.filled + footerSize)
	clear(c.buffer[c.filled:size])
	le.PutUint64(c.buffer[size-16:], c.length)
	le.PutUint64(c.buffer[size-8:], c.sum.Sum64())
	if err := c.writeBlocks(size); err != nil {
		return err
	}
	j := c.journal
	j.writer.ask(c.end)
	for j.writer.synced.Load() < c.end {
		select {
		case <-j.writer.ended:
			return ErrClosed
		case <-j.writer.killed:
			return ErrClosed
		case <-time.After(time.Millisecond):
		}
	}
	if j.ended.Load() {
		return ErrClosed
	}
	if err := j.files.rename(c.path+unfinished, c.path); err != nil {
		return err
	}
	if err := j.manifest.update(func(e *extent) { e.Checkpoint = c.position }); err != nil {
		return errors.Join(err, j.files.remove(c.path))
	}
	j.keep(c)
	return nil
}

// keep makes c the newest checkpoint, and removes those before the last two. If c closes a gap, it
// removes all others, because no stream continues them.
func (j *Journal) keep(c *Checkpoint) {
	assertOrder(c.end, j.writer.synced.Load(), "a checkpoint counts before the segments continue it")
	j.kept = append(j.kept, c.position)
	gap := j.gap.position.Load()
	closes := j.covered.Load() < gap && gap <= c.position
	for len(j.kept) > 2 || closes && len(j.kept) > 1 {
		_ = j.files.remove(numbered(j.cfg.Dir, checkpointPrefix, j.kept[0]))
		j.kept = j.kept[1:]
	}
	if len(j.kept) == 2 || closes {
		j.writer.segments.needed.Store(j.kept[0])
	}
	j.covered.Store(c.position)
	j.trimmed.Store(false)
	w := j.writer
	w.mu.Lock()
	w.stats.Checkpoint = CheckpointStats{c.op, time.Now(), c.offset}
	w.stats.SinceCheckpoint -= c.since
	w.mu.Unlock()
	if w.wrote != nil {
		w.wrote()
	}
}

// Abort gives the checkpoint up.
func (c *Checkpoint) Abort() {
	if c.file != nil {
		c.file.close()
		_ = c.journal.files.remove(c.path + unfinished)
	}
	c.finish()
}
