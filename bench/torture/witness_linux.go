package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
)

// witness runs the programs that must follow all changes by themselves: a watch and a Redis server.
type witness struct {
	*run
	watch    *process
	redis    *exec.Cmd
	redisLog bytes.Buffer
	// pushed has the numbers that the Redis server has acknowledged, and next the next one.
	pushed []int
	next   int
	// bulk is the number of keys in the bulk, and counts says how often they were counted.
	bulk, counts int
}

func (w *witness) start(ctx context.Context, backup string) (err error) {
	if w.Plan.Moves {
		w.bulk = bulkKeys
		if _, err := perform[any](ctx, w.run, task{Count: &countTask{Cluster: w.admin, Bulk: w.bulk, Fill: true}}); err != nil {
			return err
		}
	}
	redis := w.lab.Command(ctx, w.lab.Program(), "redis", "--listen", redisAddress)
	redis.Stdout, redis.Stderr = &w.redisLog, &w.redisLog
	if err := redis.Start(); err != nil {
		return err
	}
	w.redis = redis
	w.watch, err = w.launch(ctx, task{Watch: &watchTask{Cluster: w.admin, Lossy: w.Plan.Power, Bulk: w.bulk,
		Backup: backup, Program: w.lab.Program(), Seed: w.Plan.Seed, Clocks: w.nemesis.clocks.dir, Patience: w.Plan.patience(5 * restTime)}})
	if err != nil {
		return err
	}
	_, err = w.list(ctx) // the server must have started before the first fault
	return err
}

// write starts the writer of a round, and returns the function that stops it.
func (w *witness) write(ctx context.Context) (stop func() error, err error) {
	count := &countTask{Cluster: w.admin, Next: w.next}
	if len(w.rounds)%countEvery == 0 {
		count.Bulk = w.bulk
	}
	p, err := w.launch(ctx, task{Count: count})
	return func() error {
		var done countResult
		if err := p.finish(&done); err != nil {
			return err
		}
		w.pushed, w.next = append(w.pushed, done.Pushed...), done.Next
		w.counts += done.Counts
		return nil
	}, err
}

func (w *witness) list(ctx context.Context) (list []int, err error) {
	if list, err = perform[[]int](ctx, w.run, task{Count: &countTask{Cluster: w.admin, List: true}}); err != nil {
		w.stop()
		return nil, fmt.Errorf("%w; the Redis server has logged: %s", err, &w.redisLog)
	}
	return list, nil
}

// testify checks the watch, the backup and the Redis list, when nobody writes any more.
func (w *witness) testify(ctx context.Context) error {
	watch := w.watch
	w.watch = nil
	if err := watch.finish(&w.report.Witnessed); err != nil {
		return err
	}
	w.report.Witnessed.Counts = w.counts
	list, err := w.list(ctx)
	switch w.report.Witnessed.Pushed = len(w.pushed); {
	case err != nil:
		return err
	case len(w.pushed) == 0:
		return errors.New("the Redis server has acknowledged nothing")
	case w.Plan.Moves && len(w.rounds) >= countEvery && w.counts == 0:
		return errors.New("no count of keys has succeeded")
	case w.Plan.Power: // acknowledged writes may be lost
		return checkList(list, nil)
	}
	return checkList(list, w.pushed)
}

// stop kills what still runs.
func (w *witness) stop() {
	if w.watch != nil {
		w.watch.kill()
	}
	if w.redis != nil {
		_ = w.redis.Process.Kill() // fails if the process has ended
		_ = w.redis.Wait()         // reports the kill
	}
	w.watch, w.redis = nil, nil
}
