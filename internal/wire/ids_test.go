package wire

import "testing"

// A view contains generation and configuration. The numbers of ops depend on the generation alone,
// and the last generation has no successor.
func TestEpochsHaveGenerationAndConfiguration(t *testing.T) {
	for _, c := range []struct {
		epoch         Epoch
		generation    Generation
		configuration uint16
		base          Op
		next          Epoch
		ok            bool
	}{
		{0, 0, 0, 0, 1 << 16, true},
		{7, 0, 7, 0, 1<<16 | 7, true},
		{1 << 16, 1, 0, 1 << 48, 2 << 16, true},
		{5<<16 | 0xffff, 5, 0xffff, 5 << 48, 6<<16 | 0xffff, true},
		{0xfffe_0003, 0xfffe, 3, 0xfffe << 48, 0xffff_0003, true},
		{0xffff_0000, LastGeneration, 0, 0xffff << 48, 0xffff_0000, false},
		{0xffff_0001, LastGeneration, 1, 0xffff << 48, 0xffff_0001, false},
	} {
		e := c.epoch
		if e.Generation() != c.generation || e.Configuration() != c.configuration || e.Base() != c.base {
			t.Errorf("%#x: generation %d, configuration %d, base %#x", e, e.Generation(), e.Configuration(), e.Base())
		}
		if next, ok := e.Next(); next != c.next || ok != c.ok {
			t.Errorf("after %#x follows %#x, %v", e, next, ok)
		}
		if v := e.First() + 3; v.Epoch() != e || v != View(e)<<32|3 {
			t.Errorf("view %#x of epoch %#x", v, e)
		}
		if op := c.base + 1<<48 - 1; op.Generation() != c.generation || c.generation.Base() != c.base || c.generation.Epoch().Generation() != c.generation {
			t.Errorf("op %#x is of generation %d", op, op.Generation())
		}
	}
}
