package journal

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/internal/opendir"
)

var (
	firstSeed = flag.Int64("seed", 0, "the first seed of TestSeedsOfTheNodeLog")
	seedCount = flag.Int64("seeds", 40, "how many seeds TestSeedsOfTheNodeLog runs")
)

// Whatever the disk does, a journal that counts as complete has all that it has acknowledged. It is
// incomplete only after somebody has taken files away.
func TestSeedsOfTheNodeLog(t *testing.T) {
	seen := map[string]int{}
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		if wrong := runSeed(t, seed, seen); wrong != "" {
			t.Fatalf("seed %d: %s", seed, wrong)
		}
	}
	t.Log(seen)
	for _, situation := range situations {
		if seen[situation] == 0 && *seedCount >= 40 {
			t.Errorf("no seed has reached this: %s", situation)
		}
	}
}

const (
	endInStart     = "the process ends during a start"
	endInWrite     = "the process ends during a change of a file"
	onlyInLog      = "the process ends with acknowledged records that no segment has"
	copiedForward  = "records outlast two laps"
	failedLog      = "the log has failed"
	repairedLog    = "the log is repaired"
	lostState      = "a state is incomplete"
	reopenedShard  = "a journal is opened again while the log runs"
	startedWithout = "a start without a node log"
)

var situations = []string{endInStart, endInWrite, onlyInLog, copiedForward, failedLog, repairedLog, lostState, reopenedShard, startedWithout}

// seedRun is a simNode under random steps and faults.
type seedRun struct {
	*simNode
	rand *rand.Rand
	seen map[string]int
	// busy has the shards whose writer is in a step, and stalled those whose writer takes none. The
	// node log is nil in both.
	busy, stalled map[*simShard]bool
	// exposed has the shards that may be incomplete. robbed says that the log lacks files.
	exposed map[*simShard]bool
	robbed  bool
	wrong   string
}

func runSeed(t testing.TB, seed int64, seen map[string]int) string {
	r := &seedRun{rand: rand.New(rand.NewPCG(uint64(seed), 1)), seen: seen,
		busy: map[*simShard]bool{}, stalled: map[*simShard]bool{}, exposed: map[*simShard]bool{}}
	r.simNode = newSimNode(t, uint64(seed), 1+r.rand.IntN(4))
	defer r.remove()
	for range 6 {
		r.serve()
		r.end()
		for tries := r.rand.IntN(4); r.wrong == "" && !r.begin(tries > 0); tries-- {
			seen[endInStart]++
			r.end()
		}
		if r.wrong != "" {
			break
		}
	}
	return r.wrong
}

func (r *seedRun) oneIn(n int) bool { return r.rand.IntN(n) == 0 }

// serve takes steps until the process ends in one, or it is to be stopped.
func (r *seedRun) serve() {
	r.disk.left = 1 + r.rand.IntN(150)
	r.disk.during = func() {
		for !r.disk.dead && r.oneIn(3) {
			r.write()
		}
	}
	defer func() { r.disk.during, r.disk.fails = nil, nil }()
	for steps := r.rand.IntN(400); steps > 0 && !r.disk.dead && r.wrong == ""; steps-- {
		if r.oneIn(12) {
			r.disturb()
		} else {
			r.write()
		}
	}
	if r.oneIn(4) {
		r.disk.during = nil
		r.stop()
	}
}

func (r *seedRun) anyShard() *simShard { return r.shards[r.rand.IntN(len(r.shards))] }

// as runs a step of the writer of a shard, or of the log, unless that cannot take one now.
func (r *seedRun) as(s *simShard, step func()) {
	if r.busy[s] || r.stalled[s] || s == nil && r.log == nil || s != nil && s.Journal == nil {
		return
	}
	r.busy[s] = true
	step()
	r.busy[s] = false
	r.acknowledge()
}

// write takes a usual step. Others can run while it waits for the disk.
func (r *seedRun) write() {
	switch s, n := r.anyShard(), r.rand.IntN(10); {
	case s.Journal == nil:
	case n < 5:
		size := []int{100, 100, 100, 5000, 40_000}[r.rand.IntN(5)]
		if s.ring.free() > 3*size+100<<10 { // a checkpoint needs room, too
			s.extend(1, 1+r.rand.IntN(size))
		}
	case n < 9:
		r.as(nil, r.writeLog)
	case s.writer.asked.Load() > s.writer.synced.Load() || r.oneIn(4):
		r.as(s, func() { _ = s.writeSegment() })
	}
}

// disturb takes a rare step.
func (r *seedRun) disturb() {
	switch s := r.anyShard(); r.rand.IntN(12) {
	case 0, 1:
		r.stalled[s] = !r.stalled[s]
	case 2:
		r.stalled[nil] = !r.stalled[nil] && r.oneIn(2)
	case 3:
		r.disk.fails = r.drawFailure()
	case 4, 5, 6:
		r.disk.fails = nil
		r.as(nil, r.repairLog)
	case 7:
		r.as(s, func() { r.checkpoint(s) })
	case 8:
		r.as(nil, func() { r.as(s, func() { s.Trim(r.t.Context()) }) })
	case 9:
		r.as(nil, func() { r.reopen(s) })
	case 10:
		if r.oneIn(3) {
			r.rob()
		}
	case 11:
		if r.oneIn(3) && s.Journal != nil && r.log != nil && !r.robbed {
			_ = os.Remove(markerPath(s.cfg.Dir))
			r.exposed[s] = true
			r.as(s, func() { _, _ = s.RepairFiles(true) })
		}
	}
}

