package process

import (
	"os"
	"runtime"
	"runtime/metrics"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// leastGrowth is how much GrowHeap adds at least. For less it is not worth a garbage
	// collection.
	leastGrowth = 64 << 20
	// aheadBytes is how much memory is present before the heap needs it.
	aheadBytes = 32 << 20
)

// GrowHeap lets the heap grow by a size in huge pages, before the data is loaded that will fill it.
// With small pages, page faults would take a third of the time. While loading returns true, another
// thread makes the next pages present. The rest stays untouched, and takes no memory.
func GrowHeap(size int, loading func() bool) {
	if size < leastGrowth || !asksForHugePages(os.DirFS(hugeSettings), os.Getpagesize()) {
		return
	}
	room := make([]byte, size)
	_ = unix.Madvise(room, unix.MADV_HUGEPAGE)
	begin := uintptr(unsafe.Pointer(unsafe.SliceData(room)))
	runtime.GC() // now the runtime can use it for other things, from its beginning on
	go func() {
		used := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/unused:bytes"}}
		for done := 0; done < size && loading(); time.Sleep(time.Millisecond) {
			metrics.Read(used)
			if end := min(int(used[0].Value.Uint64()+used[1].Value.Uint64())+aheadBytes, size) &^ (hugePage - 1); end > done {
				// It changes no content. If it fails, the loader takes the page faults.
				_, _, _ = unix.Syscall(unix.SYS_MADVISE, begin+uintptr(done), uintptr(end-done), unix.MADV_POPULATE_WRITE)
				done = end
			}
		}
	}()
}
