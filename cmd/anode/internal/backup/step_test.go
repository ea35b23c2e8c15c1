package backup

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// No entry lies between the times and the steps next to them.
func TestATimeToLiveEndsByTheClocksOfTheRestoredTime(t *testing.T) {
	for _, by := range []txn.Timestamp{8 * hour, -8 * hour} {
		w := newStepping(t, true)
		key := w.key(0)
		for key[0] == 0 {
			key = w.key(0)
		}
		w.seq++
		m := w.shards[0]
		m.add(wire.KindSubmit, txn.SubmitBody.Append(nil, &txn.Submit{ID: txn.ID{Client: 7, Seq: w.seq}, Session: m.session, LowWater: w.seq,
			Work: txn.Work{Writes: []txn.Write{{Key: key, Expiry: txn.TTL(wire.Duration(hour))}}}}), ignore)
		w.log(m)
		want, before := fmt.Sprint(" until ", m.state.Clock()+hour), w.now+5*second
		w.now += 10 * second
		w.set(by, 0, 1)
		w.work(1)
		w.set(0, 0, 1)
		after := w.now + 5*second
		w.now += 10 * second
		w.work(1)
		a := w.open()
		for _, at := range []txn.Timestamp{before, after} {
			path := w.dumpPath()
			if _, err := dumpTo(a, timeOf(at), path); err != nil {
				t.Fatal(err)
			}
			if got := read(t, path)[string(key)]; got != want {
				t.Errorf("step of %d h, at %s: %q, want %q", by/hour, formatTime(at), got, want)
			}
		}
	}
}

func TestAnotherNodeFillsAGapAfterAStep(t *testing.T) {
	w := newStepping(t, true)
	w.set(-hour, 0, 1)
	w.set(0, 0, 1)
	w.work(2)
	w.sync()
	w.backUp(w.into)
	var at txn.Timestamp
	other := t.TempDir()
	for i := range 3 {
		w.work(100) // several segments
		if w.sync(); i == 0 {
			at = w.now - second
			w.work(2)
			w.sync()
			w.backUp(other)
		}
		w.checkpoint(w.shards[0])
	}
	if _, err := w.compare(w.open(), at); err == nil || !strings.Contains(err.Error(), "gap") {
		t.Errorf("no refusal that names the gap: %v", err)
	}
	if err := os.Rename(filepath.Join(other, "a"), filepath.Join(w.into, "b")); err != nil {
		t.Fatal(err)
	}
	if why, err := w.compare(w.open(), at); why != "" || err != nil {
		t.Error(why, err)
	}
}
