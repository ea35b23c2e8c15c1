package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/replica"
)

// A node checks regularly that its files and rings are still there. It has all data in memory, so
// it writes again what was removed. It follows a directory that was moved or unmounted, and writes
// nothing to the old path, which may be on another disk.

const (
	// filesEvery is how often the files are checked.
	filesEvery = time.Second
	// repairedFor is how long a repair remains a warning. The alert for warnings needs 15 minutes.
	repairedFor = 20 * time.Minute
	// diskPatience is how long a node that stops waits for a disk that hangs.
	diskPatience = 5 * time.Second
)

// fileWatch checks and repairs the files of a node. It is one goroutine, and others only call
// [fileWatch.await].
type fileWatch struct {
	cfg      *Config
	data     *dataDir // nil if the promises are stored elsewhere
	hosted   *hostedSet
	log      *atomic.Pointer[journal.NodeLog]
	problems *health.Reported

	socket commandSocket
	unused unusedFiles
	// asked takes requests for a check. The answer is whether a repair can go on.
	asked chan chan bool
	ended <-chan struct{} // closed when the node stops
	// lost is what has begun the last repair, and repairedAt is when that ended, or zero.
	lost       error
	repairedAt time.Time
	problem    admin.Problem // the one that is reported; without text if there is none
}

// findings is the result of one check. Each field has the first of its kind.
type findings struct {
	lost error
	// stuck says why a repair fails. moved says where a directory is that the node still uses.
	stuck, moved error
	// repairing says that a journal lacks only its checkpoint, whatever is stuck elsewhere.
	repairing bool
}

// add adds the results of a step.
func (f *findings) add(lost, err error) {
	f.lost = cmp.Or(f.lost, lost)
	if errors.As(err, new(opendir.MovedError)) {
		f.moved = cmp.Or(f.moved, err)
	} else {
		f.stuck = cmp.Or(f.stuck, err)
	}
}

// watch checks and repairs the files until the node stops.
func (w *fileWatch) watch(run context.Context) {
	defer w.socket.close()
	tick := time.Tick(filesEvery)
	for {
		var answer chan bool
		select {
		case <-run.Done():
			return
		case <-tick:
		case answer = <-w.asked:
		}
		found := w.repair()
		if run.Err() != nil {
			return // the journals may be closed
		}
		w.report(time.Now(), &found)
		w.unused.remove(w.cfg, w.hosted.all())
		if answer != nil {
			answer <- found.repairing
		}
	}
}

// repair checks all files once, and begins to repair them.
func (w *fileWatch) repair() (f findings) {
	if w.data != nil {
		var lost error
		away := w.data.away()
		if errors.Is(away, opendir.ErrRemoved) {
			lost, away = away, w.data.dir.Recreate(true)
		}
		f.add(lost, away)
		if w.socket.missing() && w.data.away() == nil {
			w.socket.keep(w.cfg.Log, w.problems)
		}
	}
	if log := w.log.Load(); log != nil {
		f.add(log.RepairFiles(w.data.away() == nil))
	}
	for _, s := range w.hosted.all() {
		s.files.use(func() { w.repairReplica(s, &f) })
	}
	return f
}

// repairReplica checks the files of one replica, and begins to repair them.
func (w *fileWatch) repairReplica(s *hosted, f *findings) {
	task := s.task.Load()
	if task == nil {
		return
	}
	lost, noPromise := w.repairPromise(s)
	f.lost, f.stuck = cmp.Or(f.lost, lost), cmp.Or(f.stuck, noPromise)
	if s.journal == nil {
		return
	}
	lost, noMark := s.odd.repair()
	f.add(lost, noMark)
	f.add(s.journal.RepairRing(func(fn func()) {
		// Without a time limit, fn has run or never will.
		_ = task.Do(context.Background(), func(*replica.Replica) { fn() })
	}))
	// The next process would ignore a journal without its promise, and trust one without its mark.
	if noPromise != nil || noMark != nil {
		s.journal.Suspend()
		return
	}
	lost, err := s.journal.RepairFiles(false)
	if errors.Is(lost, opendir.ErrRemoved) && w.data.away() == nil {
		_, err = s.journal.RepairFiles(true)
	}
	f.add(lost, err)
	if s.needsRepair() && (err == nil || errors.As(err, new(opendir.MovedError))) {
		f.repairing = true
		f.add(nil, s.checkpointFailure(w.cfg.DataDir))
	}
}

// needsRepair reports whether the disk lacks what the journal has lost. Any goroutine may call it.
func (s *hosted) needsRepair() bool {
	return s.task.Load() != nil && s.journal != nil && !s.journal.Repaired()
}

