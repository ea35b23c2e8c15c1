package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/backup"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/journal"
)

const (
	// followEvery is how often a backup that follows the node looks for new records.
	followEvery = 500 * time.Millisecond
	// dropEvery is how often old parts are removed while the disk has room.
	dropEvery = time.Minute
	// silence is how long a node or a backup may stand still before that is reported.
	silence = 10 * time.Second
)

// follower continues a backup. One goroutine only saves the logs, so that they wait for nothing.
// Another one does the rest.
type follower struct {
	*backupRun
	// full: the disk has been full since the last drop. failing counts the goroutines that fail.
	full    atomic.Bool
	failing atomic.Int32

	stamps timestamps
	// writing follows the last write of the node, and restorable the last time of the directory.
	writing, restorable progress
	// first is the first timestamp. The result is printed when the backup has reached it.
	first    time.Time
	printed  bool
	gaps     []backup.Period // that are printed
	nextDrop time.Time
	dropped  error // the result of the last drop
}

// follow continues the backup until the context ends. Failures are reported and tried again,
// but a backup belongs to one bootstrap of the cluster, and ends with it.
func (r *backupRun) follow(ctx context.Context) error {
	r.Follow()
	f := &follower{backupRun: r}
	both, running := errgroup.WithContext(ctx)
	both.Go(func() error { return f.repeat(running, followEvery, f.saveLogs) })
	both.Go(func() error { return f.repeat(running, timestampEvery-2*followEvery, f.round) })
	switch err := both.Wait(); {
	case errors.Is(err, backup.ErrLeft):
		f.say(r.Update(ctx)) // it waits for the ends of the journals
	case err != nil:
		return fmt.Errorf("the backup ends, because the cluster was founded again; what is saved stays usable: %w\n"+
			"Hint: back up the new cluster into another directory", err)
	default:
		f.say(f.finish(ctx))
	}
	return nil
}

func (f *follower) say(err error) {
	if err != nil {
		fmt.Fprintln(f.cmd.ErrOrStderr(), message(explainBackup(err)))
	}
}

// repeat repeats a step, and reports its problems when they begin and end.
func (f *follower) repeat(ctx context.Context, pause time.Duration, step func(context.Context) error) error {
	for last := ""; ctx.Err() == nil; wait.Sleep(ctx, pause) {
		switch err := step(ctx); {
		case ctx.Err() != nil:
		case errors.Is(err, journal.ErrForeign), errors.Is(err, client.ErrRefounded), errors.Is(err, backup.ErrLeft):
			return err
		case err != nil && err.Error() != last:
			if last == "" {
				f.failing.Add(1)
			}
			last = err.Error()
			f.say(err)
		case err == nil && last != "":
			last = ""
			if f.failing.Add(-1) == 0 {
				fmt.Fprintln(f.cmd.ErrOrStderr(), "the backup continues")
			}
		}
	}
	return nil
}

func (f *follower) saveLogs(context.Context) error {
	err := f.UpdateLogs()
	if isFull(err) {
		f.full.Store(true)
	}
	return err
}

// round writes a timestamp, unless the cluster is idle, and reviews the backup.
func (f *follower) round(ctx context.Context) error {
	if !f.stamps.due(time.Now()) {
		if err := f.review(ctx, f.ping(ctx)); !f.stamps.due(time.Now()) {
			return err
		}
	}
	began := time.Now()
	now, unanswered := f.timestamp(ctx)
	if unanswered == nil {
		f.stamps.add(now, began)
	}
	f.first = cmp.Or(f.first, now)
	if !wait.Sleep(ctx, 2*followEvery) { // until the timestamp is saved
		return nil
	}
	return f.review(ctx, unanswered)
}

// ping finds out whether the cluster answers, without a write.
func (f *follower) ping(ctx context.Context) error {
	if err := f.connect(ctx); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.reach.Timeout)
	defer cancel()
	_, err := f.db.Now(ctx)
	return err
}

// review removes what is old, and reports what can be restored. unanswered is the error of the last
// request to the cluster, or nil.
func (f *follower) review(ctx context.Context, unanswered error) error {
	f.stamps.idle = false
	if unanswered != nil {
		unanswered = fmt.Errorf("the backup may lack the last writes, because the cluster does not answer: %w", unanswered)
	}
	if f.full.Swap(false) || time.Now().After(f.nextDrop) {
		f.nextDrop, f.dropped = time.Now().Add(min(dropEvery, f.keep)), f.dropOld(ctx)
	}
	report, err := f.report()
	if err != nil {
		return err
	}
	f.stamps.idle = unanswered == nil && f.stamps.cover(report)
	if !f.printed && !f.first.IsZero() && !report.Saved.Before(f.first) {
		f.printed, f.gaps = true, report.Times.Gaps()
		f.say(f.print(report))
	}
	if f.printed {
		gaps := report.Times.Gaps()
		printGaps(f.cmd.ErrOrStderr(), slices.DeleteFunc(slices.Clone(gaps), func(p backup.Period) bool { return slices.Contains(f.gaps, p) }))
		f.gaps = gaps
	}
	return errors.Join(cmp.Or(unanswered, f.stalled(report)), f.dropped)
}

// stalled returns an error if the last time that can be restored stands still.
func (f *follower) stalled(report *backup.Report) error {
	written := f.Written()
	// The times of files are coarse.
	silent := f.writing.stalled(written, f.stamps.began.Add(-time.Second), time.Now())
	stuck := f.restorable.stalled(report.Times.Last().To, f.stamps.shown, time.Now())
	switch {
	case written.IsZero():
		return fmt.Errorf("the backup has ended, because node %s has no journal any more: it has left the cluster, or has lost its files", f.node.Name)
	case silent:
		return fmt.Errorf("the backup ends at %s, because node %s has written nothing since then: is it running?", written.Format(time.RFC3339), f.node.Name)
	case report.CutOff != nil:
		return errors.Join(errCutOff, report.CutOff)
	case !f.printed || !stuck: // the backup of a new member needs a moment
		return nil
	case len(report.Stranded) == 0 && len(report.Behind) > 0:
		return errors.Join(errors.New(describeBehind(report.Behind, report.Times)), errors.Join(report.Damaged...))
	}
	return f.stranded(report)
}