// drawFailure returns a disk that is full or fails, for all files or for those of the log.
func (r *seedRun) drawFailure() func(string) error {
	err, share := []error{syscall.ENOSPC, syscall.EIO}[r.rand.IntN(2)], 1+r.rand.IntN(6)
	part := []string{"", nodeLogName}[r.rand.IntN(2)]
	return func(path string) error {
		if strings.Contains(path, part) && r.oneIn(share) {
			return err
		}
		return nil
	}
}

func (r *seedRun) repairLog() {
	if r.log.failed {
		r.seen[failedLog]++
	}
	lost, err := r.log.RepairFiles(true)
	if lost != nil && !r.robbed {
		r.wrong = fmt.Sprintf("nobody has touched the log, and %v", lost)
	}
	if lost != nil && err == nil {
		r.seen[repairedLog]++
	}
	r.robbed = r.robbed && err != nil
}

func (r *seedRun) checkpoint(s *simShard) {
	_, _ = s.RepairFiles(true)
	if s.ring.free() < 150<<10 || s.gap.position.Load() == unrepaired {
		return
	}
	write := s.beginCheckpoint(10)
	if s.writeSegments() == nil {
		_ = write()
	} else {
		s.writing.Store(false)
	}
}

// reopen ends a journal, in order or not, and opens it again. The other ones go on.
func (r *seedRun) reopen(s *simShard) {
	r.seen[reopenedShard]++
	r.exposed[s] = r.exposed[s] || r.robbed
	r.busy[s] = true
	defer delete(r.busy, s)
	if during := r.disk.during; r.oneIn(2) {
		r.disk.during = nil // nothing is appended to a journal that is being closed
		_ = s.stop()
		r.disk.during = during
	}
	s.kill()
	r.open(s)
}

// rob removes the node log or one of its files, or cuts one while the node is down.
func (r *seedRun) rob() {
	files := opendir.Glob(r.logDir(), "*")
	for _, s := range r.shards {
		if !marked(s.cfg.Dir) && r.exposed[s] {
			return // without the marker, too, nothing tells
		}
	}
	if len(files) == 0 {
		return
	}
	r.robbed = true
	r.disk.trace("files of the log are taken")
	switch path := files[r.rand.IntN(len(files))]; {
	case r.oneIn(3):
		succeed(r.t, os.RemoveAll(r.logDir()))
	case r.log == nil && r.oneIn(2) && filepath.Base(path) != manifestName:
		succeed(r.t, os.Truncate(path, r.rand.Int64N(simLogSegment)))
	default:
		succeed(r.t, os.Remove(path))
	}
}

// end ends the process, often with the power.
func (r *seedRun) end() {
	if r.disk.dead {
		r.seen[endInWrite]++
	}
	for _, s := range r.shards {
		if s.Journal != nil && s.writer.durable() > s.writer.synced.Load() {
			r.seen[onlyInLog]++
			if s.writer.member.due == 0 && r.stalled[s] {
				r.seen[copiedForward]++
			}
		}
	}
	r.kill()
	clear(r.stalled)
	if r.oneIn(2) {
		r.disk.cutPower()
	}
	if r.oneIn(20) {
		r.rob()
	}
}

// begin starts the node, and reports whether it runs. If it is cut short, it can end at any change.
func (r *seedRun) begin(cutShort bool) bool {
	for _, s := range r.shards {
		r.exposed[s] = r.exposed[s] || r.robbed
	}
	if r.disk.left = 0; cutShort {
		r.disk.left = 1 + r.rand.IntN(16*len(r.shards))
	}
	withLog := !r.oneIn(8)
	if err := r.startLog(withLog); err != nil {
		r.expect(err)
		return false
	}
	if r.robbed = false; !withLog {
		r.seen[startedWithout]++
	}
	for _, s := range r.shards {
		if !cutShort || !r.oneIn(4) { // others load late
			r.open(s)
		}
	}
	return !r.disk.dead
}

func (r *seedRun) open(s *simShard) {
	wrong, err := r.startShard(s)
	r.wrong = cmp.Or(r.wrong, wrong)
	if err != nil {
		r.expect(err)
		return
	}
	if s.incomplete != nil {
		r.seen[lostState]++
		if !r.exposed[s] {
			r.wrong = fmt.Sprintf("%s is incomplete: %v", s.cfg.Dir, s.incomplete)
		}
		// The shard has recovered when the new view is on disk.
		if s.writeSegments() != nil {
			s.kill()
			return
		}
	}
	r.exposed[s] = false
}

// expect fails the run unless the disk has caused an error.
func (r *seedRun) expect(err error) {
	if !r.disk.dead && !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EIO) && !r.robbed {
		r.wrong = cmp.Or(r.wrong, err.Error())
	}
}
