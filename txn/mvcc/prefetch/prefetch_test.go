package prefetch

import "testing"

// Hints accept nil and empty memory, and do not move variables to the heap.
func TestHintsHaveNoEffect(t *testing.T) {
	allocs := testing.AllocsPerRun(10, func() {
		local := [3 * maxBytes]byte{7}
		Object(&local)
		Object[int](nil)
		Object(&struct{}{})
		Bytes(local[:])
		Bytes(nil)
		if local != [len(local)]byte{7} {
			t.Error("the memory has changed")
		}
	})
	if allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}
