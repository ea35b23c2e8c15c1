package slab

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"weak"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func init() { OverwriteFreed() }

func see(holds bool, format string, args ...any) {
	if !holds {
		panic(fmt.Sprintf("not so: "+format, args...))
	}
}

func addMany(h *Heap, n, length int) (refs []Ref) {
	for i := range n {
		refs = append(refs, h.Add(bytes.Repeat([]byte{byte(i)}, length)))
	}
	return refs
}

// stories are named after the mutants that they catch.
var stories = map[string]func(){
	"slot-freed-twice": func() {
		var h Heap
		r := addMany(&h, 2, 300)[0]
		h.Free(r)
		see(mutant.Complaint(func() { h.Free(r) }) == "slab: a slot is freed twice", "the second Free panics")
	},
	"users-wrap-around":  manyUsers,
	"lost-users-ignored": manyUsers,
	"first-slab-is-large": func() {
		var h Heap
		for length := 256; length <= 4096; length *= 2 {
			addMany(&h, 3, length)
		}
		see(h.Used()+h.Gaps() < 64<<10, "15 values take little memory: %d bytes", h.Used()+h.Gaps())
		addMany(&h, 20_000, 256)
		see(len(h.Table) < 160, "many values take few slabs: %d", len(h.Table))
	},
	"freed-slot-looks-right": func() {
		for _, length := range []int{300, MaxSlot + 1} {
			var h Heap
			r := addMany(&h, 2, length)[1]
			value := h.Value(r)
			h.Free(r)
			see(bytes.Count(value, []byte{1}) == length, "a freed value stays at first")
			h.Recycle()
			see(bytes.Count(value, []byte{freedByte}) == length, "it is overwritten")
		}
	},
	"pool-wants-one-length": func() {
		var h Heap
		known := map[*byte]bool{}
		for round := range 3 {
			for _, r := range addMany(&h, 300, 10_000) {
				known[&h.Value(r)[0]] = true
				h.Free(r)
			}
			see(len(known) < 330, "round %d uses the same memory: %d addresses", round, len(known))
		}
	},
	"fullest-slabs-closed": func() {
		var h Heap
		var sparse, dense []Ref
		for _, r := range addMany(&h, 4000, 1000) {
			switch isSparse := r.slab()%2 == 0; {
			case isSparse && r.slot() == 0:
				sparse = append(sparse, r)
			case !isSparse && r.slot()%4 != 0:
				dense = append(dense, r)
			default:
				h.Free(r)
			}
		}
		h.Recycle()
		see(h.Close(1) && !h.Close(len(h.Table)), "slabs are closed in steps")
		for _, r := range sparse {
			see(h.Leaving(r), "the emptiest slabs are closed")
		}
		see(len(dense) > 10*len(sparse), "they have few of the values")
	},
}

func manyUsers() {
	var h Heap
	r := h.Add(make([]byte, 300))
	for range 300 {
		h.Share(r)
	}
	for range 300 {
		see(h.Free(r) == 0, "a value stays for its last user")
	}
}

func TestStories(t *testing.T) {
	for name, play := range stories {
		if wrong := mutant.Complaint(play); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
}

func TestSlotsWasteLittle(t *testing.T) {
	var known [sizes]int
	for length := 1; length <= MaxSlot; length++ {
		number, size := sizeFor(length)
		if size < length || size-length >= max(16, length/16) || known[number] != 0 && known[number] != size {
			t.Fatalf("%d bytes get %d in class %d", length, size, number)
		}
		known[number] = size
	}
}

func TestValuesComeBackAndLeaveNothing(t *testing.T) {
	var h Heap
	for _, length := range []int{0, 1, 16, 17, 1000, pageBytes + 1, MaxSlot, MaxSlot + 1, 1 << 16, 40} {
		for i, r := range addMany(&h, 100, length) {
			if v := h.Value(r); bytes.Count(v, []byte{byte(i)}) != length || cap(v) != length || h.Len(r) != length {
				t.Fatalf("value %d of %d bytes has changed", i, length)
			}
			h.Free(r)
		}
		if h.Used() != 0 || h.Gaps() != 0 || h.Pooled() > PoolBytes {
			t.Fatalf("%d bytes: %d used, %d in gaps, %d in the pool", length, h.Used(), h.Gaps(), h.Pooled())
		}
	}
}

// The pool does not keep memory alive that it has given away.
func TestThePoolLetsGoOfItsValues(t *testing.T) {
	var p pool
	p.put(make([]byte, 1000))
	taken := weak.Make(&p.get(func([]byte) bool { return true })[:1][0])
	runtime.GC()
	if taken.Value() != nil {
		t.Error("the memory is still reachable")
	}
	runtime.KeepAlive(&p)
}
