//go:build linux

package bpf

import (
	"fmt"
	"sync/atomic"
	"unsafe"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"
)

// memory is an array map of the programs, mapped into this process as a slice.
type memory[T any] struct {
	bytes []byte
	of    []T
}

// share maps an array into this process. T must be a type that was generated from the object.
func share[T any](m *ebpf.Map) (memory[T], error) {
	size := int(m.ValueSize())
	var t T
	if int(unsafe.Sizeof(t)) != size || size%8 != 0 {
		panic(fmt.Sprintf("bpf: map values of %d bytes for a %T of %d", size, t, unsafe.Sizeof(t)))
	}
	n := int(m.MaxEntries())
	page := unix.Getpagesize()
	b, err := unix.Mmap(m.FD(), 0, (n*size+page-1)/page*page, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return memory[T]{}, fmt.Errorf("share the memory of %v: %w", m, err)
	}
	return memory[T]{b, unsafe.Slice((*T)(unsafe.Pointer(&b[0])), n)}, nil
}

func (m *memory[T]) unmap() {
	if m.bytes != nil {
		_ = unix.Munmap(m.bytes) // fails only if the memory was never mapped
	}
	*m = memory[T]{}
}

func loadWord(at *uint64) stateWord     { return stateWord(atomic.LoadUint64(at)) }
func storeWord(at *uint64, w stateWord) { atomic.StoreUint64(at, uint64(w)) }
func swapWord(at *uint64, old, next stateWord) bool {
	return atomic.CompareAndSwapUint64(at, uint64(old), uint64(next))
}

// loadWordAfter is a load that earlier loads cannot pass. On arm64 they can pass loadWord, which
// orders only what follows it. A read-modify-write orders both.
func loadWordAfter(at *uint64) stateWord { return stateWord(atomic.AddUint64(at, 0)) }

// fenceWord sets the fence flag and returns the previous state.
func fenceWord(at *uint64) stateWord {
	previous := atomic.OrUint64(at, uint64(fencedFlag))
	orderWrites(at)
	return stateWord(previous)
}

// orderWrites keeps later plain writes from passing the last atomic write of a word. On ARMv8.0
// they can pass even a read-modify-write, which ends with a store-release. A load-acquire waits for
// that store, and all that follows waits for the load.
func orderWrites(written *uint64) { atomic.LoadUint64(written) }
