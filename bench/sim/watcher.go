package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/watch"
)

// Situations of the watcher.
const (
	watchCommit     = "watched commit"
	watchCompared   = "watched change compared with the store"
	watchSameTime   = "watched commits with the same time"
	watchExpired    = "watched expiry"
	watchResumed    = "watch resumed from its stamp"
	watchTooOld     = "watch behind the history"
	watchGeneration = "watch ended by a new generation"
	watchClock      = "watch ahead of a shard's clocks"
)

const (
	// watchPause bounds the watcher's pause between two rounds.
	watchPause = 120 * wire.Millisecond
	// resumeShareOfCommits is the share of commits after which the watcher forgets all but its
	// stamp.
	resumeShareOfCommits = 0.02
	// historyBytes is the history of the first host. Others have two or three times as much.
	historyBytes = 1500
)

// watcher is a program that keeps a copy of all keys with Follow. It checks that
//
//   - stamps ascend, so that no commit comes twice;
//   - each change is a version in the store, and the version before it is the one in the copy.
//     Merged additions share one version, and must count up to it one by one;
//   - the sum of all accounts is right after each commit;
//   - each commit is whole;
//   - with close clocks, the commits of a client come in its order;
//   - each commit whose client knows its stamp has come, unless a snapshot has replaced it;
//   - the copy equals the store in the end.
type watcher struct {
	*caller
	keys map[string]string
	// resume is the stamp of the copy as text. last and shards are its parts.
	resume string
	last   txn.Stamp
	shards []watch.Shard
	// changedAt has the time of each key's last change.
	changedAt map[string]txn.Timestamp
	// seen and acknowledged have the number of changed keys of commits. gaps are the stamps that
	// snapshots have skipped: after the first one, and up to the second.
	seen, acknowledged map[txn.Stamp]int
	gaps               [][2]txn.Stamp
	// sizes has the number of changed keys of the transaction that has written a value.
	sizes map[check.Value]int
	// writers has who has written a value. lastSealed is when each client began to send the latest
	// of its commits that have come.
	writers    map[check.Value]writer
	lastSealed map[*process]wire.Time
}

func (s *simulation) startWatcher() {
	w := &watcher{
		caller: s.newProgram(s.plan().Clients + watcherHost), keys: map[string]string{}, changedAt: map[string]txn.Timestamp{},
		seen: map[txn.Stamp]int{}, acknowledged: map[txn.Stamp]int{}, sizes: map[check.Value]int{},
		writers: map[check.Value]writer{}, lastSealed: map[*process]wire.Time{},
	}
	s.watcher = w
	w.do(func(ctx context.Context) {
		for w.Expect(w.follow(ctx)) {
			w.pause(s.w.between(0, watchPause))
		}
	}, func() {})
}

// follow goes on from the saved stamp, until an error or for a random number of commits.
func (w *watcher) follow(ctx context.Context) error {
	after, err := client.ParseStamp(w.resume)
	if err != nil {
		return err
	}
	var wokeAt wire.Time
	for commit, err := range w.DB.Follow(ctx, client.WatchOptions{After: after, Progress: w.Chance(0.5)}) {
		if err != nil {
			return err
		}
		w.apply(&commit)
		if w.Chance(resumeShareOfCommits) {
			w.s.c.situations[watchResumed]++
			break
		}
		if w.s.w.now > wokeAt && !commit.Reset { // it is the first commit of a round
			w.pause(w.s.w.between(0, watchPause))
			wokeAt = w.s.w.now
		}
	}
	return nil
}

// partsOf reads the text of a stamp: its place, and the generations that it knows.
func (w *watcher) partsOf(stamp client.Stamp) (at txn.Stamp, shards []watch.Shard) {
	var cluster uint32
	var list string
	if _, err := fmt.Sscanf(stamp.String(), "%x-%x-%x-%s", &at.Time, &at.Tie, &cluster, &list); err != nil {
		w.s.w.fail("the stamp %q: %v", stamp, err)
	}
	generations := strings.Split(list, ".")
	for g := range max(len(generations), w.s.plan().Shards) {
		if n, err := strconv.Atoi(generations[min(g, len(generations)-1)]); err == nil {
			shards = append(shards, watch.Shard{ID: wire.ShardID(g), Generation: wire.Generation(n), Known: true})
		}
	}
	return at, shards
}

