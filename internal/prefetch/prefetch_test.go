package prefetch

import "testing"

// Hints accept nil and empty memory, and do not move variables to the heap.
func TestHintsHaveNoEffect(t *testing.T) {
	c := make(chan int, 1)
	allocs := testing.AllocsPerRun(10, func() {
		local := [3 * maxBytes]byte{7}
		Object(&local)
		Object[int](nil)
		Object(&struct{}{})
		Bytes(local[:])
		Bytes(nil)
		Chan(c)
		Chan[int](nil)
		Stack()
		if local != [len(local)]byte{7} {
			t.Error("the memory has changed")
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}
