package journal

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// simNode runs the real node log and its journals without their goroutines. The test takes each
// step, so it can put any two in any order, and a run repeats itself.
type simNode struct {
	t      testing.TB
	dir    string
	disk   *simDisk
	log    *NodeLog // nil while the node is down, or runs without one
	shards []*simShard
	notes  []string // of the last drain
}

// simShard is a replica of a simNode.
type simShard struct {
	host
	// acked is the length of the log that was durable.
	acked int
	// incomplete is the reason at the last start, or nil.
	incomplete error
}

// The sizes of the files of a simulated node. Those of its log take eight small writes.
const simSegment, simLogSegment = 32 * block, 8 * block

func newSimNode(t testing.TB, seed uint64, shards int) *simNode {
	dir, err := os.MkdirTemp("/dev/shm", "anode-test-") // renames are synced
	if err != nil {
		dir = t.TempDir()
	}
	n := &simNode{t: t, dir: dir, disk: &simDisk{t: t, rand: rand.New(rand.NewPCG(seed, 0))}}
	t.Cleanup(n.remove)
	for i := range shards {
		cfg := Config{Dir: filepath.Join(dir, fmt.Sprintf("journal-%d", i)), Owner: Owner{1, 2, wire.ShardID(i), 1},
			SegmentBytes: simSegment, RingBytes: 256 << 10, KeepBytes: 1 << 10}
		n.shards = append(n.shards, &simShard{host: host{t: t, cfg: cfg}})
	}
	if wrong, err := n.start(true); wrong != "" || err != nil {
		t.Fatal(wrong, err)
	}
	n.writeLog()
	return n
}

func (n *simNode) remove() {
	n.kill()
	n.disk.close()
	_ = os.RemoveAll(n.dir)
}

// start starts the node. It returns what is wrong with the data that it finds.
func (n *simNode) start(withLog bool) (wrong string, err error) {
	if err := n.startLog(withLog); err != nil {
		return "", err
	}
	for _, s := range n.shards {
		if wrong, err = n.startShard(s); wrong != "" || err != nil {
			break
		}
	}
	return wrong, err
}

func (n *simNode) startLog(withLog bool) (err error) {
	n.disk.trace("start; with a log:", withLog)
	n.disk.dead = false
	if n.notes, err = drainAll(n.dir, Owner{Cluster: 1, Bootstrap: 2}, 1, simSegment, n.disk.files); err == nil && withLog {
		n.log, err = newNodeLog(n.dir, simLogSegment, n.disk.files())
	}
	return err
}

// startShard opens a journal, and enters a new view. If the state is incomplete, its log is empty.
func (n *simNode) startShard(s *simShard) (wrong string, err error) {
	s.cfg.Incarnation++
	s.cfg.NodeLog = n.log
	state := &machine{}
	j, saved, err := newJournal(s.cfg, state, n.disk.files())
	if err != nil {
		return "", err
	}
	s.Journal, s.incomplete = j, j.Incomplete()
	n.disk.trace("opened", s.cfg.Dir, s.incomplete)
	if saved == nil && s.acked > 0 {
		return s.cfg.Dir + " looks new", nil
	}
	if saved == nil || !saved.Complete {
		// A real replica recovers by a checkpoint, and then needs no earlier write.
		n.disk.unsynced = slices.DeleteFunc(n.disk.unsynced, func(b oldBlock) bool { return filepath.Dir(b.file.Name()) == s.cfg.Dir })
		s.log, s.chosen, s.acked = nil, 0, 0
		s.enter(0, 0, 0, paxos.Empty)
		return "", nil
	}
	last := int(saved.Base) + len(saved.Bodies)
	if wrong := s.compare(saved, state); wrong != "" {
		return s.cfg.Dir + ": " + wrong, nil
	}
	if last < s.acked {
		return fmt.Sprintf("%s is complete with %d ops, and has acknowledged %d", s.cfg.Dir, last, s.acked), nil
	}
	s.log, s.chosen, s.acked = s.log[:last], saved.Chosen, last // it tells others what it has
	s.enter(wire.Op(last), 0, 0, paxos.Continued)
	return "", nil
}

// kill ends the process.
func (n *simNode) kill() {
	for _, s := range n.shards {
		s.kill()
	}
	if n.log != nil {
		n.log.Abandon()
		n.log = nil
	}
}

func (s *simShard) kill() {
	if s.Journal != nil {
		s.release()
		s.Journal = nil
	}
}

// stop ends the node in order.
func (n *simNode) stop() {
	for _, s := range n.shards {
		_ = s.stop() // then the log stays
	}
	if n.log != nil && !n.disk.dead {
		n.log.Close()
	}
	n.kill()
}

func (s *simShard) stop() (err error) {
	if s.Journal != nil {
		if err = s.writeSegments(); err == nil {
			err = s.finish()
		}
		s.kill()
	}
	return err
}

// writeLog lets the node log write what was offered.
func (n *simNode) writeLog() {
	if n.log != nil {
		_ = n.log.writeOffered()
	}
	n.acknowledge()
}

// writeSegment lets the writer of a journal take one step.
func (s *simShard) writeSegment() error {
	w := s.writer
	return w.write(false, w.segments.take(w.ring, w.ring.end.Load(), false)...)
}

func (s *simShard) writeSegments() error {
	for s.writer.synced.Load() < s.ring.end.Load() {
		if err := s.writeSegment(); err != nil {
			return err
		}
	}
	return nil
}

// acknowledge notes what the journals report as durable.
func (n *simNode) acknowledge() {
	for _, s := range n.shards {
		if s.Journal == nil || n.disk.dead {
			continue
		}
		if view, op := s.Durable(); view == s.view {
			s.acked = max(s.acked, int(op))
		}
	}
}

// put appends an entry to some shards, and lets the log write.
func (n *simNode) put(size int, shards ...int) {
	for _, i := range shards {
		n.shards[i].extend(1, size)
	}
	n.writeLog()
}

// restart cuts the power and starts the node. It returns what is wrong, also if the shards with an
// incomplete state are other ones than these.
func (n *simNode) restart(incomplete ...int) string {
	n.kill()
	n.disk.cutPower()
	wrong, err := n.start(true)
	succeed(n.t, err)
	for i, s := range n.shards {
		if wrong == "" && (s.incomplete != nil) != slices.Contains(incomplete, i) {
			wrong = fmt.Sprintf("shard %d is incomplete: %v", i, s.incomplete)
		}
	}
	return wrong
}

func (n *simNode) logDir() string { return filepath.Join(n.dir, nodeLogName) }

// logFiles returns the segments of the node log, the oldest first.
func (n *simNode) logFiles() []string { return opendir.Glob(n.logDir(), segmentPrefix+"*") }
