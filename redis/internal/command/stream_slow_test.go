package command

import "testing"

func TestSlowTrimOfAHundredThousandEntries(t *testing.T) {
	h := start(t)
	h.addEntries("s", 1, 100_010)
	h.want("xtrim s minid 100001", "100000") // this form reads them all
	h.want("xrange s - + count 1", "100001-1 n 100001")
	h.must(newCleaner(h.Store).pass(t.Context()))
	h.wantStored(1, 10)
}