// repairPromise writes the promise file of a replica again if it is lost.
func (w *fileWatch) repairPromise(s *hosted) (lost, err error) {
	file, ok := s.disk.(*replica.PromiseFile)
	if !ok || w.data == nil {
		return nil, nil
	}
	name := filepath.Base(file.Path)
	if lost = w.data.dir.CheckFile(name); lost == nil {
		return nil, nil
	}
	if err := w.data.away(); err != nil {
		return lost, err
	}
	if err := file.Rewrite(); err != nil {
		return lost, err
	}
	w.data.dir.Forget(name)
	return lost, nil
}

// report reports the problem with the files, and logs each change of it.
func (w *fileWatch) report(now time.Time, f *findings) {
	if f.lost != nil && (w.lost == nil || !w.repairedAt.IsZero()) {
		w.lost, w.repairedAt = f.lost, time.Time{}
	}
	if w.lost != nil && w.repairedAt.IsZero() && f.stuck == nil && !f.repairing {
		w.repairedAt = now
	}
	if !w.repairedAt.IsZero() && now.Sub(w.repairedAt) > repairedFor {
		w.lost, w.repairedAt = nil, time.Time{}
	}
	p, before := w.diagnose(f), w.problem
	w.problem = p
	switch {
	case p.Text == before.Text && (f.lost == nil || f.stuck != nil):
	case p.Text == "":
		w.problems.Remove(p)
		w.cfg.Log.Info("the files of the node are in place", "cause", p.Cause)
	default:
		level := slog.LevelError
		if p.Severity == admin.Warning {
			level = slog.LevelWarn
		}
		w.problems.Add(p)
		w.cfg.Log.Log(context.Background(), level, p.Text, "cause", p.Cause)
	}
}

// diagnose returns the problem with the files. It has no text if there is none.
func (w *fileWatch) diagnose(f *findings) admin.Problem {
	p := admin.Problem{Cause: admin.CauseDisk, Severity: admin.Failure, Logged: true}
	switch {
	case f.stuck != nil:
		p.Text = fmt.Sprintf("%v, and the node cannot write it again: %v. Do not restart the node: "+
			"its data is in memory, and it saves the data when you have solved this. "+
			"Until then writes can wait", w.lost, f.stuck)
	case f.moved != nil:
		p.Text = fmt.Sprintf("%v. The node goes on writing to that directory, but would not find "+
			"its data after a restart. Do not restart it before", f.moved)
	case f.repairing:
		p.Text = fmt.Sprintf("%v. The node writes its data to the disk again, from memory, and "+
			"acknowledges no writes until it is done. Do not kill it", w.lost)
	case w.lost != nil:
		p.Severity = admin.Warning
		p.Text = fmt.Sprintf("%v. The node has written it again, from memory, and nothing is lost. "+
			"Find out who did that; to empty a data directory, stop its node first", w.lost)
	}
	return p
}

// await checks the files before a stop, and waits for a repair. It logs an error if the next
// start will not find the data.
func (w *fileWatch) await(ctx context.Context, report func(string)) {
	end := time.Now().Add(w.cfg.StopWait)
	ctx, cancel := context.WithTimeout(ctx, max(w.cfg.StopWait, diskPatience))
	defer cancel()
	var once sync.Once
	waits := func(why string) {
		once.Do(func() {
			w.cfg.Log.Warn("the node waits before it stops: it "+why, "at_most", w.cfg.StopWait)
			if report != nil {
				report("waits before it stops: " + why)
			}
		})
	}
	for w.ask(ctx, func() { waits("checks its files, and the disk is slow") }) {
		waits("writes its data to the disk again, because files were lost")
		if time.Now().After(end) {
			break
		}
		time.Sleep(stopPoll)
	}
	for _, p := range w.problems.Open() {
		if p.Cause == admin.CauseDisk && p.Shard == nil && p.Severity == admin.Failure {
			w.cfg.Log.Error("the node stops, and its next start may not find its data",
				"cause", p.Cause, "problem", p.Text)
		}
	}
}

// ask has the files checked now, and reports whether a repair can go on. It calls slow if the
// check takes long, and waits on: a repair writes to the disk, too.
func (w *fileWatch) ask(ctx context.Context, slow func()) (repairing bool) {
	late := time.After(filesEvery)
	answer := make(chan bool, 1)
	for asked := w.asked; ; {
		select {
		case asked <- answer:
			asked = nil
		case <-late:
			slow()
		case repairing = <-answer:
			return repairing
		case <-w.ended:
			return false
		case <-ctx.Done():
			return false
		}
	}
}
