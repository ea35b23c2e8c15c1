package journal

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
)

// lastSegment returns the path of the newest segment, and its content.
func (h *host) lastSegment() (path string, b []byte) {
	h.t.Helper()
	numbers, err := list(h.cfg.Dir, segmentPrefix)
	if err != nil {
		h.t.Fatal(err)
	}
	path = numbered(h.cfg.Dir, segmentPrefix, numbers[len(numbers)-1])
	if b, err = os.ReadFile(path); err != nil {
		h.t.Fatal(err)
	}
	return path, b
}

// look reads the journal and leaves it as it is.
func (h *host) look() (saved *paxos.SavedState, state *machine, why error) {
	h.t.Helper()
	state = &machine{}
	_, r, err := (&Journal{cfg: h.cfg}).load(state)
	if err != nil {
		h.t.Fatal(err)
	}
	return r.result(), state, r.incomplete
}

// reused returns a batch as the segment's file had it in its former use.
func reused(batch []byte) []byte {
	b := bytes.Clone(batch)
	h, err := parseHeader(b)
	if err != nil {
		panic(err)
	}
	h.Segment--
	h.seal(b[:headerSize+int(h.Length)])
	return b
}

// Each of the last blocks is lost, old, garbled or swapped with the next one, in all combinations.
// The log must end at the first damage. The state is incomplete only if an intact batch follows.
func TestEveryDamageIsClassified(t *testing.T) {
	if why := classifyDamage(t); why != "" {
		t.Fatal(why)
	}
}

func classifyDamage(t *testing.T) string {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	h.awaitDurable()
	const first = 2 * block // behind the first batch, and the one of the view
	var ends []int          // of the batches
	blocks := 0
	for _, n := range []int{1, 2, 1, 1} {
		h.extend(1, n*block-500)
		h.awaitDurable()
		blocks += n
		ends = append(ends, blocks*block)
	}
	h.Abandon()
	path, whole := h.lastSegment()
	whole = whole[first:][:(blocks+1)*block]
	var old []byte
	begin := 0
	for _, end := range ends {
		old = append(old, reused(whole[begin:end])...)
		begin = end
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	combinations := 1
	for range blocks {
		combinations *= 5
	}
	for n := range combinations {
		b := bytes.Clone(whole)
		for i, kind := 0, n; i < blocks; i, kind = i+1, kind/5 {
			at, next := b[i*block:][:block], b[(i+1)*block:][:block]
			switch kind % 5 {
			case 1:
				clear(at)
			case 2:
				copy(at, old[i*block:])
			case 3:
				at[1000] ^= 1
			case 4:
				moved := bytes.Clone(next)
				copy(next, at)
				copy(at, moved)
			}
		}
		if _, err := f.WriteAt(b, first); err != nil {
			t.Fatal(err)
		}
		intact, begin, torn := 0, 0, true
		for i, end := range ends {
			if batch := whole[begin:end]; intact == i && bytes.Equal(b[begin:end], batch) {
				intact++
			} else if bytes.Contains(b, batch) {
				torn = false
			}
			begin = end
		}
		saved, state, why := h.look()
		if saved == nil {
			return fmt.Sprintf("combination %d: found nothing", n)
		}
		if wrong := h.compare(saved, state); wrong != "" {
			return fmt.Sprintf("combination %d: %s", n, wrong)
		}
		if last := int(saved.Base) + len(saved.Bodies); saved.Complete != torn || last != intact {
			return fmt.Sprintf("combination %d: %d batches are intact, torn tail: %v. Found the log up to op %d, complete: %v, %v", n, intact, torn, last, saved.Complete, why)
		}
	}
	return ""
}

// What a restart finds out holds for the next one, too, until the replica has recovered.
func TestCorruptionIsRemembered(t *testing.T) {
	if why := restartDamaged(t); why != "" {
		t.Fatal(why)
	}
}

func restartDamaged(t *testing.T) string {
	h := newHost(t, false)
	h.enter(0, 0, 0, paxos.Empty)
	for range 9 {
		h.extend(1, 100)
		h.awaitDurable()
	}
	h.Abandon()
	path, b := h.lastSegment()
	b[6*block+100] ^= 1 // op 5 or 6
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	chosen := wire.Op(0)
	for start := range 3 {
		saved, state, err := h.open()
		if err != nil || saved == nil {
			t.Fatalf("start %d: %+v, %v", start, saved, err)
		}
		defer h.Abandon()
		if saved.Complete || !saved.Damaged || h.Incomplete() == nil {
			return fmt.Sprintf("start %d finds state that is not damaged", start)
		}
		if wrong := h.compare(saved, state); wrong != "" {
			return wrong
		}
		if chosen == 0 {
			chosen = saved.Chosen
		}
		if saved.Chosen != chosen || chosen == 0 {
			return fmt.Sprintf("start %d finds op %d chosen, and the first one found %d", start, saved.Chosen, chosen)
		}
		if start == 2 {
			break
		}
		h.Abandon()
	}
	h.chosen = chosen
	h.enter(chosen, 7, 100, paxos.Continued)
	h.awaitDurable()
	h.Abandon()
	h.restart(len(h.log))
	return ""
}

// Two processes have written the same segment, because one of them ran on an old copy of the
// directory. Their batches do not mix.
func TestHistoriesDoNotMix(t *testing.T) {
	if why := spliceHistories(t); why != "" {
		t.Fatal(why)
	}
}

func spliceHistories(*testing.T) string {
	id := segmentID{Journal: 1, Segment: 1}
	write := func(first, second byte) []byte {
		b := make([]byte, 2*block)
		b[headerSize], b[block+headerSize] = first, second
		sum := header{segmentID: id}.seal(b[:headerSize+1])
		header{segmentID: id, Position: 1, Previous: sum}.seal(b[block:][:headerSize+1])
		return b
	}
	read := func(b []byte) uint64 {
		d := &disk{scanner: newScanner()}
		d.scanner.reset(bytes.NewReader(b))
		d.readSegment(segment{segmentID: id, end: 9}, &replay{})
		return d.end
	}
	a, b := write(1, 2), write(3, 4)
	if read(a) != 2 || read(b) != 2 || read(append(a[:block:block], b[block:]...)) != 1 {
		return fmt.Sprintf("read %d and %d bytes, and %d of the mixture", read(a), read(b), read(append(a[:block:block], b[block:]...)))
	}
	return ""
}
