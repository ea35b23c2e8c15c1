package torture

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/local"
)

const (
	// earlierRestores is the number of restores at random times. As many are close to a move.
	earlierRestores = 2
	// closeToMove is about the time from the end of a copy until a watch hears from the new owner.
	closeToMove = 100 * time.Millisecond
)

// watchTask is the task of the client process that watches the count throughout a run.
type watchTask struct {
	Cluster history.Cluster `json:"cluster"`
	// Lossy says that shards may lose data, which ends a watch.
	Lossy bool `json:"lossy"`
	// Bulk is the number of keys in the bulk.
	Bulk int `json:"bulk"`
	// Backup is the directory of the backup, if there is one. Program restores it.
	Backup  string `json:"backup"`
	Program string `json:"program"`
	Seed    uint64 `json:"seed"`
	// Clocks is the directory with a file for each process whose clocks have been wrong.
	Clocks string `json:"clocks"`
	// Patience bounds all restores together.
	Patience time.Duration `json:"patience"`
}

// watcher is the state of a [watchTask].
type watcher struct {
	*watchTask
	db      *client.Client
	trail   trail
	reached *atomic.Int64 // the count of the trail
	begun   bool
	seen    Witnessed
	// owners has the shard of each mark, and moves the time of the first commit after each change.
	owners [marks]uint32
	moves  []time.Time
}

// run watches until over ends. Then the watch must reach the last commit, and the backup is
// compared with what the watch has seen.
func (t *watchTask) run(ctx, over context.Context) (_ *Witnessed, err error) {
	w := &watcher{watchTask: t, reached: new(atomic.Int64)}
	if w.db, err = openCluster(ctx, t.Cluster, true); err != nil {
		return nil, err
	}
	defer w.db.Close()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- w.watch(watching); stop() }()
	<-over.Done()
	late := w.catchUp(watching)
	stop()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		return nil, fmt.Errorf("watch after count %d: %w", w.trail.count, err)
	}
	switch {
	case late != nil:
		return nil, late
	case w.seen.Watched == 0:
		return nil, errors.New("the watch has seen nothing")
	}
	return &w.seen, w.compare(ctx)
}

// watch follows the count. Until it has read its first snapshot, faults may make it fail.
func (w *watcher) watch(ctx context.Context) error {
	for {
		err := w.follow(ctx)
		if w.begun && !w.Lossy || unexpected(err) != nil || !wait.Sleep(ctx, watchEvery) {
			return err
		}
	}
}

func (w *watcher) follow(ctx context.Context) error {
	for commit, err := range w.db.Follow(ctx, client.WatchOptions{Prefix: countPrefix}) {
		switch {
		case err != nil:
		case !commit.Reset:
			err = w.trail.add(commit)
			w.seen.Watched++
		case w.begun && !w.Lossy:
			err = errors.New("it had to begin again, because a shard has forgotten changes")
		default:
			if err = w.trail.reset(commit); w.begun {
				w.seen.Resets++
			}
			w.begun = true
		}
		if err != nil {
			return err
		}
		w.noteOwners(commit.Stamp.Time())
		w.reached.Store(int64(w.trail.count))
	}
	return errors.New("it has ended without an error")
}

// noteOwners notes whether slots have moved since the last commit.
func (w *watcher) noteOwners(at time.Time) {
	before := w.owners
	for i := range w.owners {
		w.owners[i] = w.db.ShardOf(markKey(i))
	}
	if w.owners != before && w.seen.Watched > 0 {
		w.moves = append(w.moves, at)
		w.seen.Moves++
	}
}

// catchUp waits until the watch has seen the last commit.
func (w *watcher) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, restTime)
	defer cancel()
	count, err := readCount(ctx, w.db)
	if err != nil {
		return err
	}
	if err := until(ctx, fmt.Sprint("the watch has seen count ", count), func() bool { return w.reached.Load() == int64(count) }); err != nil {
		return fmt.Errorf("%w: it is at %d", err, w.reached.Load())
	}
	return nil
}

