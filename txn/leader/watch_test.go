package leader

import (
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/watches"
	"github.com/anodekv/anode/txn/participant"
)

func (o *one) askChanges(q txn.WatchRequest) {
	q.After = txn.EndOf(0)
	o.send(wire.KindWatch, enc(&q))
	o.flush()
}

// watchReplies returns the replies to watches since the last call.
func (o *one) watchReplies() (all []txn.WatchReply) {
	o.takeReady()
	for _, r := range o.replies {
		if m := new(txn.WatchReply); r.Kind == wire.KindWatchReply && txn.WatchReplyBody.Decode(r.Body, m) == nil {
			all = append(all, *m)
		}
	}
	o.replies = nil
	return all
}

// wantChanges expects one reply, with changes of these keys.
func (o *one) wantChanges(keys ...string) txn.WatchReply {
	o.t.Helper()
	all := o.watchReplies()
	if len(all) != 1 || !slices.EqualFunc(all[0].Changes, keys, func(c txn.Change, key string) bool { return string(c.Key) == key }) {
		o.t.Fatalf("replies %+v, want changes of %q", all, keys)
	}
	return all[0]
}

func TestChangesEndBeforeAnOpenVote(t *testing.T) {
	o := newOne(t)
	o.do(wire.KindPrepare, prepare(1, o.saw("only read")))
	o.do(wire.KindPrepare, prepare(2, writes("first")))
	o.put("second")
	o.askChanges(txn.WatchRequest{})
	o.Tick(o.now.Add(txn.WatchWait))
	if r := o.wantChanges(); r.Through.Time >= o.record(2).Time {
		t.Errorf("settled up to %v", r.Through)
	}
	o.now = o.now.Add(txn.WatchWait)
	o.askChanges(txn.WatchRequest{Nonce: 1})
	o.do(wire.KindCommit, commit(2))
	o.wantChanges("first", "second")
}

func TestIdleShardMovesItsClockForAWatch(t *testing.T) {
	o := newOne(t)
	const need = participant.MaxAhead / 2
	o.askChanges(txn.WatchRequest{Need: need})
	if r := o.wantChanges(); r.Through.Time < need || !o.restored().s.History().Watched() {
		t.Errorf("settled up to %v, or a copy is not watched", r.Through)
	}
	// Small steps do not add up.
	if r := o.refusal(o.do(wire.KindWatch, enc(&txn.WatchRequest{Need: 2 * need}))); r.Reason != txn.ReasonClock {
		t.Errorf("%+v", r)
	}
	o.askChanges(txn.WatchRequest{})
	if due, ok := o.watches.Deadline(o.now); !ok || due != o.now.Add(txn.WatchWait) {
		t.Errorf("the leader wakes at %d", due)
	}
}

func TestNewestRequestOfAWatchGetsTheAnswer(t *testing.T) {
	o := newOne(t)
	for _, nonce := range []uint64{1, 3, 3, 2} {
		o.askChanges(txn.WatchRequest{Nonce: nonce, Select: txn.Selection{Prefix: []byte("k")}})
	}
	o.put("other")
	o.put("key")
	if r := o.wantChanges("key"); r.Nonce != 3 {
		t.Errorf("the nonce is %d", r.Nonce)
	}
}

func TestALargeShardKeepsMoreWatches(t *testing.T) {
	o := newOne(t)
	o.memory.bytes = 1 << 30
	for id := range uint64(5000) {
		o.askChanges(txn.WatchRequest{Watch: id})
	}
	if len(o.replies) != 0 {
		t.Errorf("%d are refused", len(o.replies))
	}
}

func TestWaitingWatchesAreBounded(t *testing.T) {
	o := newOne(t)
	for id := range uint64(watches.MaxWaiting + 1) {
		o.askChanges(txn.WatchRequest{Watch: id})
	}
	if len(o.replies) != 1 || o.refusal(o.replies[0]).Reason != txn.ReasonOverloaded {
		t.Fatalf("%d replies", len(o.replies))
	}
	o.Follow(4)
	if o.takeReady(); len(o.replies) != 1+watches.MaxWaiting || o.refusal(o.replies[1]).Reason != txn.ReasonNotLeader {
		t.Errorf("%d replies after the term", len(o.replies))
	}
}

func TestManyWatchesAreAnsweredInSeveralTurns(t *testing.T) {
	o := newOne(t)
	for id := range uint64(3 * watches.PerIteration) {
		o.askChanges(txn.WatchRequest{Watch: id})
	}
	o.put("k")
	for range 3 {
		n := len(o.watchReplies())
		due, _ := o.watches.Deadline(o.now)
		if n != watches.PerIteration || due > o.now.Add(10*wire.Millisecond) {
			t.Fatalf("%d replies, and the next ones at %d", n, due)
		}
		o.Tick(due)
	}
}

func TestLargeChangesWaitForTheNetwork(t *testing.T) {
	o, room := newOne(t), false
	o.SetCanSend(func(wire.Addr, int) bool { return room })
	o.do(wire.KindSubmit, submit(1, txn.Work{Writes: []txn.Write{{Key: []byte("k"), Value: make([]byte, 100_000)}}}))
	if o.askChanges(txn.WatchRequest{}); len(o.watchReplies()) > 0 {
		t.Fatal("a reply without room")
	}
	room = true
	due, _ := o.watches.Deadline(o.now)
	o.Tick(due)
	o.wantChanges("k")
}
