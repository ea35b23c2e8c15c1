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
	// followEvery is how often a backup that follows the node looks for new files. timestampEvery
	// is how often it writes an entry to each shard: without one, nobody knows whether an idle
	// shard has changed.
	followEvery, timestampEvery = 500 * time.Millisecond, 3 * time.Second
	// dropEvery is how often old parts are removed while the disk has room.
	dropEvery = time.Minute
	// silence is how long a node may write nothing before that is reported.
	silence = 10 * time.Second
)

// follower continues a backup. One goroutine only saves the logs, so that they wait for nothing.
// Another one does the rest.
type follower struct {
	*backupRun
	// full: the disk has been full since the last drop. failing counts the goroutines that fail.
	full    atomic.Bool
	failing atomic.Int32
	// silentSince is the last write of the node before its latest silence.
	silentSince time.Time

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
		f.say(r.UpdateNewest())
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
	var err error
	if written := f.Written(); time.Since(written) <= silence || written.Equal(f.silentSince) {
		err = f.UpdateLogs()
	} else if err = f.UpdateNewest(); err == nil { // the node may have been killed
		f.silentSince = written
	}
	if isFull(err) {
		f.full.Store(true)
	}
	return err
}

// round writes a timestamp, removes what is old, and reports what can be restored.
func (f *follower) round(ctx context.Context) error {
	now, unanswered := f.timestamp(ctx)
	if unanswered != nil {
		unanswered = fmt.Errorf("the backup may lack the last writes, because the cluster does not answer: %w", unanswered)
	}
	f.first = cmp.Or(f.first, now)
	if !wait.Sleep(ctx, 2*followEvery) { // until the timestamp is saved
		return nil
	}
	if f.full.Swap(false) || time.Now().After(f.nextDrop) {
		f.nextDrop, f.dropped = time.Now().Add(min(dropEvery, f.keep)), f.dropOld(ctx)
	}
	report, err := f.report()
	if err != nil {
		return err
	}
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
	switch written := f.Written(); {
	case written.IsZero():
		return fmt.Errorf("the backup has ended, because node %s has no journal any more: it has left the cluster, or has lost its files", f.node.Name)
	case time.Since(written) > silence:
		return fmt.Errorf("the backup ends at %s, because node %s has written nothing since then: is it running?", written.Format(time.RFC3339), f.node.Name)
	case report.CutOff != nil:
		return errors.Join(errCutOff, report.CutOff)
	case !f.printed || time.Since(report.Times.Last().To) < silence: // the backup of a new member needs a moment
		return nil
	case len(report.Stranded) == 0 && len(report.Behind) > 0:
		return errors.Join(errors.New(describeBehind(report.Behind, report.Times)), errors.Join(report.Damaged...))
	}
	return f.stranded(report)
}
