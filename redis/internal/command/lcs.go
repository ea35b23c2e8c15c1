package command

import (
	"slices"

	"github.com/anodekv/anode/redis/internal/encoding"
)

// maxLCSCells bounds the table of LCS, which has a cell for each pair of bytes. The shorter string
// then has at most 4,096 bytes.
const maxLCSCells = 1 << 24

// commonRun is n bytes that two strings have in common, at the offsets a and b.
type commonRun struct{ a, b, n int64 }

func lcs(c *call) {
	values := c.getAll(c.key(1), c.key(2))
	a, okA := encoding.DecodeString(values[0])
	b, okB := encoding.DecodeString(values[1])
	if !okA || !okB {
		fail("ERR The specified keys must contain string values")
	}
	var length, indexes, withLengths bool
	var least int64
	flags := map[string]*bool{"len": &length, "idx": &indexes, "withmatchlen": &withLengths}
	for i := c.flags(3, flags); c.option(i, "minmatchlen"); i = c.flags(i+2, flags) {
		least = c.int(i + 1)
	}
	if length && indexes {
		fail("ERR If you want both the length and indexes, please just use IDX.")
	}
	c.hold(2 * int(min(int64(len(a)+1)*int64(len(b)+1), maxLCSCells)))
	runs := commonRuns(a, b)
	var common []byte
	for _, r := range slices.Backward(runs) {
		common = append(common, a[r.a:r.a+r.n]...)
	}
	switch {
	case indexes:
		c.w.Map(2)
		c.w.BulkString("matches")
		c.replyRuns(slices.DeleteFunc(runs, func(r commonRun) bool { return r.n < least }), withLengths)
		c.w.BulkString("len")
		c.w.Int(int64(len(common)))
	case length:
		c.w.Int(int64(len(common)))
	default:
		c.w.Bulk(common)
	}
}

func (c *call) replyRuns(runs []commonRun, withLengths bool) {
	c.w.Array(len(runs))
	for _, r := range runs {
		if withLengths {
			c.w.Array(3)
		} else {
			c.w.Array(2)
		}
		for _, first := range []int64{r.a, r.b} {
			c.w.Array(2)
			c.w.Int(first)
			c.w.Int(first + r.n - 1)
		}
		if withLengths {
			c.w.Int(r.n)
		}
	}
}

// commonRuns returns the parts of a longest common subsequence, the last one first.
func commonRuns(a, b []byte) (runs []commonRun) {
	rows, width := int64(len(a)+1), int64(len(b)+1)
	if rows*width > maxLCSCells {
		exceed("strings are too long for LCS: the product of their lengths must be below %d", maxLCSCells)
	}
	longest := make([]uint16, rows*width) // for each pair of prefixes
	for i := int64(1); i < rows; i++ {
		for j := int64(1); j < width; j++ {
			if at := i*width + j; a[i-1] == b[j-1] {
				longest[at] = longest[at-width-1] + 1
			} else {
				longest[at] = max(longest[at-width], longest[at-1])
			}
		}
	}
	for i, j := rows-1, width-1; i > 0 && j > 0; {
		var n int64
		for i > 0 && j > 0 && a[i-1] == b[j-1] {
			i, j, n = i-1, j-1, n+1
		}
		switch at := i*width + j; {
		case n > 0:
			runs = append(runs, commonRun{i, j, n})
		case longest[at-width] > longest[at-1]:
			i--
		default:
			j--
		}
	}
	return runs
}
