package backup

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// read returns the keys of a dump.
func read(t testing.TB, path string) map[string]string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r, err := dump.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for {
		key, value, err := r.Next()
		if errors.Is(err, io.EOF) {
			return values
		}
		if err != nil {
			t.Fatal(err)
		}
		values[string(key)] = fmt.Sprintf("%s until %d", value, r.Expires())
	}
}

// restoreTimes runs random transactions over three shards whose clocks differ, and makes dumps of
// many times. It returns how one of them differs from what had been committed by then.
func restoreTimes(t testing.TB, seed uint64) string {
	w := newWorld(t, seed, 3)
	into := t.TempDir()
	for i := range 1500 {
		w.step()
		if i%200 == 0 {
			w.sync()
			w.backUp(into)
			w.checkpoint(w.shards[w.r.IntN(3)])
		}
	}
	if seed%2 == 0 {
		w.settle()
	}
	w.sync()
	w.backUp(into)
	a, err := Open(into)
	if err != nil {
		t.Fatal(err)
	}
	path := w.dumpPath()
	latest, err := dumpTo(a, time.Time{}, path)
	if err != nil {
		t.Fatal(err)
	}
	if counted, err := a.Dump(time.Time{}, nil, io.Discard); err != nil || counted.Count != latest.Count {
		t.Errorf("seed %d: a check counts %+v, want %+v: %v", seed, counted.Count, latest.Count, err)
	}
	begin, end := a.Times().Last().From, a.Times().Last().To
	last := timeOf(txn.Timestamp(latest.Time))
	if seed%2 == 0 && !last.Equal(end) {
		t.Errorf("seed %d: the latest time is %v, and the backup ends at %v", seed, last, end)
	}
	for i := range 25 {
		at := begin.Add(time.Duration(w.r.Int64N(int64(last.Sub(begin)) + 1)))
		if i == 0 {
			at = last
		}
		if _, err := dumpTo(a, at, path); err != nil {
			t.Fatal(err)
		}
		if got, want := read(t, path), w.at(txn.Timestamp(at.UnixNano())); !maps.Equal(got, want) {
			return fmt.Sprintf("seed %d, at %v: %s", seed, at, difference(got, want))
		}
	}
	if _, err := dumpTo(a, last.Add(1), path); err == nil || !strings.Contains(err.Error(), "outside of the backup") {
		t.Errorf("seed %d: a time after the end: %v", seed, err)
	}
	return ""
}

func difference(got, want map[string]string) string {
	for key, value := range want {
		if v, ok := got[key]; v != value || !ok {
			return fmt.Sprintf("%s is %q, want %q", key, v, value)
		}
	}
	return fmt.Sprintf("%d keys, want %d", len(got), len(want))
}

// At any time, the dump has what had been committed by then, and whole transactions.
func TestEveryTimeHasWholeTransactions(t *testing.T) {
	for seed := range uint64(8) {
		if why := restoreTimes(t, seed); why != "" {
			t.Fatal(why)
		}
	}
}

// copyTree copies the backup of a node under another name, as if two nodes had the same shards.
func copyTree(t testing.TB, from, to string) {
	t.Helper()
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// If a file is damaged, another node's copy is used. Without one, the error names the file.
func TestDamagedBackups(t *testing.T) {
	w := newWorld(t, 1, 2)
	for i := range 800 {
		if w.step(); i%20 == 0 {
			w.sync() // so there are many batches, and several segments
		}
	}
	w.settle()
	into := t.TempDir()
	w.backUp(into)
	copyTree(t, filepath.Join(into, "a"), filepath.Join(into, "b"))
	segments, err := filepath.Glob(filepath.Join(into, "a", "shard-1", "*", "log-*"))
	if err != nil || len(segments) < 4 {
		t.Fatalf("%v, %v", segments, err)
	}
	if err := os.Truncate(segments[2], 5000); err != nil { // it is a link to the journal, which has ended
		t.Fatal(err)
	}
	dumpAll := func() error {
		a, err := Open(into)
		if err != nil {
			return err
		}
		path := w.dumpPath()
		s, err := dumpTo(a, time.Time{}, path)
		if err == nil && !maps.Equal(read(t, path), w.at(txn.Timestamp(s.Time))) {
			t.Error("the dump has other keys")
		}
		return err
	}
	if err := dumpAll(); err != nil {
		t.Errorf("one of two copies is damaged: %v", err)
	}
	if err := os.RemoveAll(filepath.Join(into, "b")); err != nil {
		t.Fatal(err)
	}
	if err := dumpAll(); err == nil || !strings.Contains(err.Error(), "the records before "+segments[3]+" are missing or damaged") {
		t.Errorf("the only copy is damaged: %v", err)
	}
}

// A log that only a newer version understands is refused, and no error says to delete it.
func TestBackupsOfANewerVersion(t *testing.T) {
	w := newWorld(t, 1, 2)
	w.shards[1].add(wire.KindLevel, twopc.LevelBody.Append(nil, &twopc.Level{To: feature.Newest + 1}), func(participant.Result) {})
	w.settle()
	into := t.TempDir()
	w.backUp(into)
	a, err := Open(into)
	if err != nil {
		t.Fatal(err)
	}
	_, err = dumpTo(a, time.Time{}, w.dumpPath())
	if err == nil || !strings.Contains(err.Error(), "newer version of anode: use that version") || strings.Contains(err.Error(), "empty") {
		t.Error(err)
	}
}

// emptyTempDir is a writer that fails if $TMPDIR has files.
type emptyTempDir struct{}

func (emptyTempDir) Write(p []byte) (int, error) {
	left, err := os.ReadDir(os.TempDir())
	if len(left) > 0 {
		return 0, fmt.Errorf("a kill would leave %v", left)
	}
	return len(p), err
}

func TestPartsHaveNoNames(t *testing.T) {
	w, into := newWorld(t, 1, 3), t.TempDir()
	for range 100 {
		w.step()
	}
	w.settle()
	w.sync()
	w.backUp(into)
	a, err := Open(into)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", t.TempDir())
	if _, err := a.Dump(time.Time{}, emptyTempDir{}, io.Discard); err != nil {
		t.Error(err)
	}
}
