package server

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// fakePagemap reports which small pages are absent. It covers addresses below a gigabyte.
type fakePagemap map[uintptr]bool

func (f fakePagemap) ReadAt(b []byte, at int64) (int, error) {
	for i := 0; i < len(b); i += 8 {
		page := uintptr(at/8) + uintptr(i/8)
		if page*smallPage >= 1<<30 {
			return i, errors.New("beyond what there is")
		}
		var entry uint64
		if !f[page] {
			entry = 1 << 63
		}
		binary.NativeEndian.PutUint64(b[i:], entry)
	}
	return len(b), nil
}

func TestOnlyWholeHugePagesAreMoved(t *testing.T) {
	const first, last = 3 * hugePage / smallPage, 6*hugePage/smallPage - 1 // absent, at either end of a huge page
	got, err := wholeSpans(fakePagemap{first: true, last: true}, addresses{smallPage, 9*hugePage + smallPage})
	want := []addresses{{hugePage, 3 * hugePage}, {4 * hugePage, 5 * hugePage}, {6 * hugePage, 9 * hugePage}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%x, want %x: %v", got, want, err)
	}
	if got, err := wholeSpans(fakePagemap{}, addresses{smallPage, 2*hugePage - 1}); err != nil || got != nil {
		t.Errorf("%x lie in no huge page: %v", got, err)
	}
	if _, err := wholeSpans(fakePagemap{}, addresses{1<<30 - hugePage, 1<<30 + hugePage}); err == nil {
		t.Error("what could not be read was taken for present")
	}
}

// An idle process never searches, and a busy one spends a small part of its time on that.
func TestSearchesForFullRangesAreRare(t *testing.T) {
	last := hugeSearch{at: time.Now(), faults: 5000, took: 100 * time.Millisecond}
	for name, c := range map[string]struct {
		after  time.Duration
		faults int64
		want   bool
	}{
		"idle":              {time.Hour, 10, false},
		"growing, too soon": {10 * time.Second, 100_000, false},
		"growing":           {time.Minute, 1000, true},
	} {
		next := hugeSearch{at: last.at.Add(c.after), faults: last.faults + c.faults}
		if next.due(last) != c.want {
			t.Errorf("%s: due is not %v", name, c.want)
		}
	}
	if !last.due(hugeSearch{}) || pageFaults() == 0 {
		t.Error("the first search is never due")
	}
}

// Present pages move to huge pages with their content. Absent pages use no memory.
func TestMemoryMovesToHugePages(t *testing.T) {
	const size = 8 << 20
	mapped, err := unix.Mmap(-1, 0, 2*size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(mapped) }()
	for i := range size {
		mapped[i] = byte(i / smallPage)
	}
	before, _ := smaps(t, mapped)
	full, took, err := timedSearch()
	n := uintptr(0)
	for _, s := range full {
		n += s.to - s.from
	}
	if err != nil || n < size-2*hugePage || took <= 0 {
		t.Fatalf("%d bytes of %d can be moved, found in %v: %v", n, size, took, err)
	}
	moveToHugePages(full)
	after, huge := smaps(t, mapped)
	if after != before {
		t.Errorf("%d bytes were in memory, now %d", before, after)
	}
	for i := range size {
		if mapped[i] != byte(i/smallPage) {
			t.Fatalf("byte %d has changed", i)
		}
	}
	if huge == 0 {
		at := -uintptr(unsafe.Pointer(&mapped[0])) % hugePage
		if err := unix.Madvise(mapped[at:at+hugePage], unix.MADV_COLLAPSE); err != nil {
			t.Skip("the system has no huge page to give:", err)
		}
		t.Error("the memory was not moved to huge pages")
	}
}

// smaps returns how much of a mapping is in memory, and how much of that in huge pages.
func smaps(t *testing.T, mapped []byte) (resident, huge int) {
	t.Helper()
	file, err := os.Open("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	address, inside := uint64(uintptr(unsafe.Pointer(&mapped[0]))), false
	for lines := bufio.NewScanner(file); lines.Scan(); {
		var from, to uint64
		if n, _ := fmt.Sscanf(lines.Text(), "%x-%x ", &from, &to); n == 2 {
			inside = from <= address && address < to
		}
		if inside {
			_, _ = fmt.Sscanf(lines.Text(), "Rss: %d kB", &resident)
			_, _ = fmt.Sscanf(lines.Text(), "AnonHugePages: %d kB", &huge)
		}
	}
	if resident == 0 {
		t.Fatal("smaps does not have the mapping")
	}
	return resident, huge
}

func TestRingsAreTheOnlyFilesThatMoveToHugePages(t *testing.T) {
	for name, want := range map[string]bool{"anode-": true, "other-": false} {
		f, err := os.CreateTemp(RingDir, name)
		if err != nil {
			t.Fatal(err)
		}
		mapped, err := unix.Mmap(int(f.Fd()), 0, hugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err := errors.Join(err, f.Close(), os.Remove(f.Name())); err != nil {
			t.Fatal(err)
		}
		at := uintptr(unsafe.Pointer(&mapped[0]))
		spans, err := dataSpans()
		if got := slices.Contains(spans, addresses{at, at + hugePage}); err != nil || got != want {
			t.Errorf("%s may move: %v, %v", f.Name(), got, err)
		}
		_ = unix.Munmap(mapped)
	}
}
