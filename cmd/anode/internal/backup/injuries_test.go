package backup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// newRoomy returns a world whose segments have room for a scenario, even with a batch for each
// entry.
func newRoomy(t *testing.T) *stepping {
	w := &stepping{world: newWorldWith(t, 3, 2, 64*block), into: t.TempDir(), logs: true, written: map[string]txn.Timestamp{}}
	w.set(0, 0, 1)
	return w
}

// twoCopies has a backup of node a that begins with a checkpoint of shard 1, and one of node b.
type twoCopies struct {
	*stepping
	// dir is the backup of shard 1 of node a. It has two segments. The newer one has all that the
	// backup of b lacks.
	dir string
	// old is a time that both backups have.
	old txn.Timestamp
}

// newTwoCopies lets the backup of b end some time before that of a. At its end, the clocks can be
// ahead.
func newTwoCopies(t *testing.T, behind, ahead txn.Timestamp) *twoCopies {
	w := &twoCopies{stepping: newRoomy(t)}
	w.nextSegment()
	w.checkpoint(w.shards[1])
	w.work(1)
	w.old = w.now - second
	w.work(1)
	w.nextSegment()
	w.set(ahead, 0, 1)
	w.open()
	copyTree(t, filepath.Join(w.into, "a"), filepath.Join(w.into, "b"))
	w.set(0, 0, 1)
	w.now += behind
	w.open()
	w.saveIndex()
	w.dir = opendir.Glob(w.into, "a/shard-1/*")[0]
	return w
}

// nextSegment lets shard 1 begin a segment, and write two batches to it.
func (w *twoCopies) nextSegment() {
	newest := func() string { return slices.Max(opendir.Glob(server.JournalDir(w.node.DataDir, 1), "log-*")) }
	w.sync()
	for before := newest(); newest() == before; w.sync() {
		w.log(w.shards[1])
	}
	w.log(w.shards[1])
	w.sync()
}

// change rewrites a file.
func (w *stepping) change(path string, edit func([]byte) []byte) {
	data, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, edit(data), 0o600)
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *stepping) remove(paths ...string) {
	for _, path := range paths {
		if err := os.RemoveAll(path); err != nil {
			w.t.Fatal(err)
		}
	}
}

func (w *twoCopies) files(pattern string) []string { return opendir.Glob(w.dir, pattern) }

func (w *twoCopies) newest() string { return slices.Max(w.files("log-*")) }

// restoreEnd returns the error of a restore without a time.
func (w *stepping) restoreEnd() (*Archive, error) {
	a, err := Open(w.into)
	if err == nil {
		_, err = dumpTo(a, time.Time{}, w.dumpPath())
	}
	return a, err
}

const block = 4096

func flipAt(offset int) func([]byte) []byte {
	return func(b []byte) []byte {
		b[offset] ^= 1
		return b
	}
}

func keepFirst(n int) func([]byte) []byte { return func(b []byte) []byte { return b[:n] } }

// injury is a damage to the backup of node a.
type injury struct {
	do func(w *twoCopies)
	// indexed means that the index stays.
	indexed bool
	mutants string
}