// compare checks the present state. From a backup it restores that state, and earlier ones.
func (w *watcher) compare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, w.Patience)
	defer cancel()
	want, now, err := readAll(ctx, w.db)
	if err != nil {
		return err
	}
	if err := checkState(want, w.trail.count, w.Bulk); err != nil || w.Backup == "" {
		return err
	}
	var got map[string]string
	for until := time.Now().Add(w.Patience / 10); ; { // until the backup has reached that time
		if got, err = w.restore(ctx, now); err == nil {
			break
		} else if time.Now().After(until) || !wait.Sleep(ctx, time.Second) {
			return err
		}
	}
	for _, key := range slices.Concat(slices.Collect(maps.Keys(want)), slices.Collect(maps.Keys(got))) {
		if got[key] != want[key] {
			return fmt.Errorf("key %q has %.100s, and the backup restores %.100s", key, cmp.Or(want[key], "none"), cmp.Or(got[key], "none"))
		}
	}
	for _, at := range w.earlierTimes() {
		if got, err = w.restore(ctx, at); w.blamesClocks(err) {
			continue
		} else if err != nil {
			return err
		}
		if err := checkState(got, w.trail.countAt(at), w.Bulk); err != nil {
			return fmt.Errorf("restored at %v: %w", at, err)
		}
	}
	return nil
}

// earlierTimes draws times of the trail for restores.
func (w *watcher) earlierTimes() (all []time.Time) {
	times := w.trail.times[len(w.trail.times)/4:] // the backups have begun a moment after the count
	if len(times) == 0 {
		return nil
	}
	r := rand.New(rand.NewPCG(w.Seed, sourceLoad))
	moves := slices.DeleteFunc(slices.Clone(w.moves), times[0].Add(closeToMove).After)
	for range earlierRestores {
		if all = append(all, times[r.IntN(len(times))]); len(moves) > 0 {
			all = append(all, moves[r.IntN(len(moves))].Add(-time.Duration(r.Int64N(int64(closeToMove)))))
		}
	}
	return all
}

// blamesClocks reports whether a restore has rightly refused a time of day. After clocks were
// wrong, that can mean two states or none.
func (w *watcher) blamesClocks(err error) bool {
	wrong, _ := os.ReadDir(w.Clocks) // without the directory, no clock was wrong
	return err != nil && len(wrong) > 0 && strings.Contains(err.Error(), "the clocks of its nodes were")
}

// restore restores the backup into a new cluster, and returns its keys.
func (w *watcher) restore(ctx context.Context, at time.Time) (map[string]string, error) {
	c, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 1 + w.seen.Restores%3, Log: slog.New(slog.NewTextHandler(os.Stderr, nil))})
	if err != nil {
		return nil, err
	}
	defer c.Stop()
	key := filepath.Join(filepath.Dir(w.Backup), "restore-key")
	if err := os.WriteFile(key, fmt.Appendf(nil, "client: %x\n", c.ClientKey()), 0o600); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, w.Program, "restore", "--servers", strings.Join(c.Servers(), ","), "--key-file", key,
		"--at", at.Format(time.RFC3339Nano), w.Backup)
	if out, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("restore at %v: %w: %s", at, err, out)
	}
	db, err := openCluster(ctx, history.Cluster{Servers: c.Servers(), Key: c.ClientKey()}, true)
	if err != nil {
		return nil, err
	}
	defer db.Close()
	all, _, err := readAll(ctx, db)
	w.seen.Restores++
	return all, err
}

// readAll returns all keys that do not expire, with quoted values, and the time of that state.
func readAll(ctx context.Context, db *client.Client) (map[string]string, time.Time, error) {
	all := map[string]string{}
	at, err := scanAll(ctx, db, "", func(pair client.Pair) {
		if strings.HasPrefix(pair.Key, ballastPrefix) { // a digest saves memory
			pair.Value = fmt.Appendf(nil, "%x", sha256.Sum256(pair.Value))
		}
		if pair.Expires.IsZero() {
			all[pair.Key] = strconv.Quote(string(pair.Value))
		}
	})
	return all, at, err
}

// scanAll visits the keys with a prefix in one snapshot, and returns its time.
func scanAll(ctx context.Context, db *client.Client, prefix string, visit func(client.Pair)) (time.Time, error) {
	snapshot, err := db.Snapshot(ctx)
	if err != nil {
		return time.Time{}, err
	}
	for pair, err := range snapshot.Scan(ctx, client.ScanOptions{Prefix: prefix}) {
		if err != nil {
			return time.Time{}, err
		}
		visit(pair)
	}
	return snapshot.Time(), nil
}
