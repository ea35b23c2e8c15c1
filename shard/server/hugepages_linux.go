package server

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// The sizes of memory pages.
	hugePage  = 2 << 20
	smallPage = 4 << 10
	// hugeCheck is how often the process counts its page faults.
	hugeCheck = time.Second
	// hugeRest is the pause after a search for full ranges, as a multiple of its duration.
	hugeRest = 200
	// leastGrowth is how much growHeap adds at least. For less it is not worth a garbage
	// collection.
	leastGrowth = 64 << 20
	// hugeChoice is the system's setting for transparent huge pages.
	hugeChoice = "/sys/kernel/mm/transparent_hugepage/enabled"
)

// useHugePages moves the memory of the process to huge pages, if the system leaves that choice to
// programs. Accesses to a store are spread over all of its memory. With small pages, nearly each of
// them misses the TLB. It waits while loading returns true.
//
// Invariant: only ranges whose small pages are all present are moved, so that the process does not
// use more memory. Go's runtime does not know which pages are present, and does not ask for huge
// pages.
func useHugePages(ctx context.Context, loading func() bool) {
	if choice, err := os.ReadFile(hugeChoice); err != nil || !bytes.Contains(choice, []byte("[madvise]")) {
		return // always, or never
	}
	tick := time.NewTicker(hugeCheck)
	defer tick.Stop()
	var last hugeSearch
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		next := hugeSearch{at: time.Now(), faults: pageFaults()}
		if loading() || !next.due(last) {
			continue
		}
		full, took, err := timedSearch()
		if err != nil {
			return // the process keeps its small pages
		}
		last = next
		last.took = took
		moveToHugePages(full)
	}
}

// hugeSearch is a search for full ranges. Its cost grows with the memory of the process.
type hugeSearch struct {
	at     time.Time
	faults int64 // of the process until then
	took   time.Duration
}

// due reports whether a search is worth its cost. Only a page fault makes a page present, so a
// process without them has nothing new to find.
func (s hugeSearch) due(last hugeSearch) bool {
	return s.faults-last.faults >= hugePage/smallPage && s.at.Sub(last.at) >= hugeRest*last.took
}

func pageFaults() int64 {
	var u unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &u) // it fails only for wrong arguments
	return int64(u.Minflt)                   //nolint:unconvert // it has 32 bits on some systems
}

// timedSearch returns the full ranges, and the processor time that it took to find them. In a busy
// process the time of day would be mostly that of other work.
func timedSearch() (full []addresses, took time.Duration, err error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, after unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before)
	full, err = fullSpans()
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after)
	return full, time.Duration(after.Nano() - before.Nano()), err
}

// growHeap lets the heap grow by a size in huge pages, before the data is loaded that will fill it.
// With small pages, page faults would take a third of the time. It touches no memory, so the
// process uses only what it needs.
func growHeap(size int) {
	if choice, err := os.ReadFile(hugeChoice); size < leastGrowth || err != nil ||
		!bytes.Contains(choice, []byte("[madvise]")) {
		return
	}
	room := make([]byte, size)
	_ = unix.Madvise(room, unix.MADV_HUGEPAGE)
	runtime.KeepAlive(room)
	runtime.GC() // now the runtime can use it for other things
}

// fullSpans returns all ranges that can be moved to huge pages without using more memory.
func fullSpans() (full []addresses, err error) {
	spans, err := dataSpans()
	if err != nil {
		return nil, err
	}
	pagemap, err := os.Open("/proc/self/pagemap")
	if err != nil {
		return nil, err
	}
	defer func() { _ = pagemap.Close() }()
	for _, s := range spans {
		whole, err := wholeSpans(pagemap, s)
		if err != nil {
			return nil, err
		}
		full = append(full, whole...)
	}
	return full, nil
}

// moveToHugePages asks for huge pages. That fails for a part of a range if there are no free huge
// pages. It is tried again after the next search.
func moveToHugePages(full []addresses) {
	for _, s := range full {
		_, _, _ = unix.Syscall(unix.SYS_MADVISE, s.from, s.to-s.from, unix.MADV_COLLAPSE)
	}
}

// addresses is a part of the address space.
type addresses struct{ from, to uintptr }

// dataSpans returns the ranges of anonymous memory, which is mostly Go's heap, and those of the
// rings of the journals.
func dataSpans() (spans []addresses, err error) {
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
		ring := access == "rw-s" && strings.Contains(lines.Text(), RingDir+"/anode-")
		if access == "rw-p" && inode == 0 || ring {
			spans = append(spans, s)
		}
	}
	return spans, lines.Err()
}

// wholeSpans returns the parts of a range that can be huge pages and whose small pages are all
// present.
func wholeSpans(pagemap io.ReaderAt, s addresses) (whole []addresses, err error) {
	entries := make([]byte, hugePage/smallPage*8)
	for at := (s.from + hugePage - 1) &^ (hugePage - 1); at+hugePage <= s.to; at += hugePage {
		if _, err := pagemap.ReadAt(entries, int64(at/smallPage*8)); err != nil {
			return nil, err
		}
		switch n := len(whole); {
		case !allPresent(entries):
		case n > 0 && whole[n-1].to == at:
			whole[n-1].to += hugePage
		default:
			whole = append(whole, addresses{at, at + hugePage})
		}
	}
	return whole, nil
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