var injuries = map[string]injury{
	"an empty checkpoint":     {do: func(w *twoCopies) { w.emptyCheckpoint() }, mutants: "old-copy-replaces cut-copy-replaces"},
	"a bit in the checkpoint": {do: func(w *twoCopies) { w.flipCheckpoint() }, indexed: true},
	"no checkpoint":           {do: func(w *twoCopies) { w.remove(w.files("checkpoint-*")...) }},
	"no first segment":        {do: func(w *twoCopies) { w.remove(w.files("log-*")[0]) }},
	"no description":          {do: func(w *twoCopies) { w.remove(filepath.Join(w.into, "a", infoFile)) }},
	"only an index":           {do: func(w *twoCopies) { w.remove(w.files("[cl]*")...) }, indexed: true},
	"no file":                 {do: func(w *twoCopies) { w.remove(w.files("*")...) }, mutants: "unknown-end-is-old"},

	"a bit in the first segment": {do: func(w *twoCopies) { w.change(w.files("log-*")[0], flipAt(50*block)) }},
	"the first bit of the last":  {do: func(w *twoCopies) { w.change(w.newest(), flipAt(0)) }},
	"a later bit of the last": {
		do: func(w *twoCopies) { w.change(w.newest(), flipAt(block)) }, mutants: "damage-ends-log",
	},
	"a bit that the index hides": {
		do: func(w *twoCopies) { w.change(w.newest(), flipAt(block)) }, indexed: true, mutants: "index-outlives-damage",
	},
	"a truncated last segment": {
		do: func(w *twoCopies) { w.change(w.newest(), keepFirst(block)) }, indexed: true, mutants: "torn-end-ignored",
	},
	"an empty last segment": {
		do: func(w *twoCopies) { w.change(w.newest(), keepFirst(0)) }, indexed: true, mutants: "lost-end-replaced",
	},
	"no last segment": {
		do: func(w *twoCopies) {
			w.remove(w.newest())
			// As --follow leaves it, without the padding of a link.
			w.change(w.newest(), func(b []byte) []byte { return bytes.TrimRight(b, "\x00") })
		},
		indexed: true, mutants: "lost-segment-ignored",
	},
	"zeros at the end": {
		do: func(w *twoCopies) {
			w.outrunShard1()
			w.change(w.newest(), func(b []byte) []byte { return append(b[:block], make([]byte, len(b)-block)...) })
		},
		indexed: true, mutants: "index-outlives-end",
	},
}

func (i injury) inflict(w *twoCopies) *twoCopies {
	if !i.indexed {
		w.remove(w.files(indexFile)...)
	}
	i.do(w)
	return w
}

// besideAnOldCopy checks that the restore names the damage, and that the times of its hint work.
// It must also refuse if there is no other copy, or if that has the same damage.
func (i injury) besideAnOldCopy(t *testing.T) string {
	w := i.inflict(newTwoCopies(t, hour, 0))
	a, err := w.restoreEnd()
	if !strings.Contains(fmt.Sprint(err), filepath.Join(w.into, "a")) {
		return fmt.Sprint("a restore without a time says: ", err)
	}
	if why := w.offersUntil(a, w.old); why != "" {
		return why
	}
	w.remove(filepath.Join(w.into, "b"))
	if _, err := w.restoreEnd(); err == nil {
		return "the only copy is damaged, and is restored"
	}
	copyTree(t, filepath.Join(w.into, "a"), filepath.Join(w.into, "b"))
	if _, err := w.restoreEnd(); err == nil {
		return "both copies are damaged, and are restored"
	}
	return ""
}

// besideACurrentCopy checks that another node replaces the journal, although it is a little behind.
func (i injury) besideACurrentCopy(t *testing.T) string {
	w := i.inflict(newTwoCopies(t, 2*second, 0))
	a, err := Open(w.into)
	if err != nil {
		return err.Error()
	}
	if why, err := w.compare(a, twopc.Never); why != "" || err != nil {
		return fmt.Sprint(why, err)
	}
	if !strings.Contains(fmt.Sprint(a.Damaged), filepath.Join(w.into, "a")) {
		return fmt.Sprint("the warnings are ", a.Damaged)
	}
	for _, warning := range a.Damaged {
		if strings.Count(fmt.Sprint(a.Damaged), warning.Error()) > 1 {
			return fmt.Sprint("a warning is repeated: ", a.Damaged)
		}
	}
	return ""
}

func TestDamageBringsNoOldDataUnasked(t *testing.T) {
	for name, i := range injuries {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if why := i.besideAnOldCopy(t); why != "" {
				t.Error("beside an old copy:", why)
			}
			if why := i.besideACurrentCopy(t); why != "" {
				t.Error("beside a current copy:", why)
			}
		})
	}
}
