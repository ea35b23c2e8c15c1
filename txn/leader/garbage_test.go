package leader

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// keeper returns a leader with a retention and a limit on old versions in bytes.
func keeper(t *testing.T, retention wire.Duration, garbage int64) *one {
	o := newShard(t, Config{Retention: retention, GarbageBytes: garbage})
	o.Lead(wire.Time(-retention), 3) // a new leader keeps all versions for a while
	o.do(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1}))
	return o
}

// turn lets time pass and writes an entry.
func (o *one) turn(d wire.Duration) {
	o.now = o.now.Add(d)
	o.Tick(o.now)
	o.takeReady()
	batch := append(o.pending, participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
	o.pending = nil
	o.logAt(txn.Timestamp(o.now), batch...)
}

func TestOldVersionsGoAfterTheRetention(t *testing.T) {
	o := keeper(t, 10*wire.Second, 1<<30)
	for i := range uint64(5) {
		o.logAt(txn.Timestamp(o.now), set(1+i, "k", "v"))
		o.turn(wire.Second)
	}
	if n := o.Stats().Store.Versions; n != 5 {
		t.Fatalf("%d versions within the retention", n)
	}
	for range 30 {
		o.turn(wire.Second)
	}
	if s := o.Stats().Store; s.Versions != 1 || s.Keys != 1 {
		t.Errorf("%+v", s)
	}
	o.Tick(o.now.Add(60 * wire.Second))
	o.takeReady()
	if len(o.pending) != 0 {
		t.Errorf("%q is proposed with nothing to collect", o.pending)
	}
}

func TestAShardWithoutWritesDropsManyOldVersions(t *testing.T) {
	o := keeper(t, 10*wire.Second, 1<<30)
	const versions = 1000
	for seq := range uint64(versions) {
		o.logAt(txn.Timestamp(o.now), o.overwrite(1+seq, "k", 10_000))
	}
	for second := 1; second <= 20; second++ {
		o.now = o.now.Add(wire.Second)
		o.Tick(o.now)
		o.takeReady()
		if batch := o.pending; len(batch) > 0 {
			o.pending = nil
			o.logAt(txn.Timestamp(o.now), batch...)
		}
		if n := o.Stats().Store.Versions; second < 10 && n != versions || second == 20 && n != 1 {
			t.Fatalf("%d versions after %d s", n, second)
		}
	}
}

// Old versions are removed before the end of the retention if they take too much memory.
func TestOverwritesDoNotGrow(t *testing.T) {
	o := keeper(t, 60*wire.Second, 64<<10)
	const keys, value, rounds = 200, 500, 60
	seq, most := uint64(0), int64(0)
	for range rounds {
		for k := range keys {
			seq++
			o.logAt(txn.Timestamp(o.now), o.overwrite(seq, fmt.Sprint("k", k), value))
			if k%20 == 0 {
				o.turn(2 * wire.Millisecond)
			}
			most = max(most, o.Stats().Store.Bytes)
		}
	}
	live := o.Stats().Store.Live
	if live < keys*value || most > live+live/2+128<<10 {
		t.Errorf("%d bytes at most, with %d live", most, live)
	}
	if o.s.Store().Horizon() == 0 || o.s.Store().Horizon() >= o.s.Clock() {
		t.Errorf("the horizon is %d, the clock %d", o.s.Store().Horizon(), o.s.Clock())
	}
}

func (o *one) overwrite(seq uint64, key string, size int) []byte {
	w := txn.Work{Writes: []txn.Write{{Key: []byte(key), Value: make([]byte, size)}}}
	return participant.Encode(wire.KindSubmit, enc(&txn.Submit{ID: tid(seq), Session: 1, LowWater: seq, Work: w}))
}

// One Collect removes a bounded number of versions. The next one follows as soon as it is applied.
func TestCollectingGoesInSteps(t *testing.T) {
	o := keeper(t, wire.Second, 1<<30)
	const versions = 3 * maxCollected
	for i := range uint64(versions + 1) {
		o.logAt(txn.Timestamp(o.now), o.overwrite(1+i, "k"+fmt.Sprint(i%7), 1))
	}
	o.logAt(txn.Timestamp(o.now.Add(60*wire.Second)), participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
	before := o.Stats().Store.Versions
	for i := 0; o.Stats().Store.Versions > 7; i++ {
		o.Tick(o.now)
		o.takeReady()
		if len(o.pending) != 1 || i > versions/8 {
			t.Fatalf("step %d: %d proposed, %d versions left", i, len(o.pending), o.Stats().Store.Versions)
		}
		o.flush()
		after := o.Stats().Store.Versions
		if before-after > maxCollected+versions/7 {
			t.Fatalf("one command removed %d versions", before-after)
		}
		before = after
	}
}

// When a tombstone is removed, the floor rises. A client that found the key absent before that
// cannot tell whether it was written in between.
func TestWhatWasAbsentBeforeTheFloorIsAConflict(t *testing.T) {
	for _, what := range []string{"read", "scan"} {
		o := newOne(t)
		o.logAt(1000, set(1, "other", "v"))
		seen := o.saw("k")
		if what == "scan" {
			seen = o.scanned("a", "m")
		}
		o.logAt(2000, set(2, "k", "v"))
		o.logAt(3000, participant.Encode(wire.KindSubmit, submit(3, deletes("k"))))
		o.logAt(4000, participant.Encode(wire.KindCollect, enc(&twopc.Collect{Below: 3500})))
		if n := o.Stats().Store.Versions; n != 1 {
			t.Fatalf("%d versions are left", n)
		}
		o.want(o.status(wire.KindSubmit, submit(4, join(seen, writes("x")))), txn.StatusNo, what+" before the floor")
		fresh := join(o.saw("k"), o.scanned("a", "m"))
		o.want(o.status(wire.KindSubmit, submit(5, join(fresh, writes("x")))), txn.StatusCommitted, what+" after it")
	}
}

// The removal of a version below a newer one does not change the floor.
func TestOverwritesDoNotFailScans(t *testing.T) {
	o := newOne(t)
	o.logAt(1000, set(1, "k", "v"))
	seen := join(o.scanned("l", "m"), o.saw("l"))
	o.logAt(2000, set(2, "k", "w"))
	o.logAt(4000, participant.Encode(wire.KindCollect, enc(&twopc.Collect{Below: 3500})))
	o.want(o.status(wire.KindSubmit, submit(3, join(seen, writes("x")))), txn.StatusCommitted, "beside an overwritten key")
}

// A Collect that the log did not accept is proposed again.
func TestACollectThatIsLostIsRepeated(t *testing.T) {
	o := keeper(t, wire.Second, 1<<30)
	o.logAt(1, set(1, "k", "v"), set(2, "k", "w"))
	o.logAt(txn.Timestamp(60*wire.Second), participant.Encode(wire.KindAdvance, enc(&twopc.Advance{})))
	o.Tick(o.now)
	o.Tick(o.now)
	o.takeReady()
	if len(o.pending) != 1 {
		t.Fatalf("proposed: %q", o.pending)
	}
	o.NotProposed(o.pending[0])
	o.pending = nil
	o.turn(times.CollectTimeout)
	if n := o.Stats().Store.Versions; n != 1 {
		t.Errorf("%d versions are left", n)
	}
}

// Clients cannot send commands that only leaders propose.
func TestNoClientMayCollect(t *testing.T) {
	o := newOne(t)
	o.send(wire.KindCollect, enc(&twopc.Collect{Below: 1 << 60}))
	o.send(wire.KindAdvance, enc(&twopc.Advance{}))
	if len(o.pending)+len(o.replies) > 0 || o.Stats().Ignored != 2 {
		t.Errorf("proposed %q, replied %v", o.pending, o.replies)
	}
}

// The store keeps the memory of a few large values only, so they must not be freed all at once.
func TestLargeValuesAreCollectedInSmallSteps(t *testing.T) {
	const limit, value = 4 * collectAhead, 30_000
	o := keeper(t, 60*wire.Second, limit)
	for seq := range uint64(2 * limit / value) {
		o.logAt(txn.Timestamp(o.now), o.overwrite(1+seq, "k", value))
		before := o.Stats().Store.Bytes
		o.turn(2 * wire.Millisecond)
		if after := o.Stats().Store.Bytes; before-after > 2*collectAhead || after > limit+2*value {
			t.Fatalf("%d bytes are left of %d", after, before)
		}
	}
}
