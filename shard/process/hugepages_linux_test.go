package process

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"testing/fstest"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const rings = "/dev/shm/anode-"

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

// fullRanges returns the numbers of the huge pages in a span that could be moved.
func fullRanges(pagemap fakePagemap, s addresses) (numbers []uintptr, err error) {
	err = eachRange(pagemap, []addresses{s}, func(at uintptr, full bool) bool {
		if full {
			numbers = append(numbers, at/hugePage)
		}
		return true
	})
	return numbers, err
}

func TestOnlyWholeHugePagesAreMoved(t *testing.T) {
	const first, last = 3 * hugePage / smallPage, 6*hugePage/smallPage - 1 // absent, at either end of a huge page
	got, err := fullRanges(fakePagemap{first: true, last: true}, addresses{smallPage, 9*hugePage + smallPage})
	if want := []uintptr{1, 2, 4, 6, 7, 8}; err != nil || !slices.Equal(got, want) {
		t.Errorf("%d, want %d: %v", got, want, err)
	}
	if got, err := fullRanges(fakePagemap{}, addresses{smallPage, 2*hugePage - 1}); err != nil || got != nil {
		t.Errorf("%d lie in no huge page: %v", got, err)
	}
	if _, err := fullRanges(fakePagemap{}, addresses{1<<30 - hugePage, 1<<30 + hugePage}); err == nil {
		t.Error("what could not be read was taken for present")
	}
}

func TestHugePagesAreAskedForOnlyWithSmallPages(t *testing.T) {
	for _, c := range []struct {
		choice string
		page   int
		want   bool
	}{
		{"always [madvise] never\n", 4 << 10, true},
		{"always [madvise] never\n", 16 << 10, false},
		{"always [madvise] never\n", 64 << 10, false},
		{"[always] madvise never\n", 4 << 10, false},
	} {
		if got := asksForHugePages(fstest.MapFS{"enabled": {Data: []byte(c.choice)}}, c.page); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// However long a step takes, the upkeep of huge pages has about one per cent of the time.
func TestTheUpkeepOfHugePagesIsPaced(t *testing.T) {
	for _, step := range []time.Duration{10 * time.Microsecond, 8 * time.Millisecond} {
		var used, slept time.Duration
		p := pacer{
			used:  func() time.Duration { return used },
			sleep: func(d time.Duration) bool { slept += d; return true },
		}
		for used < time.Second {
			used += step
			p.rest()
		}
		if slept < 99*used || slept > 100*used {
			t.Errorf("in steps of %v: %v of work and %v of pauses", step, used, slept)
		}
	}
}

// Present pages move to huge pages with their content. Absent pages use no memory.
func TestMemoryMovesToHugePages(t *testing.T) {
	if os.Getpagesize() != smallPage {
		t.Skip("a node asks for no huge pages on this system")
	}
	const size = 8 << 20
	mapped, err := unix.Mmap(-1, 0, 2*size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(mapped) }()
	// Without a flag of its own, the system would merge the range with a neighbour that grows.
	if err := unix.Madvise(mapped, unix.MADV_DONTFORK); err != nil {
		t.Fatal(err)
	}
	for i := range size {
		mapped[i] = byte(i / smallPage)
	}
	before, _ := smaps(t, mapped)
	if err := moveToHugePages(rings, func() bool { return true }); err != nil || pageFaults() == 0 {
		t.Fatalf("after %d page faults: %v", pageFaults(), err)
	}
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
		f, err := os.CreateTemp("/dev/shm", name)
		if err != nil {
			t.Fatal(err)
		}
		mapped, err := unix.Mmap(int(f.Fd()), 0, hugePage, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		if err := errors.Join(err, f.Close(), os.Remove(f.Name())); err != nil {
			t.Fatal(err)
		}
		at := uintptr(unsafe.Pointer(&mapped[0]))
		spans, err := dataSpans(rings)
		if got := slices.Contains(spans, addresses{at, at + hugePage}); err != nil || got != want {
			t.Errorf("%s may move: %v, %v", f.Name(), got, err)
		}
		_ = unix.Munmap(mapped)
	}
}
