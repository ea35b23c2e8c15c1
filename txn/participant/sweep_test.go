package participant

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// newExpiring returns a state whose keys k and x expire at the time 100.
func newExpiring(t *testing.T) *one {
	o, w := newOne(t), writes("k", "x")
	w.Writes[0].Expiry, w.Writes[1].Expiry = 100, 100
	o.do(wire.KindLevel, enc(&twopc.Level{To: feature.Expiry}))
	o.do(wire.KindSubmit, submit(1, w))
	return o
}

func (o *one) sweep(proposed, until txn.Timestamp) {
	o.Apply(o.Applied()+1, proposed, [][]byte{Encode(wire.KindSweep, enc(&twopc.Sweep{Until: until}))}, nil)
}

func TestASweepIsADelete(t *testing.T) {
	o := newExpiring(t)
	read, scan := o.saw("k"), o.scanned("a", "l")
	if o.sweep(99, 100); !o.has("k") {
		t.Fatal("k has expired before the shard's clock reached its time")
	}
	if o.sweep(500, 99); !o.has("k") {
		t.Fatal("k has expired by a shard's clock that is ahead of the wall clocks")
	}
	o.sweep(600, 100)
	if k := []byte("k"); o.has("k") || o.ValueAt(k, 600).Found || o.ValueAt(k, 599).Expires != 100 {
		t.Error("k must exist until the time of the Sweep")
	}
	o.want(o.status(wire.KindSubmit, submit(2, read)), txn.StatusNo, "a read")
	o.want(o.status(wire.KindSubmit, submit(3, scan)), txn.StatusNo, "a scan")
}

func TestASweepLeavesOutLockedKeys(t *testing.T) {
	for i := range 3 {
		o := newExpiring(t)
		work := []txn.Work{o.saw("k"), o.scanned("a", "l"), writes("k")}[i]
		o.want(o.status(wire.KindPrepare, prepare(2, work)), txn.StatusYes, "the vote")
		if o.sweep(100, 100); !o.has("k") || o.has("x") {
			t.Errorf("%+v is prepared: k exists: %v, x: %v", work, o.has("k"), o.has("x"))
		}
		o.do(wire.KindCommit, commit(2))
		if o.sweep(200, 200); o.has("k") != (len(work.Writes) > 0) {
			t.Errorf("%+v is committed: k exists: %v", work, o.has("k"))
		}
	}
}

// Members of an earlier version stop at the locked keys, so all do below the level.
func TestLockedKeysKeepNoOtherFromExpiring(t *testing.T) {
	for _, level := range []wire.Level{feature.Sums - 1, feature.Sums} {
		o, many := newExpiring(t), txn.Work{}
		for i := range maxSwept {
			many.Writes = append(many.Writes, txn.Write{Key: fmt.Appendf(nil, "b%05d", i), Expiry: 90})
		}
		o.want(o.status(wire.KindSubmit, submit(2, many)), txn.StatusCommitted, "the keys")
		o.want(o.status(wire.KindPrepare, prepare(3, o.scanned("a", "c"))), txn.StatusYes, "the vote")
		o.do(wire.KindLevel, enc(&twopc.Level{To: level}))
		if o.sweep(100, 100); !o.has("b00000") || o.has("x") != (level < feature.Sums) {
			t.Errorf("level %d: a locked key exists: %v, and another one: %v", level, o.has("b00000"), o.has("x"))
		}
	}
}

// The time of the vote and that of the Commit's entry differ among the participants.
func TestATimeToLiveCountsFromTheCommitTime(t *testing.T) {
	o, w := newExpiring(t), writes("k")
	w.Writes[0].Expiry = txn.TTL(1000)
	o.do(wire.KindPrepare, prepare(2, w))
	o.sweep(500, 0)
	o.do(wire.KindCommit, enc(&twopc.Commit{ID: tid(2), Time: 50, Secret: ours.commit}))
	if v := o.Value([]byte("k")); v.Expires != 1050 {
		t.Errorf("%+v", v)
	}
}
