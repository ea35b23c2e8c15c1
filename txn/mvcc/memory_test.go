package mvcc

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"unsafe"

	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
)

// The memory of overwritten and collected versions is freed.
func TestOverwrittenValuesLeaveMemory(t *testing.T) {
	const keys, valueBytes = 20_000, 1000
	s := New()
	var op wire.Op
	put := func(i int) {
		op++
		s.Put(fmt.Appendf(nil, "%016d", i), make([]byte, valueBytes), txn.Position{Op: op}, txn.Timestamp(op))
		s.CollectSome(txn.Timestamp(op), 4)
	}
	before := heapBytes()
	for i := range keys {
		put(i)
	}
	for i := range 3 * keys {
		put(i * 7919 % keys)
	}
	live := s.Stats().Live
	if held := heapBytes() - before; held > live*3/2 {
		t.Errorf("%d bytes are held for %d live ones", held, live)
	}
	runtime.KeepAlive(s)
}

func heapBytes() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// A chain with a short key fills a cache line, and a leaf a size class of the runtime.
func TestChainsAndLeavesFillTheirSizes(t *testing.T) {
	if c, l := unsafe.Sizeof(chainWith[[16]byte]{}), unsafe.Sizeof(leaf{}); c != 64 || l != 512 {
		t.Errorf("chains of %d and leaves of %d bytes", c, l)
	}
}

// A key of 16 bytes with a value of 100 takes less than 100 bytes more. The tree and the index
// shrink when most keys are deleted.
func TestMemoryPerKey(t *testing.T) {
	const keys, kept = 50_000, 1000
	key := func(i int) []byte { return fmt.Appendf(nil, "%016x", uint64(i)*0x9e3779b97f4a7c15) }
	s, value := New(), make([]byte, 100)
	before := heapBytes()
	for i := range keys {
		s.Put(key(i), value, pos(1, 0), 1)
	}
	if each := (heapBytes() - before) / keys; each > 215 {
		t.Errorf("a key takes %d bytes", each)
	}
	for i := kept; i < keys; i++ {
		s.Delete(key(i), pos(2, 0), 2)
		s.Collect(2)
	}
	if n := len(s.pool.values); n > keptValues || len(s.pool.histories) > keptHistories {
		t.Errorf("the pool keeps %d values and %d histories", n, len(s.pool.histories))
	}
	s.pool = pool{}
	if each := (heapBytes() - before) / kept; each > 500 {
		t.Errorf("a key that is left takes %d bytes", each)
	}
	runtime.KeepAlive(s)
}

// A store that shrinks keeps no more of its long values than fit into the pool.
func TestTheCollectorFreesSpareValues(t *testing.T) {
	s, value := New(), strings.Repeat("x", 30_000)
	before := heapBytes()
	for op := range wire.Op(1000) {
		put(s, "k", value, op+1)
	}
	s.Collect(Now)
	if held := heapBytes() - before; held > keptValueBytes+1<<20 {
		t.Errorf("%d bytes are held", held)
	}
	runtime.KeepAlive(s)
}