// apply checks a commit, and applies it to the copy.
func (w *watcher) apply(commit *client.Commit) {
	stamp, shards := w.partsOf(commit.Stamp)
	if commit.Reset {
		w.reset(stamp, shards)
	} else {
		w.check(commit, stamp, shards)
	}
	w.resume, w.last, w.shards = commit.Stamp.String(), stamp, shards
	for _, c := range commit.Changes {
		w.changedAt[c.Key] = stamp.Time
		w.keys[c.Key] = string(c.Value)
		if c.Deleted {
			delete(w.keys, c.Key)
		}
	}
	w.checkAccounts()
	isSale := func(c client.Change) bool { return strings.HasPrefix(c.Key, w.Keys.Key(programs.Sales)) }
	if slices.ContainsFunc(commit.Changes, isSale) && w.Recorder.Damage() <= programs.Cut {
		w.Expect(w.Keys.CheckShops(w.keys))
	}
}

// reset forgets the copy, which a snapshot replaces.
func (w *watcher) reset(stamp txn.Stamp, shards []watch.Shard) {
	switch {
	case w.resume == "":
	case w.s.memory.void && !slices.Equal(shards, w.shards):
		w.s.c.situations[watchGeneration]++
	default:
		w.s.c.situations[watchTooOld]++
	}
	w.gaps = append(w.gaps, [2]txn.Stamp{w.last, stamp})
	clear(w.keys)
}

func (w *watcher) check(commit *client.Commit, stamp txn.Stamp, shards []watch.Shard) {
	if !w.last.Before(stamp) {
		w.s.w.fail("the watch shows %v after %v", stamp, w.last)
	}
	if len(commit.Changes) == 0 {
		return
	}
	w.s.c.situations[watchCommit]++
	if stamp.Time == w.last.Time {
		w.s.c.situations[watchSameTime]++
	}
	w.seen[stamp] = len(commit.Changes)
	w.checkOrder(commit)
	for _, c := range commit.Changes {
		if want, known := w.sizes[programs.ValueOf(c.Value)]; known && want != len(commit.Changes) && !w.s.memory.void {
			w.s.w.fail("the watch shows %d of the %d changes of the commit %v", len(commit.Changes), want, stamp)
		}
		change := txn.Change{Stamp: stamp, Key: []byte(c.Key), Value: c.Value, Expires: timestampOf(c.Expires), Deleted: c.Deleted, Expired: c.Expired}
		for _, of := range shards {
			w.compare(&change, c.Version, of)
		}
	}
}

// compare compares a change with the store of a replica that has the versions of its time.
func (w *watcher) compare(c *txn.Change, version client.Version, of watch.Shard) {
	at := c.Stamp.Time
	for _, s := range running(w.s.c.shards[of.ID]) {
		state := s.engine.Participant()
		if state.Dropped() || state.Generation() != of.Generation || state.Store().Horizon() >= at || state.Resolve().Time < at || !ownedAt(state, c.Key, at) {
			continue
		}
		v, _ := state.Store().AtTime(c.Key, at)
		follows, precedes := w.amongAdditions(c, v.Value)
		if v.Time != at || v.Deleted != c.Deleted || string(v.Value) != string(c.Value) && !precedes || !w.s.c.hadExpiry(of.ID, &v, c.Expires) {
			w.s.w.fail("%v: the watch shows %+v, and the store has %+v", s, c, v)
		}
		if stored := !c.Deleted && !precedes; stored && version != client.Version(at) || !stored && version != 0 {
			w.s.w.fail("%v: the watch shows %+v with version %d, and the store has %+v", s, c, version, v)
		}
		before, found := state.Store().AtTime(c.Key, at-1)
		if value, has := w.keys[string(c.Key)]; !follows && (has != (found && !before.Deleted) || value != string(before.Value)) {
			w.s.w.fail("%v: the watch has missed %q = %q before %v", s, c.Key, before.Value, c.Stamp)
		}
		if c.Expired {
			w.s.c.situations[watchExpired]++
			if before.Expires == 0 || w.s.c.expiryAt(of.ID, &before, v.At.Op) > at {
				w.s.w.fail("%v: the watch shows %q as expired at %d, and the store has %+v", s, c.Key, at, before)
			}
		}
		if w.s.c.situations[watchCompared]++; of.ID != wire.ShardID(w.s.c.topology.Map.Of(c.Key)) {
			w.s.c.situations[watchMoved]++
		}
		return
	}
}

