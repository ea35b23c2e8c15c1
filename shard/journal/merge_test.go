package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/paxos"
)

// mergeStories return what is wrong, or "". Their names are the mutants that they find.
var mergeStories = map[string]func(testing.TB) string{
	"damaged-segment-skipped": damageEachBatch,
	"old-segment-unchecked":   damageEachBatch,
	"batches-behind-dropped":  damageEachBatch,
	"cut-segment-mended":      cutAndMerge,
	"zeroed-segment-mended":   zeroAndMerge,
	"merge-hides-damage":      interruptMerge,
	"unused-files-removed":    keepUnused,
	"unused-log-removed":      keepUnused,
	"idle-shards-tainted":     damageBusyShard,
	"log-file-dropped":        damageFirstWrite,
	"log-damage-unnoticed":    damageBeforeSilence,
	"removed-log-returns":     syncLogFirst,
	"torn-write-unreported":   damageLastWrite,
	"stale-log-outranks-stop": copyTwice,
	"start-takes-space":       startOften,
	"size-not-covered":        cutUnwritten,
}

func TestAStartUsesEveryCopy(t *testing.T) {
	for name, story := range mergeStories {
		if name == "old-segment-unchecked" || name == "batches-behind-dropped" || name == "unused-log-removed" {
			continue // the same story as another one
		}
		t.Run(name, func(t *testing.T) {
			if wrong := story(t); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

// twoCopies returns a killed node whose log has all small records of shard 0. Its two segments have
// all but the last one, and a large record that the log lacks.
func twoCopies(t testing.TB) (n *simNode, s *simShard) {
	n = newSimNode(t, 0, 2)
	s = n.shards[0]
	for i := range 4 {
		if i == 2 {
			s.writer.segments.close()
		}
		n.put(100, 0)
		succeed(t, s.writeSegments())
	}
	s.extend(1, 20_000)
	succeed(t, s.writeSegments())
	n.put(100, 0)
	n.kill()
	return n, s
}

// batchesOf returns the files and offsets of a journal's batches, and the lengths of their data.
func batchesOf(t testing.TB, dir string) (all []part) {
	numbers, err := list(dir, segmentPrefix)
	succeed(t, err)
	m := &merge{dir: dir, disk: &disk{dir: dir, scanner: newScanner()}}
	for _, number := range numbers {
		h, err := m.first(number)
		succeed(t, err)
		m.id = h.segmentID
		succeed(t, m.addBatches(number))
	}
	return m.parts
}

// Each batch is damaged in turn, in its header and in its data. Only the large one has no second
// copy.
func damageEachBatch(t testing.TB) string {
	for i := 0; ; i++ {
		n, s := twoCopies(t)
		batches := batchesOf(t, s.cfg.Dir)
		if i/2 == len(batches) {
			return ""
		}
		b := batches[i/2]
		flipByte(t, numbered(s.cfg.Dir, segmentPrefix, b.file), b.offset+[]int64{summed + 10, int64(headerSize) + int64(b.end-b.from) - 1}[i%2])
		var incomplete []int
		if b.end-b.from > block {
			incomplete = []int{0}
		}
		wrong := n.restart(incomplete...)
		if wrong == "" && !slices.ContainsFunc(n.notes, func(note string) bool { return strings.Contains(note, "damaged") }) {
			wrong = "the start says nothing"
		}
		if wrong == "" && incomplete == nil {
			wrong = n.restart()
		}
		n.remove()
		if wrong != "" {
			return fmt.Sprintf("batch %d of segment %d: %s", b.offset/block, b.file, wrong)
		}
	}
}

// opsAfterAStart starts the node, and returns how many ops shard 0 finds, and whether they count as
// all.
func (n *simNode) opsAfterAStart() (ops int, complete bool) {
	succeed(n.t, n.startLog(true))
	s := n.shards[0]
	s.cfg.Incarnation++
	s.cfg.NodeLog = n.log
	j, saved, err := newJournal(s.cfg, &machine{}, n.disk.files())
	succeed(n.t, err)
	s.Journal = j
	return int(saved.Base) + len(saved.Bodies), saved.Complete
}

// onlySmall returns a killed node whose log has all five entries of shard 0, and the only segment.
func onlySmall(t testing.TB) (n *simNode, segment string) {
	n = newSimNode(t, 0, 1)
	for range 5 {
		n.put(100, 0)
		succeed(t, n.shards[0].writeSegments())
	}
	n.kill()
	return n, numbered(n.shards[0].cfg.Dir, segmentPrefix, 1)
}

// The lost end may have had large records. The start still takes all that the log has.
func cutAndMerge(t testing.TB) string {
	for name, lose := range map[string]func(string) error{
		"cut":     func(path string) error { return os.Truncate(path, 3*block) },
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"removed": os.Remove,
	} {
		n, path := onlySmall(t)
		succeed(t, lose(path))
		if ops, complete := n.opsAfterAStart(); ops != 5 || complete {
			return fmt.Sprintf("the segment is %s, and the start finds %d ops; complete: %v", name, ops, complete)
		}
	}
	return ""
}

func zeroAndMerge(t testing.TB) string {
	n, path := onlySmall(t)
	content, err := os.ReadFile(path)
	succeed(t, err)
	succeed(t, os.WriteFile(path, make([]byte, len(content)), 0o600))
	if ops, complete := n.opsAfterAStart(); ops != 5 || complete {
		return fmt.Sprintf("the start finds %d ops; complete: %v", ops, complete)
	}
	return ""
}

// The first start ends at each change of a file in turn. The next one must come to the same result.
func interruptMerge(t testing.TB) string {
	for _, cut := range []bool{false, true} {
		for changes, ended := 1, true; ended; changes++ {
			n, s := twoCopies(t)
			first, newest := numbered(s.cfg.Dir, segmentPrefix, 1), numbered(s.cfg.Dir, segmentPrefix, 2)
			flipByte(t, first, block+summed)
			if cut {
				info, err := os.Stat(newest)
				succeed(t, errors.Join(err, os.Truncate(newest, info.Size()-block)))
			}
			n.disk.left = changes
			_ = n.startLog(false)
			ended, n.disk.left = n.disk.dead, 0
			n.disk.cutPower()
			ops, complete := n.opsAfterAStart()
			n.remove()
			if ops != len(s.log) || complete == cut {
				return fmt.Sprintf("after %d changes: %d of %d ops; complete: %v", changes, ops, len(s.log), complete)
			}
		}
	}
	return ""
}

// has reports whether a file below a directory has some bytes.
func has(t testing.TB, dir string, data []byte) (found bool) {
	succeed(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		found = found || bytes.Contains(content, data)
		return err
	}))
	return found
}

// A damaged large record hides later ones, of which some are only in a segment, and some only in
// the log. Starts keep both until they are removed on purpose.
func keepUnused(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	s := n.shards[0]
	for range 2 {
		succeed(t, s.writeSegments())
		s.writer.segments.close()
		s.extend(1, 3000)
		succeed(t, s.writeSegments())
	}
	n.put(3000, 0)
	n.kill()
	flipByte(t, numbered(s.cfg.Dir, segmentPrefix, 2), 1000)
	for range 3 {
		if _, complete := n.opsAfterAStart(); complete {
			return "the state is complete"
		}
		n.stop()
	}
	for _, body := range s.log[1:] {
		if !has(t, n.dir, body) {
			return fmt.Sprintf("no file has op %d any more", body[0])
		}
	}
	succeed(t, errors.Join(RemoveUnused(s.cfg.Dir), RemoveUnusedLog(n.dir)))
	if has(t, n.dir, s.log[1]) || has(t, n.dir, s.log[2]) {
		return "the files stay"
	}
	return ""
}

// A write of the log is damaged that has only a record of a busy shard, whose segments have it.
func damageBusyShard(t testing.TB) string {
	n := newSimNode(t, 0, 4)
	for _, s := range n.shards {
		succeed(t, s.writeSegments())
	}
	n.log.trim()
	n.put(100, 0)
	damaged := n.log.segments.offset - block
	succeed(t, n.shards[0].writeSegments())
	n.put(100, 0)
	n.kill()
	flipByte(t, n.logFiles()[0], damaged+summed)
	return n.restart()
}

// The write behind a damaged one has no room to say how far the other journal was durable.
func damageBeforeSilence(t testing.TB) string {
	n := newSimNode(t, 0, 2)
	for _, s := range n.shards {
		succeed(t, s.writeSegments())
	}
	n.log.trim()
	n.put(100, 0)
	damaged := n.log.segments.offset - block
	n.log.roll.members = nil
	n.put(100, 1)
	n.kill()
	flipByte(t, n.logFiles()[0], damaged+summed)
	return n.restart(0)
}

// syncedDirs notes the directories that were synced.
type syncedDirs struct {
	files
	dir    string
	synced *[]string
}

func (s *syncedDirs) use(dir *opendir.Dir) {
	s.dir = filepath.Base(dir.Path())
	s.files.use(dir)
}

func (s *syncedDirs) sync() error {
	*s.synced = append(*s.synced, s.dir)
	return s.files.sync()
}

// No removed file of the log may return after a journal has lost its marker.
func syncLogFirst(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	n.put(100, 0)
	n.kill()
	var synced []string
	_, err := drainAll(n.dir, Owner{Cluster: 1, Bootstrap: 2}, 1, simSegment, func() files {
		return &syncedDirs{files: n.disk.files(), synced: &synced}
	})
	succeed(t, err)
	if len(synced) == 0 || synced[0] != nodeLogName {
		return fmt.Sprint("the drain syncs ", synced)
	}
	return ""
}

// The first write of a file of the log has no records. Later ones have their only copies.
func damageFirstWrite(t testing.TB) string {
	n := newSimNode(t, 0, 2)
	for _, s := range n.shards {
		succeed(t, s.writeSegments())
	}
	n.log.trim()
	n.put(100, 0, 1)
	n.kill()
	flipByte(t, n.logFiles()[0], summed)
	return n.restart()
}

// The last write looks torn, so the state counts as complete. But the start says what it has done.
func damageLastWrite(t testing.TB) string {
	for _, offset := range []int64{0, summed + 10, int64(headerSize) + 50} {
		n := newSimNode(t, 0, 1)
		n.put(100, 0)
		last := n.log.segments.offset - block
		n.kill()
		flipByte(t, n.logFiles()[0], last+offset)
		n.opsAfterAStart()
		if len(n.notes) != 1 || !strings.Contains(n.notes[0], nodeLogName) {
			return fmt.Sprintf("byte %d of the log's last write is damaged, and the start says %q", offset, n.notes)
		}
	}
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.extendSlowly(3, 100)
	h.Abandon()
	h.restart(3)
	if h.Discarded() != "" {
		return "nothing is damaged, and " + h.Discarded()
	}
	h.extendSlowly(3, 100)
	h.Abandon()
	last := h.writer.segments.used[len(h.writer.segments.used)-1]
	flipByte(t, numbered(h.cfg.Dir, segmentPrefix, last.number), last.newest+int64(headerSize))
	if h.restart(5); h.Discarded() == "" {
		return "the journal says nothing of its last write"
	}
	return ""
}

// copyOver copies the files of a directory, and deletes none.
func copyOver(t testing.TB, from, to string) {
	succeed(t, filepath.WalkDir(from, func(path string, e fs.DirEntry, err error) error {
		target := filepath.Join(to, strings.TrimPrefix(path, from))
		if err != nil || e.IsDir() {
			return errors.Join(err, os.MkdirAll(target, 0o700))
		}
		content, err := os.ReadFile(path)
		return errors.Join(err, os.WriteFile(target, content, 0o600))
	}))
}

// The directory is copied while the node runs, and again after its stop.
func copyTwice(t testing.TB) string {
	for _, restarts := range []bool{false, true} {
		n, copied := newSimNode(t, 0, 2), t.TempDir()
		n.put(100, 0, 1)
		copyOver(t, n.dir, copied)
		if restarts {
			n.restart()
		}
		for range 3 {
			n.put(100, 0, 1)
			succeed(t, n.shards[0].writeSegments())
		}
		n.stop()
		copyOver(t, n.dir, copied)
		copyOver(t, copied, n.dir)
		if wrong := n.restart(); wrong != "" {
			return wrong
		}
	}
	return ""
}

func bytesIn(t testing.TB, dir string) (sum int64) {
	for _, path := range opendir.Glob(dir, "*") {
		info, err := os.Stat(path)
		succeed(t, err)
		if sum += info.Size(); info.IsDir() {
			sum += bytesIn(t, path)
		}
	}
	return sum
}

// Starts fail after they have opened some of the journals.
func startOften(t testing.TB) string {
	n := newSimNode(t, 0, 4)
	n.put(40_000, 0, 1, 2, 3)
	n.stop()
	before := bytesIn(t, n.dir)
	for range 10 {
		succeed(t, n.startLog(true))
		for i, s := range n.shards {
			if i == 3 {
				n.disk.fails = func(string) error { return syscall.ENOSPC }
			}
			s.cfg.Incarnation++
			s.cfg.NodeLog = n.log
			s.Journal, _, _ = newJournal(s.cfg, &machine{}, n.disk.files())
		}
		n.disk.fails = nil
		n.stop()
		if taken := bytesIn(t, n.dir) - before; taken > 4*2*block {
			return fmt.Sprintf("the starts have taken %d bytes", taken)
		}
	}
	return n.restart()
}

// A power loss takes the growth of a file that no synced write has covered, as on ZFS.
func cutUnwritten(t testing.TB) string {
	h, s := withFaults(t, false, func(c *Config) { c.SegmentBytes, c.RingBytes = 8*maxBatch, maxBatch })
	var written int64
	s.set(func(f *faultyFile, p []byte, offset int64) error {
		s.mu.Lock()
		written = max(written, offset+int64(len(p)))
		s.mu.Unlock()
		return f.file.write(offset, p)
	})
	h.extendSlowly(5, 200_000)
	h.Abandon()
	path, _ := h.lastSegment()
	succeed(t, os.Truncate(path, written))
	if saved, _, why := h.look(); !saved.Complete {
		return why.Error()
	}
	return ""
}
