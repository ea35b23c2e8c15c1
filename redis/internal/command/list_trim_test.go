package command

import (
	"testing"
)

func TestTrimLeavesManyElementsToTheCleanUp(t *testing.T) {
	h := start(t)
	cleaner := newCleaner(h.Store)
	const cut = maxDropped + 1
	h.run("rpush l" + numbered("#", 2*cut+3))
	h.want("ltrim l 1025 1027", "OK")
	h.wantStored(3, 2*cut+3)
	h.want("lrange l 0 -1", "1025 1026 1027")
	h.run("lpush l a", "rpush l z", "rename l m", "copy m c") // the pushes use keys of the ranges again
	h.must(cleaner.pass(t.Context()))
	h.wantStored(2, 10)
	h.want("lrange m 0 -1", "a 1025 1026 1027 z")
	h.want("lrange c 0 -1", "a 1025 1026 1027 z")

	// The last pop deletes the owner key, and the clean-up still finds the range.
	h.run("del m c", "rpush l"+numbered("#", cut+1), "ltrim l 0 0", "lpop l")
	h.must(cleaner.pass(t.Context()))
	h.wantStored(0, 0)
}

func TestTrimReplacesAHugeList(t *testing.T) {
	h := start(t)
	cleaner := newCleaner(h.Store)
	h.run("rpush l" + numbered("#", maxDropped+1))
	h.want("ltrim l 1 0", "OK")
	h.want("exists l", "0")
	h.wantStored(1, maxDropped+1)
	h.must(cleaner.pass(t.Context()))
	h.wantStored(0, 0)

	// A list with a very long key cannot be cut, so the rest is copied.
	const count = basicWrites/4 + 3
	l := as(4070)
	h.run("rpush "+l+numbered("#", count), "expireat "+l+" 4000000000")
	h.want("ltrim "+l+" 7 8", "OK")
	h.wantStored(2, count+2)
	h.must(cleaner.pass(t.Context()))
	h.wantStored(1, 2)
	h.want("lrange "+l+" 0 -1", "7 8")
	h.want("expiretime "+l, "4000000000")
}
