package process

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/wait"
)

const (
	// The sizes of memory pages.
	hugePage  = 2 << 20
	smallPage = 4 << 10
	// hugeCheck is how often the process counts its page faults.
	hugeCheck = time.Second
	// hugeWork is the processor time after which a search pauses, and hugeRest the pause as a
	// multiple of that time.
	hugeWork, hugeRest = 5 * time.Millisecond, 100
	// hugeSettings has the system's settings for transparent huge pages.
	hugeSettings = "/sys/kernel/mm/transparent_hugepage"
)

// asksForHugePages reports whether the system leaves huge pages to programs, and has pages of the
// sizes above. Some arm64 kernels have pages of 16 or 64 KiB. These miss the TLB less often, and
// their huge pages of 32 or 512 MiB would waste memory.
func asksForHugePages(settings fs.FS, page int) bool {
	choice, err := fs.ReadFile(settings, "enabled")
	return err == nil && bytes.Contains(choice, []byte("[madvise]")) && page == smallPage
}

// useHugePages moves the memory of the process to huge pages, if the system leaves that choice to
// programs. Accesses to a store are spread over all of its memory. With small pages, nearly each of
// them misses the TLB. It waits while loading returns true.
//
// Invariant: only ranges whose small pages are all present are moved, so that the process does not
// use more memory. Go's runtime does not know which pages are present, and does not ask for huge
// pages.
func useHugePages(ctx context.Context, rings string, loading func() bool) {
	if !asksForHugePages(os.DirFS(hugeSettings), os.Getpagesize()) {
		return
	}
	runtime.LockOSThread() // for threadTime; the thread ends with the goroutine
	sleep := func(d time.Duration) bool { return wait.Sleep(ctx, d) }
	pace := pacer{used: threadTime, sleep: sleep, rested: threadTime()}
	var searched int64
	for sleep(hugeCheck) {
		// Only a page fault makes a page present, so without them there is nothing new to find.
		faults := pageFaults()
		if loading() || faults-searched < hugePage/smallPage {
			continue
		}
		searched = faults
		if moveToHugePages(rings, pace.rest) != nil {
			return // the process keeps its small pages
		}
	}
}

// pacer limits the share of a processor that the upkeep of huge pages takes. To move one page takes
// milliseconds in a virtual machine whose host has to provide the memory first.
type pacer struct {
	used   func() time.Duration     // the processor time so far
	sleep  func(time.Duration) bool // false if the work is to end
	rested time.Duration            // the part of used for which there has been a pause
}

// rest pauses if enough work has been done. It reports whether to go on.
func (p *pacer) rest() bool {
	work := p.used() - p.rested
	if work < hugeWork {
		return true
	}
	p.rested += work
	return p.sleep(hugeRest * work)
}

// threadTime returns the processor time of the calling thread. In a busy process the time of day
// would be mostly that of other work.
func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // it fails only for wrong arguments
	return time.Duration(t.Nano())
}

func pageFaults() int64 {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return int64(u.Minflt)                   //nolint:unconvert // it has 32 bits on some systems
}

// moveToHugePages moves all ranges that need no more memory for that. It calls rest after each,
// and ends if that returns false. A range for which the system has no huge page is tried again in
// the next search.
func moveToHugePages(rings string, rest func() bool) error {
	spans, err := dataSpans(rings)
	if err != nil {
		return err
	}
	pagemap, err := os.Open("/proc/self/pagemap")
	if err != nil {
		return err
	}
	defer func() { _ = pagemap.Close() }()
	// The rings are mapped above the heap. They come first, because they are small and gain most.
	slices.Reverse(spans)
	return eachRange(pagemap, spans, func(at uintptr, full bool) bool {
		if full {
			_, _, _ = unix.Syscall(unix.SYS_MADVISE, at, hugePage, unix.MADV_COLLAPSE)
		}
		return rest()
	})
}

// addresses is a part of the address space.
type addresses struct{ from, to uintptr }

// dataSpans returns the ranges of anonymous memory, which is mostly Go's heap, and those of the
// rings of the journals, whose paths begin with rings.
func dataSpans(rings string) (spans []addresses, err error) {
	maps, err := os.Open("/proc/self/maps")
	if err != nil {
		return nil, err
	}
	defer func() { _ = maps.Close() }()
	lines := bufio.NewScanner(maps)
	for lines.Scan() {
		var s addresses
		var access, offset, device string
		var inode int
		if n, _ := fmt.Sscanf(lines.Text(), "%x-%x %s %s %s %d", &s.from, &s.to, &access, &offset, &device, &inode); n != 6 {
			return nil, fmt.Errorf("/proc/self/maps has the line %q", lines.Text())
		}
		ring := access == "rw-s" && strings.Contains(lines.Text(), rings)
		if access == "rw-p" && inode == 0 || ring {
			spans = append(spans, s)
		}
	}
	return spans, lines.Err()
}

// eachRange calls visit for each part of the spans that can be a huge page, until it returns false.
// full says whether all small pages of the part are present. That is read just before the call,
// because the runtime may return memory to the system during a pause.
func eachRange(pagemap io.ReaderAt, spans []addresses, visit func(at uintptr, full bool) bool) error {
	entries := make([]byte, hugePage/smallPage*8)
	for _, s := range spans {
		for at := (s.from + hugePage - 1) &^ (hugePage - 1); at+hugePage <= s.to; at += hugePage {
			if _, err := pagemap.ReadAt(entries, int64(at/smallPage*8)); err != nil {
				return err
			}
			if !visit(at, allPresent(entries)) {
				return nil
			}
		}
	}
	return nil
}

// allPresent reports whether the pages of all these pagemap entries are present.
func allPresent(entries []byte) bool {
	const present = 1 << 63
	for i := 0; i < len(entries); i += 8 {
		if binary.NativeEndian.Uint64(entries[i:])&present == 0 {
			return false
		}
	}
	return true
}
