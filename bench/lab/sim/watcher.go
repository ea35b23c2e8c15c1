package sim

import (
	"fmt"
	"maps"
	"slices"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/twopc/coordinator"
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

// watcher is a client that keeps a copy of all keys, as the SDK's Follow does. It checks that
//
//   - stamps ascend, so that no commit comes twice;
//   - each change is a version in the store, and the version before it is the one in the copy.
//     Merged additions share one version, and must count up to it one by one;
//   - the sum of all accounts is right after each commit;
//   - each acknowledged commit has come whole, unless a snapshot has replaced it;
//   - the copy equals the store in the end.
type watcher struct {
	*client
	watch *watch.Watch // nil while the watcher reads a snapshot
	// placed says that the watch has a layout which no shard has refused.
	placed bool
	keys   map[string]string
	last   txn.Stamp // of the copy
	// changedAt has the time of each key's last change.
	changedAt map[string]txn.Timestamp
	// seen and acknowledged have the number of changed keys of commits. gaps are the stamps that
	// snapshots have skipped: after the first one, and up to the second.
	seen, acknowledged map[txn.Stamp]int
	gaps               [][2]txn.Stamp
}

// startWatcher starts a watch at the very beginning of the cluster.
func (s *simulation) startWatcher() {
	w := &watcher{client: newClient(s, s.plan().Clients+1), keys: map[string]string{}, seen: map[txn.Stamp]int{}, acknowledged: map[txn.Stamp]int{}}
	w.tickEvery, w.changedAt = 10*wire.Millisecond, map[string]txn.Timestamp{}
	var shards []watch.Shard
	for _, g := range w.s.c.groupIDs() {
		shards = append(shards, watch.Shard{Group: g, Known: true})
	}
	s.watcher = w
	w.watchAfter(txn.EndOf(0), shards)
	w.later(w.round)
}

func (w *watcher) watchAfter(stamp txn.Stamp, shards []watch.Shard) {
	w.watch, w.last, w.placed = watch.New(w.token, txn.Selection{}, stamp, shards), stamp, false
}

func (w *watcher) later(do func()) { w.s.w.after(w.s.w.between(0, watchPause), do) }

func (w *watcher) round() {
	count := w.s.c.situations
	then := func(done coordinator.Completion) {
		switch rejected := done.Result == coordinator.ResultRejected; {
		case done.Result == coordinator.ResultMoved:
			w.placed = false
			w.later(w.round)
		case rejected && done.Cause.Reason == txn.ReasonTooOld:
			count[watchTooOld]++
			w.readSnapshot()
		case rejected && done.Cause.Reason == txn.ReasonClock:
			count[watchClock]++
			w.moment(func(coordinator.Completion) { w.later(w.round) })
		case done.Result != coordinator.ResultValues:
			w.later(w.round)
		case w.watch.Add(done.Watch.Replies) != nil:
			count[watchGeneration]++
			w.readSnapshot()
		default:
			w.replay()
			w.later(w.round)
		}
	}
	if w.s.plan().Moves && !w.placed {
		if err := w.watch.SetLayout(w.coord.Layout(), slots.All()); err != nil {
			w.lacksOwners(err, then)
			return
		}
		w.placed = true
	}
	w.coord.Watch(w.now(), w.await(then), w.watch.Requests())
	w.plan()
}

// readSnapshot replaces the copy, and watches from there.
func (w *watcher) readSnapshot() {
	w.watch = nil
	w.moment(func(moment coordinator.Completion) {
		if moment.Result != coordinator.ResultCommitted {
			w.later(w.readSnapshot)
			return
		}
		clear(w.keys)
		w.scanAll(txn.ScanRequest{Time: moment.Time}, w.keys, func(wire.GroupID, txn.Range) {}, func(done coordinator.Completion) {
			if done.Result != coordinator.ResultValues {
				w.later(w.readSnapshot)
				return
			}
			w.gaps = append(w.gaps, [2]txn.Stamp{w.last, txn.EndOf(moment.Time)})
			w.watchAfter(txn.EndOf(moment.Time), moment.Watch.Shards)
			w.round()
		})
	})
}

// replay applies the commits that the watch has.
func (w *watcher) replay() {
	count, shards := w.s.c.situations, w.watch.Shards()
	for commit, ok := w.watch.Next(); ok; commit, ok = w.watch.Next() {
		stamp := commit[0].Stamp
		if !w.last.Before(stamp) {
			w.s.w.fail("the watch shows %v after %v", stamp, w.last)
		}
		if count[watchCommit]++; stamp.Time == w.last.Time {
			count[watchSameTime]++
		}
		w.last, w.seen[stamp] = stamp, len(commit)
		for i := range commit {
			c := &commit[i]
			for _, of := range shards {
				w.compare(c, of)
			}
			w.changedAt[string(c.Key)] = stamp.Time
			if w.keys[string(c.Key)] = string(c.Value); c.Deleted {
				delete(w.keys, string(c.Key))
			}
		}
		w.checkAccounts()
		if w.s.w.chance(resumeShareOfCommits) {
			count[watchResumed]++
			w.watchAfter(stamp, shards)
		}
	}
}

// compare compares a change with the store of a replica that has the versions of its time.
func (w *watcher) compare(c *txn.Change, of watch.Shard) {
	at := c.Stamp.Time
	for _, s := range running(w.s.c.groups[of.Group]) {
		state := s.engine.Participant()
		if state.Dropped() || state.Generation() != of.Generation || state.Store().Horizon() >= at || state.Settled() < at || !ownedAt(state, c.Key, at) {
			continue
		}
		v, _ := state.Store().AtTime(c.Key, at)
		follows, precedes := w.amongAdditions(c, v.Value)
		if v.Time != at || v.Deleted != c.Deleted || string(v.Value) != string(c.Value) && !precedes || !w.s.c.hadExpiry(of.Group, &v, c.Expires) {
			w.s.w.fail("%v: the watch shows %+v, and the store has %+v", s, c, v)
		}
		before, found := state.Store().AtTime(c.Key, at-1)
		if value, has := w.keys[string(c.Key)]; !follows && (has != (found && !before.Deleted) || value != string(before.Value)) {
			w.s.w.fail("%v: the watch has missed %q = %q before %v", s, c.Key, before.Value, c.Stamp)
		}
		if c.Expired {
			w.s.c.situations[watchExpired]++
			if before.Expires == 0 || w.s.c.expiryAt(of.Group, &before, v.At.Op) > at {
				w.s.w.fail("%v: the watch shows %q as expired at %d, and the store has %+v", s, c.Key, at, before)
			}
		}
		if w.s.c.situations[watchCompared]++; of.Group != wire.GroupID(w.s.c.topology.Map.Of(c.Key)) {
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
	old, _ := txn.ParseNumber([]byte(w.keys[key]))
	shown, _ := txn.ParseNumber(c.Value)
	last, _ := txn.ParseNumber(stored)
	if !slices.Contains(sums, key) || shown != old+1 {
		return false, false
	}
	return w.changedAt[key] == c.Stamp.Time, shown < last
}

func (w *watcher) checkAccounts() {
	var sum int64
	for i := range w.s.plan().Accounts {
		value, found := w.keys[account(i)]
		sum += balance(check.Value{Present: found, Data: value}) - opening
	}
	if sum != 0 && !w.s.memory.void {
		w.s.w.fail("the watch shows a part of a transfer: the accounts are off by %d at %v", sum, w.last)
	}
}

// expectPart records a commit that a client has made, if the client knows its time. Each part of a
// merged transaction is a commit of its own.
func (w *watcher) expectPart(done *coordinator.Completion, writes []txn.Write) {
	if w == nil || done.Time == 0 {
		return
	}
	keys := map[string]bool{}
	for i := range writes {
		keys[string(writes[i].Key)] = true
	}
	w.acknowledged[txn.StampOf(done.ID, done.Time).OfPart(uint8(done.Part))] = len(keys)
}

// judge waits until the watcher has all commits of a cluster without faults and writers.
func (w *watcher) judge() error {
	world := w.s.w
	for end := world.now.Add(healing); world.failed == nil; {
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
	if w.watch == nil {
		return "gets no snapshot"
	}
	stored := map[string]string{}
	for _, group := range w.s.c.liveGroups() {
		for key, v := range group[0].engine.Participant().Store().Ascend(nil, nil, mvcc.Newest) {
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
