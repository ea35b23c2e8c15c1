package journal

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/opendir"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// propose writes an entry with a time and a random command in a write of its own.
func (h *host) propose(at int64, size int) {
	command := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(at)}).Read(command)
	body := wire.AppendValue(nil, &paxos.Batch{Proposed: at, Commands: [][]byte{command}})
	h.record(nil, []paxos.Entry{{Op: wire.Op(len(h.log) + 1), Body: body}})
	h.awaitDurable()
}

// Large entries take several batches and segments, of which most begin amid a record.
func TestTheEndIsFoundFromBehind(t *testing.T) {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	b := NewBackup(h.cfg.Dir, t.TempDir(), h.cfg.Owner.Bootstrap)
	defer b.Close()
	var ends []End
	for i, size := range []int{1, 5000, 200 << 10, 1 << 20, 1, 1} {
		h.propose(int64(1000+i), size)
		if err := b.Update(); err != nil {
			t.Fatal(err)
		}
		want := End{Position: h.ring.end.Load(), Op: wire.Op(i + 1), Proposed: int64(1000 + i)}
		if got := ReadEnd(b.Dir()); got != want {
			t.Errorf("after %d bytes: %+v, want %+v", size, got, want)
		}
		ends = append(ends, want)
	}

	newest := slices.Max(opendir.Glob(b.Dir(), segmentPrefix+"*"))
	info, err := os.Stat(newest)
	if err == nil {
		err = os.Truncate(newest, info.Size()-1)
	}
	if err != nil {
		t.Fatal(err)
	}
	got, want := ReadEnd(b.Dir()), ends[len(ends)-2]
	if got.Torn == nil || got.Position != want.Position || got.Op != want.Op {
		t.Errorf("without the last byte: %+v, want %+v, torn", got, want)
	}
}

func TestAValueIsNotTakenForAnEntry(t *testing.T) {
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 64)
	for range 10_000 {
		_, _ = random.Read(value)
		value[0] = entryRecord
		if op, _ := lastEntry(value); op != 0 {
			t.Fatalf("%x is op %d", value, op)
		}
	}
}
