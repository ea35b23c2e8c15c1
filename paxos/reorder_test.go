package paxos

import (
	"bytes"
	"testing"
)

func TestLargeEntriesThatComeEarlyAreKeptUpToALimit(t *testing.T) {
	const fit = 40
	body := func(op Op) []byte { return bytes.Repeat([]byte{byte(op)}, reorderBytes/fit) }
	var e reorderBuffer
	for _, next := range []Op{1, 100} { // the log gets the first ones in another way
		for op := next + 1; op <= next+fit+1; op++ {
			e.keep(1, op, next, body(op))
		}
		for op := next + 1; op <= next+fit+1; op++ {
			if got, ok := e.find(1, op); ok != (op <= next+fit) || ok && !bytes.Equal(got, body(op)) {
				t.Fatalf("op %d is wrong; kept: %v", op, ok)
			}
		}
	}
}
