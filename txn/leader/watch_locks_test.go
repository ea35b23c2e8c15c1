package leader

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// through returns how far a new watch gets when it has waited for as long as it may.
func (o *one) through(s txn.Selection) txn.Timestamp {
	o.replies = nil
	o.askChanges(txn.WatchRequest{Select: s})
	o.pass(txn.WatchWait)
	all := o.watchReplies()
	must(len(all) == 1, "%+v has %d replies", s, len(all))
	return all[0].Through.Time
}

var watchLockScenarios = []struct {
	name, mutants string
	play          func(*one)
}{
	{"a watch ends before the first vote that writes its keys", "watch-passes-later-lock watch-passes-locked-key " +
		"resolution-outlives-op resolution-ignores-reserved reserved-lock-hides-others", func(o *one) {
		o.do(wire.KindPrepare, prepare(1, o.saw("b/read")))
		votes := [][]string{{"\x00q\x00\x01t"}, {"z"}, {"a", "b/2"}, {"b/1"}, {"b/3", "c"}, {"\x00r\x00\x01t"}}
		for i, keys := range votes {
			o.do(wire.KindPrepare, prepare(uint64(2+i), writes(keys...)))
		}
		for ended := range votes {
			for _, prefix := range []string{"", "\x00", "a", "b", "b/", "b/1", "b/read", "c", "d"} {
				for _, s := range []txn.Selection{{Reserved: true}, {}, {Exact: true}} {
					s.Prefix = []byte(prefix)
					got, want := o.through(s), o.s.Clock()
					covers := func(key string) bool {
						return key == prefix || !s.Exact && len(key) > len(prefix) && key[:len(prefix)] == prefix && (s.Reserved || key[0] != 0)
					}
					if i := slices.IndexFunc(votes[ended:], func(keys []string) bool { return slices.ContainsFunc(keys, covers) }); i >= 0 {
						want = o.record(uint64(2+ended+i)).Time - 1
					}
					must(got == want, "after %d aborts, %+v is resolved up to %d, want %d", ended, s, got, want)
				}
			}
			o.do(wire.KindAbort, abort(uint64(2+ended)))
		}
	}},
	{"a copy learns that its request waits for a lock", "watch-copy-unanswered", func(o *one) {
		o.do(wire.KindPrepare, prepare(1, writes("k")))
		o.replies = nil
		for range 2 {
			o.askChanges(txn.WatchRequest{Need: o.s.Clock()})
		}
		must(len(o.replies) == 1 && o.refusal(o.replies[0]).Reason == txn.ReasonLocked, "the replies are %v", o.replies)
		o.do(wire.KindCommit, commit(1))
		must(len(o.watchReplies()) == 1, "the request has not gone on waiting")
	}},
	{"the client of a lock learns that a watch waits for it", "watch-awaits-nothing", func(o *one) {
		o.do(wire.KindPrepare, prepare(1, writes("k")))
		o.askChanges(txn.WatchRequest{Need: o.s.Clock()})
		must(len(o.awaited) == 0, "it learns that at once")
		o.pass(txn.WatchWait)
		must(len(o.awaited) == 1, "it does not")
		all := o.watchReplies()
		must(len(all) == 1 && all[0].Stall.Detail == "its transaction also needs shard 5", "the replies are %+v", all)
	}},
	{"a waiting watch gets a new stamp after a large change of another key", "quiet-watch-falls-behind", func(o *one) {
		o.askChanges(txn.WatchRequest{Select: txn.Selection{Prefix: []byte("k")}})
		o.do(wire.KindSubmit, submit(1, txn.Work{Writes: []txn.Write{{Key: []byte("other"), Value: make([]byte, 1<<20)}}}))
		all := o.watchReplies()
		must(len(all) == 1 && all[0].Through.Time == o.s.Clock(), "the replies are %+v", all)
	}},
}

// newWatched returns a leader that leaves prepared transactions alone.
func newWatched(t failer) *one {
	o := newShard(t, Config{RecoverAfter: 1e6 * wire.Second, SessionTimeout: 1e6 * wire.Second})
	o.Lead(0, 3)
	return o
}

func TestWatchesAndLocks(t *testing.T) {
	for _, s := range watchLockScenarios {
		t.Run(s.name, func(t *testing.T) { s.play(newWatched(t)) })
	}
}