// amongAdditions reports whether a change adds 1 to a sum after, and before, other parts of its
// merged transaction. Each part has a stamp, and the store has only the value of the last one. A
// missing last part shows at the next change of the key, or at the end.
func (w *watcher) amongAdditions(c *txn.Change, stored []byte) (follows, precedes bool) {
	key := string(c.Key)
	isSum := slices.Contains(sums, key) || strings.HasPrefix(key, w.Keys.Key(programs.CalmSum)) ||
		strings.HasPrefix(key, w.Keys.Key(programs.Sales)) || strings.HasPrefix(key, halfPrefix)
	old, _ := txn.ParseNumber([]byte(w.keys[key]))
	shown, _ := txn.ParseNumber(c.Value)
	last, _ := txn.ParseNumber(stored)
	if !isSum || shown != old+1 {
		return false, false
	}
	return w.changedAt[key] == c.Stamp.Time, shown < last
}

func (w *watcher) checkAccounts() {
	values := make([]check.Value, w.Keys.Accounts)
	for i, key := range w.s.plan().accounts() {
		if value, found := w.keys[key]; found {
			values[i] = programs.ValueOf([]byte(value))
		}
	}
	w.CheckTotal("the watch at "+w.resume, values)
}

// expectWhole records a run that may commit. Each part of a merged transaction is a commit of its
// own. w may be nil.
func (w *watcher) expectWhole(a *attempt) {
	for _, op := range a.txn.Ops {
		if w != nil && op.Kind == check.KindWrite && tokenOf(op.Value) != "" {
			w.sizes[op.Value] = a.changes()
			w.writers[op.Value] = newWriter(w.s.c, a)
		}
	}
}

// expectStamp records a commit that a client has made. w may be nil.
func (w *watcher) expectStamp(stamp client.Stamp, changes int) {
	if w != nil {
		at, _ := w.partsOf(stamp)
		w.acknowledged[at] = changes
	}
}

// judge waits until the watcher has all commits of a cluster without faults and writers.
func (w *watcher) judge() error {
	world := w.s.w
	for end := world.now.Add(w.s.healing()); world.failed == nil; {
		what := w.lacks()
		switch {
		case what == "":
			return nil
		case world.now > end:
			return fmt.Errorf("the watch %s", what)
		}
		world.run(world.now.Add(watchPause/4), func() bool { return false })
	}
	return world.failed
}

// lacks says what the watcher has not seen, or returns "".
func (w *watcher) lacks() string {
	if w.resume == "" {
		return "gets no snapshot"
	}
	stored := map[string]string{}
	for _, shard := range w.s.c.liveShards() {
		for key, v := range shard[0].engine.Participant().Store().Ascend(nil, nil, mvcc.Newest) {
			stored[string(key)] = string(v.Value)
		}
	}
	if !maps.Equal(stored, w.keys) {
		return fmt.Sprintf("has led to %v, and the store has %v", w.keys, stored)
	}
	for _, stamp := range slices.SortedFunc(maps.Keys(w.acknowledged), txn.Stamp.Compare) {
		skipped := slices.ContainsFunc(w.gaps, func(gap [2]txn.Stamp) bool { return gap[0].Before(stamp) && !gap[1].Before(stamp) })
		if want := w.acknowledged[stamp]; w.seen[stamp] != want && !skipped && !w.s.memory.void {
			return fmt.Sprintf("has shown %d of the %d changes of the commit %v", w.seen[stamp], want, stamp)
		}
	}
	return ""
}
