package client

import (
	"strings"
	"testing"

	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/slots"
)

// A scan compares the next keys of all shards for each pair that it returns. Go converts only short
// keys to strings without an allocation.
func TestMergingPagesDoesNotAllocate(t *testing.T) {
	prefix := strings.Repeat("k", 100)
	for reverse, want := range map[bool]string{false: prefix + "a", true: prefix + "c"} {
		cur := &cursor{reverse: reverse, layout: new(slots.Layout)}
		for _, end := range []string{"b", "a", "c"} {
			cur.shards = append(cur.shards, shardCursor{pairs: []txn.Pair{{Key: []byte(prefix + end)}}})
		}
		allocations := testing.AllocsPerRun(100, func() {
			if next, err := cur.peek(t.Context()); err != nil || string(next.Key) != want {
				t.Fatalf("reverse %v: the next pair is %v, with the error %v", reverse, next, err)
			}
		})
		if allocations != 0 {
			t.Errorf("reverse %v: %v allocations", reverse, allocations)
		}
	}
}
