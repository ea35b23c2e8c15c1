package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/paxos"
)

// nodeLogStories return what is wrong, or "". mutants_test.go uses them, too.
var nodeLogStories = map[string]func(testing.TB) string{
	"shards share a write":                       shareWrite,
	"large records are written once":             writeLarge,
	"the files of a shard hang":                  hangShard,
	"the log fails":                              failLog,
	"the log hangs":                              hangLog,
	"damage to each block of the log":            damageLog,
	"damage to the last segment write":           damageLastFlush,
	"a log that does not fit":                    replaceLog,
	"a removed marker":                           removeMarkerAndKill,
	"a removed marker and a failed sync":         removeMarkerAndFailSync,
	"files of the log are removed":               removeLogFiles,
	"an orderly stop":                            stopInOrder,
	"a journal that cannot be closed":            failClose,
	"a close that ends late":                     closeLate,
	"a log that cannot be read":                  failRead,
	"a backup of a node that has lost a segment": backUpDamaged,
	"a cut tail":                                 cutTail,
	"deleted data":                               trimLog,
	"a backup of a killed node":                  backUpKilled,
	"a backup goes on after its tail":            continueBackup,
}

func TestTheNodeLog(t *testing.T) {
	for name, story := range nodeLogStories {
		t.Run(name, func(t *testing.T) {
			if wrong := story(t); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}

func shareWrite(t testing.TB) string {
	n := newSimNode(t, 0, 16)
	n.put(10, 0) // begins a new file
	before := n.disk.writes
	for _, s := range n.shards {
		s.extend(3, 20)
	}
	if n.acknowledge(); n.shards[1].acked > 0 {
		return "an entry is durable before any write"
	}
	n.writeLog()
	for i, s := range n.shards {
		if s.acked != len(s.log) {
			return fmt.Sprintf("shard %d has %d durable ops of %d", i, s.acked, len(s.log))
		}
	}
	if writes := n.disk.writes - before; writes != 1 {
		return fmt.Sprintf("16 shards have taken %d writes", writes)
	}
	return n.restart()
}

func writeLarge(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	s, before := n.shards[0], n.disk.writes
	if n.put(directBytes, 0); n.disk.writes != before || s.acked > 0 {
		return "the log has taken a large record"
	}
	if s.writer.asked.Load() < s.end {
		return "the large record waits"
	}
	succeed(t, s.writeSegments())
	if n.put(10, 0); s.acked != 2 {
		return "a small record behind a large one is not durable"
	}
	return n.restart()
}

// The log is reused many times, and shard 0 never writes a segment.
func hangShard(t testing.TB) string {
	n := newSimNode(t, 0, 3) // the last one is idle
	n.put(3000, 0)
	for range 100 {
		n.put(100, 1)
		succeed(t, n.shards[1].writeSegments())
	}
	if len(n.logFiles()) > 4 || n.shards[1].acked != 100 {
		return fmt.Sprintf("%d files, %d durable ops", len(n.logFiles()), n.shards[1].acked)
	}
	return n.restart()
}

func failLog(t testing.TB) string {
	n := newSimNode(t, 0, 2)
	s := n.shards[0]
	n.put(10, 0, 1)
	n.disk.fails = func(path string) error {
		if strings.Contains(path, nodeLogName) {
			return syscall.EIO
		}
		return nil
	}
	if n.put(10, 0); s.acked != 1 || !errors.Is(s.Stats().LastError, syscall.EIO) {
		return fmt.Sprintf("after a failed write %d ops are durable: %+v", s.acked, s.Stats())
	}
	n.disk.fails = nil
	if n.put(10, 0); s.writer.asked.Load() < s.end || s.acked != 1 {
		return "a log that has failed takes a record"
	}
	if lost, err := n.log.RepairFiles(true); lost != nil || err != nil {
		return fmt.Sprint(lost, err)
	}
	if n.put(10, 0); s.acked != 4 {
		return "the log has not begun again"
	}
	return n.restart()
}

// The warning about a slow disk counts the records that are not durable, and no others.
func hangLog(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	s := n.shards[0]
	if n.put(10, 0); !s.Stats().Oldest.IsZero() {
		return "a record waits that the log has"
	}
	before := time.Now()
	s.extend(1, 10)
	after := time.Now()
	s.extend(1, 10)
	if oldest := s.Stats().Oldest; oldest.Before(before) || oldest.After(after) {
		return fmt.Sprintf("a record from between %v and %v has waited since %v", before, after, oldest)
	}
	return ""
}

// flipByte damages a file.
func flipByte(t testing.TB, path string, offset int64) {
	content, err := os.ReadFile(path)
	succeed(t, err)
	content[offset]++
	succeed(t, os.WriteFile(path, content, 0o600))
}

// Each write of the log is damaged in turn, but the last, which looks torn. Segments have all that
// was written before the last lap.
func damageLog(t testing.TB) string {
	for damaged := int64(0); ; damaged++ {
		n := newSimNode(t, 0, 3)
		for len(n.logFiles()) < 2 {
			for _, s := range n.shards {
				succeed(t, s.writeSegments())
			}
			n.put(100, 0, 1)
		}
		for _, shard := range []int{0, 2, 1, 0, 1} {
			n.put(100, shard)
		}
		files, perFile := n.logFiles(), int64(simLogSegment/block)
		if damaged == perFile+n.log.segments.offset/block-1 {
			return ""
		}
		n.kill()
		flipByte(t, files[damaged/perFile], damaged%perFile*block+summed)
		wrong, err := n.start(true)
		succeed(t, err)
		for _, s := range n.shards {
			if wrong == "" && s.incomplete != nil && damaged < perFile {
				wrong = fmt.Sprintf("the segments have all of it, and %v", s.incomplete)
			}
		}
		if n.remove(); wrong != "" {
			return fmt.Sprintf("block %d: %s", damaged, wrong)
		}
	}
}

// The last write of a segment holds many acknowledged records. If it is damaged, the log either has
// them, or knows that they are missing.
func damageLastFlush(t testing.TB) string {
	for _, laps := range []int{0, 4} {
		n := newSimNode(t, 0, 2)
		s := n.shards[0]
		for range 3 {
			n.put(100, 0)
		}
		succeed(t, s.writeSegments())
		for range laps * simLogSegment / block {
			n.put(100, 1)
			succeed(t, n.shards[1].writeSegments())
		}
		last := s.writer.segments.used[0]
		n.kill()
		flipByte(t, numbered(s.cfg.Dir, segmentPrefix, last.number), last.newest+summed)
		if wrong := n.restart([]int{0}[:min(laps, 1)]...); wrong != "" {
			return fmt.Sprintf("after %d laps: %s", laps, wrong)
		}
	}
	return ""
}

// A log that is missing, foreign, short or an old copy makes all journals incomplete. The segments
// keep what they have.
func replaceLog(t testing.TB) string {
	other := newSimNode(t, 0, 2)
	other.put(10, 0, 1)
	for name, change := range map[string]func(n *simNode, old string) error{
		"missing": func(n *simNode, _ string) error { return os.RemoveAll(n.logDir()) },
		"foreign": func(n *simNode, _ string) error {
			return errors.Join(os.RemoveAll(n.logDir()), os.CopyFS(n.logDir(), os.DirFS(other.logDir())))
		},
		"an old copy": func(n *simNode, old string) error {
			return errors.Join(os.RemoveAll(n.logDir()), os.CopyFS(n.logDir(), os.DirFS(old)))
		},
		"short":                   func(n *simNode, _ string) error { return os.Truncate(n.logFiles()[1], 2*block) },
		"without its newest file": func(n *simNode, _ string) error { return os.Remove(n.logFiles()[1]) },
	} {
		n, old := newSimNode(t, 0, 2), t.TempDir()
		for _, s := range n.shards {
			succeed(t, s.writeSegments())
		}
		succeed(t, os.CopyFS(old, os.DirFS(n.logDir())))
		for i := range 8 {
			n.put(10, 0, 1)
			if i == 1 {
				succeed(t, errors.Join(n.shards[0].writeSegments(), n.shards[1].writeSegments()))
			}
		}
		n.kill()
		succeed(t, change(n, old))
		for range 2 { // the next start still knows
			succeed(t, n.startLog(true))
			for _, s := range n.shards {
				s.cfg.Incarnation++
				s.cfg.NodeLog = n.log
				j, saved, err := newJournal(s.cfg, &machine{}, n.disk.files())
				succeed(t, err)
				if s.Journal = j; saved.Complete || !saved.Damaged || int(saved.Base)+len(saved.Bodies) < 2 {
					return fmt.Sprintf("the log is %s, and the start finds %+v", name, saved)
				}
			}
			n.kill()
		}
	}
	return ""
}

func removeMarkerAndKill(t testing.TB) string {
	n := newSimNode(t, 0, 2)
	n.put(10, 0, 1)
	for _, s := range n.shards {
		succeed(t, os.Remove(markerPath(s.cfg.Dir)))
	}
	s := n.shards[1]
	if lost, err := s.RepairFiles(true); lost == nil || err != nil || !marked(s.cfg.Dir) {
		return fmt.Sprintf("the marker is not written again: %v, %v", lost, err)
	}
	return n.restart()
}

// The segment shows the records, but only the log has them on disk. The power fails again before
// the shard loads.
func removeMarkerAndFailSync(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	s := n.shards[0]
	n.put(10, 0)
	succeed(t, s.writeSegments()) // the file grows, so that the next write has only records
	n.put(40_000, 0)
	succeed(t, os.Remove(markerPath(s.cfg.Dir)))
	n.disk.fails = func(string) error { return syscall.EIO }
	if s.writeSegment() == nil {
		return "the write has not failed"
	}
	n.disk.fails = nil
	n.kill()
	succeed(t, n.startLog(true))
	return n.restart()
}

// The repair writes the log again from the rings.
func removeLogFiles(t testing.TB) string {
	for name, lose := range map[string]func(n *simNode) error{
		"the directory": func(n *simNode) error { return os.RemoveAll(n.logDir()) },
		"the manifest":  func(n *simNode) error { return os.Remove(filepath.Join(n.logDir(), manifestName)) },
		"an older file": func(n *simNode) error { return os.Remove(n.logFiles()[0]) },
		"the content":   func(n *simNode) error { return os.Truncate(n.logFiles()[1], 0) },
	} {
		n := newSimNode(t, 0, 2)
		for range 6 {
			n.put(10, 0, 1)
		}
		succeed(t, lose(n))
		n.put(10, 0)
		if lost, err := n.log.RepairFiles(true); lost == nil || err != nil {
			return fmt.Sprintf("without %s: %v, %v", name, lost, err)
		}
		if lost, err := n.log.RepairFiles(true); lost != nil || err != nil {
			return fmt.Sprintf("after the repair of %s: %v, %v", name, lost, err)
		}
		n.put(10, 1)
		if wrong := n.restart(); wrong != "" {
			return fmt.Sprintf("without %s: %s", name, wrong)
		}
	}
	return ""
}

// While a journal needs the log, a version without one refuses it. After an orderly stop it opens.
func stopInOrder(t testing.TB) string {
	n := newSimNode(t, 0, 2)
	n.put(10, 0, 1)
	earlier := &disk{dir: n.shards[0].cfg.Dir, scanner: newScanner()}
	if _, err := earlier.first(markerNumber); !errors.Is(err, ErrNewer) {
		return fmt.Sprintf("an earlier version finds: %v", err)
	}
	n.stop()
	if _, err := os.Stat(n.logDir()); !errors.Is(err, fs.ErrNotExist) {
		return "the log stays"
	}
	if _, err := earlier.first(markerNumber); !errors.Is(err, fs.ErrNotExist) {
		return "the marker stays"
	}
	return n.restart()
}

// The disk is full when the node stops. The log stays, and a start without one still drains it.
func failClose(t testing.TB) string {
	n := newSimNode(t, 0, 2)
	n.put(10, 0, 1)
	n.disk.fails = func(string) error { return syscall.ENOSPC }
	n.stop()
	if _, err := n.start(false); !errors.Is(err, syscall.ENOSPC) {
		return fmt.Sprintf("a start with a full disk: %v", err)
	}
	n.kill()
	n.disk.fails = nil
	wrong, err := n.start(false)
	succeed(t, err)
	if s := n.shards[0]; wrong == "" && (s.incomplete != nil || marked(s.cfg.Dir)) {
		return fmt.Sprintf("the journal still needs the log: %v", s.incomplete)
	}
	return wrong
}

// Close gives up because the disk hangs. The journal is opened again, and then the disk goes on.
func closeLate(t testing.TB) string {
	n := newSimNode(t, 0, 2)
	s := n.shards[0]
	n.put(10, 0)
	succeed(t, s.writeSegments())
	old, wrong := s.Journal, ""
	n.disk.during = func() {
		n.disk.during = nil
		close(old.writer.killed)
		var err error
		wrong, err = n.startShard(s)
		succeed(t, err)
	}
	if _ = old.finish(); wrong != "" {
		return wrong
	}
	n.put(10, 0)
	n.shards[1].Trim(t.Context())
	return n.restart()
}

// unreadable is a file whose reads fail from an offset on.
type unreadable struct {
	content []byte
	from    int64
}

func (u unreadable) ReadAt(p []byte, offset int64) (int, error) {
	return copy(p, u.content[min(offset, u.from):u.from]), syscall.EIO
}

func failRead(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	n.put(10, 0)
	d, err := readSegments(n.logDir(), Owner{})
	succeed(t, err)
	content, err := os.ReadFile(n.logFiles()[0])
	succeed(t, err)
	d.scanner.reset(unreadable{content, 2 * block})
	logged := &Logged{streams: map[streamID]*loggedStream{}}
	if logged.scan(d, d.segments[0], simLogSegment); !logged.streams[n.shards[0].id.stream()].unsure {
		return "writes that cannot be read count as a torn tail"
	}
	return ""
}

// The log has the first part of a record when its journal is opened again. The new incarnation
// writes other records at those positions.
func cutTail(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	s := n.shards[0]
	s.extend(1, 5000)
	m := s.writer.member
	succeed(t, errors.Join(n.log.add(m, m.writer.durable(), s.end-100), n.log.flush()))
	s.kill()
	if wrong, err := n.startShard(s); wrong != "" || err != nil {
		return fmt.Sprint(wrong, err)
	}
	n.put(10, 0)
	return n.restart()
}

// The log keeps no data that a shard has deleted, and none of a shard that has left the node.
func trimLog(t testing.TB) string {
	const secret = "a value that is deleted"
	for _, leaves := range []bool{false, true} {
		n := newSimNode(t, 0, 2)
		s := n.shards[1]
		s.record(nil, []paxos.Entry{{Op: 1, Body: []byte(secret)}})
		n.put(10, 0)
		if leaves {
			s.kill()
			succeed(t, Discard(s.cfg.Dir))
			n.log.Forget(s.cfg.Dir)
			n.shards = n.shards[:1]
		} else {
			succeed(t, s.writeSegments())
			s.Trim(t.Context())
		}
		for _, path := range n.logFiles() {
			if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(secret)) {
				return path + " has old records"
			}
		}
		if wrong := n.restart(); wrong != "" {
			return wrong
		}
	}
	return ""
}

// backUpNewest updates a backup of a shard, with the records in the node log.
func (n *simNode) backUpNewest(b *Backup) {
	log := NewNodeLogReader(n.dir)
	succeed(n.t, errors.Join(log.Read(), b.Update(), b.AddTail(log)))
}

func backUpKilled(t testing.TB) string {
	n := newSimNode(t, 0, 2)
	s := n.shards[0]
	for range 10 {
		n.put(100, 0, 1)
	}
	n.kill()
	b := NewBackup(s.cfg.Dir, t.TempDir(), s.cfg.Owner.Bootstrap)
	defer b.Close()
	if n.backUpNewest(b); ReadEnd(b.Dir()).Torn != nil {
		return ReadEnd(b.Dir()).Torn.Error()
	}
	return s.replayBackup(b.Dir(), s.chosen)
}

// The log has only the beginning of the lost segment, which the backup has whole.
func backUpDamaged(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	s := n.shards[0]
	succeed(t, s.writeSegments())
	s.writer.segments.close()
	n.put(10, 0)
	s.extend(5, 10)
	succeed(t, s.writeSegments())
	b := NewBackup(s.cfg.Dir, t.TempDir(), s.cfg.Owner.Bootstrap)
	defer b.Close()
	n.backUpNewest(b)
	succeed(t, os.Remove(s.file(segmentPrefix, 0)))
	n.backUpNewest(b)
	return s.replayBackup(b.Dir(), s.chosen)
}

// The journal passes the tail in the same segment, in the next one, and after a restart. A reader
// follows the backup meanwhile.
func continueBackup(t testing.TB) string {
	n := newSimNode(t, 0, 1)
	s, into := n.shards[0], t.TempDir()
	var history *History
	var follow *Skimmer
	state := &machine{}
	for round := range 24 {
		for range 4 {
			n.put(4000, 0)
		}
		b := NewBackup(s.cfg.Dir, into, s.cfg.Owner.Bootstrap)
		if round%3 == 2 {
			succeed(t, errors.Join(s.writeSegments(), b.Update()))
		} else {
			n.backUpNewest(b)
		}
		b.Close()
		if wrong := s.replayBackup(b.Dir(), s.chosen); wrong != "" {
			return fmt.Sprintf("round %d: %s", round, wrong)
		}
		if history == nil {
			history = &History{dir: b.Dir()}
		}
		_, err := history.Refresh()
		for reached := uint64(0); reached == 0 && err == nil; {
			if follow == nil {
				follow = history.NewSkimmer(0, state)
			}
			if reached, err = follow.Read(func() bool { return false }); reached == 0 {
				follow = nil
			}
		}
		if err != nil || state.Op < s.chosen || *state != *s.stateAt(state.Op) {
			return fmt.Sprintf("round %d: the reader is at op %d of %d, %v", round, state.Op, s.chosen, err)
		}
		if round%7 == 6 {
			if wrong := n.restart(); wrong != "" {
				return wrong
			}
		}
	}
	return ""
}

// With their goroutines, journals append, write checkpoints and are checked and backed up, while
// the log is reused many times.
func TestABusyNodeLog(t *testing.T) {
	dir := t.TempDir()
	log, err := newNodeLog(dir, 16*block, &system{})
	succeed(t, err)
	go log.run()
	var hosts []*host
	for i := range 4 {
		hosts = append(hosts, newHost(t, false, func(c *Config) {
			c.Dir, c.NodeLog = filepath.Join(dir, fmt.Sprint("journal-", i)), log
		}))
	}
	var all sync.WaitGroup
	for i, h := range hosts {
		all.Go(func() {
			h.enter(0, 0, 0, paxos.Empty)
			for round := range 60 {
				h.extend(1+round%3, []int{10, 1000, 30_000}[(round+i)%3])
				h.awaitDurable()
				if round%20 == 10 {
					if err := h.checkpoint(10); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	for range 20 {
		if lost, err := log.RepairFiles(true); lost != nil || err != nil {
			t.Error(lost, err)
		}
		if _, err := ReadNodeLog(dir); err != nil && !errors.Is(err, errMoved) {
			t.Error(err)
		}
		time.Sleep(5 * time.Millisecond)
	}
	all.Wait()
	succeed(t, hosts[0].Close())
	for _, h := range hosts {
		h.Abandon()
	}
	log.Abandon()
	_, err = Drain(dir, Owner{})
	succeed(t, err)
	for _, h := range hosts {
		h.cfg.NodeLog = nil
		h.restart(len(h.log))
	}
	if left := opendir.Glob(dir, nodeLogName); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}
