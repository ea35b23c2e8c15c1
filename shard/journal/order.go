package journal

import "fmt"

// assertOrder panics if a position in the stream is beyond another one. The package comment draws
// their order. A journal that went on would acknowledge records that it may lose.
func assertOrder(earlier, later uint64, violation string) {
	if earlier > later {
		panic(fmt.Sprintf("journal: %s: position %d is beyond %d", violation, earlier, later))
	}
}

// assertOrder checks an order that involves the window of the ring. It skips a shared ring, whose
// window another process can set to zero at any time by truncating the file, see ring_repair.go.
func (r *ring) assertOrder(earlier, later uint64, violation string) {
	if r.file == nil {
		assertOrder(earlier, later, violation)
	}
}
