package participant

import (
	"bytes"
	"math/rand"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// overwrite writes a long value n times, and removes the old versions each time. All
// bytes of a value are the lowest byte of its time.
func (o *one) overwrite(n int) {
	for range n {
		o.puts++
		w := writes("long")
		w.Writes[0].Value = bytes.Repeat([]byte{byte(o.clock + 1)}, 10_000)
		o.log(Encode(wire.KindSubmit, submit(o.puts, w)), Encode(wire.KindCollect, enc(&twopc.Collect{Below: twopc.Never})))
	}
}

// wantOverwrites checks the oldest values in the history.
func wantOverwrites(t *testing.T, s *State) {
	t.Helper()
	reply, _ := s.history.Read(&txn.WatchRequest{After: txn.EndOf(s.history.Forgotten())}, txn.Stamp{}, s.Resolve().Time)
	if len(reply.Changes) < 10 {
		t.Fatalf("%d changes", len(reply.Changes))
	}
	for _, c := range reply.Changes {
		if n := bytes.Count(c.Value, []byte{byte(c.Stamp.Time)}); n == 0 || n != len(c.Value) {
			t.Fatalf("%s has another value at %d", c.Key, c.Stamp.Time)
		}
	}
}

// The store reuses the memory of a long value, but only after the history has forgotten it.
func TestHistorySharesLongValues(t *testing.T) {
	o, memory := newOne(t), map[*byte]bool{}
	for range 500 {
		o.overwrite(1)
		memory[&o.Value([]byte("long")).Value[0]] = true
	}
	wantOverwrites(t, o.State)
	reply, _ := o.history.Read(&txn.WatchRequest{After: txn.EndOf(o.clock - 2)}, txn.Stamp{}, o.clock)
	if shared := memory[&reply.Changes[0].Value[0]]; !shared || len(memory) > 120 {
		t.Errorf("shared: %v; memory for %d values", shared, len(memory))
	}
}

// The source has forgotten all of it when the snapshot is read.
func TestSnapshotsCarryTheHistory(t *testing.T) {
	o := newOne(t)
	o.do(wire.KindLevel, enc(&twopc.Level{To: feature.Expiry}))
	o.overwrite(30)
	snapshot, to := o.Snapshot(), newState()
	o.overwrite(200)
	to.Restore(copyOf(t, rand.New(rand.NewSource(1)), snapshot, to))
	if wantOverwrites(t, to); to.history.Forgotten() != 0 {
		t.Errorf("changes up to %d are missing", to.history.Forgotten())
	}
}

// An older version may be in the shard. It knows no history, and no stamps in commands.
func TestWatchesBelowTheirLevel(t *testing.T) {
	o, to := newOne(t), newState()
	o.do(wire.KindLevel, enc(&twopc.Level{To: feature.Expiry - 1}))
	o.do(wire.KindSubmit, enc(&txn.Submit{ID: tid(1), Session: 1, Work: writes("k"), After: 1000}))
	to.Restore(copyOf(t, rand.New(rand.NewSource(1)), o.Snapshot(), to))
	if h := to.history; o.clock > 1000 || h.Bytes() > 0 || h.Forgotten() != o.clock {
		t.Errorf("the clock is %d; %d bytes of changes after %d", o.clock, h.Bytes(), h.Forgotten())
	}
}

// A stamp may not know the shard's generation. What was lost or rolled back must not be a silent
// gap, nor appear.
func TestGenerationBeginsWithoutHistory(t *testing.T) {
	copied, empty := newOne(t), newState()
	copied.put("k")
	copied.RestoreCopy(wire.Generation(1).Base()+1, nil)
	empty.RestoreEmpty(1)
	for _, s := range []*State{copied.State, empty} {
		s.Apply(s.applied+1, 1<<40, nil, nil)
		if s.history.Forgotten() != 1<<40 || s.history.Bytes() > 0 {
			t.Errorf("%d bytes of changes after %d", s.history.Bytes(), s.history.Forgotten())
		}
	}
}
