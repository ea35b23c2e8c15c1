package changelog

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/txn"
)

func TestACommitLargerThanTheHistory(t *testing.T) {
	const limit, n = 2 << 20, 40_000
	h, value := New(limit), make([]byte, 100)
	h.SetWatched()
	add := func(at txn.Timestamp, i int) {
		h.Add(1, &txn.Change{Stamp: txn.Stamp{Time: at, Tie: 1}, Key: fmt.Append(nil, i), Value: value})
	}
	for i := range n {
		add(5, i)
	}
	add(6, n)
	head, blocks := h.Snapshot()
	loaded := New(limit)
	loader := loaded.Load(1, *head)
	for _, b := range blocks {
		if err := loader.Add(b); err != nil {
			t.Fatal(err)
		}
	}
	if loaded.Bytes() != h.Bytes() {
		t.Errorf("%d of %d bytes are loaded from a snapshot", loaded.Bytes(), h.Bytes())
	}
	for q := (txn.WatchRequest{After: txn.EndOf(4)}); q.Skip < n; {
		reply, ok := h.Read(&q, txn.Stamp{}, 6)
		if !ok || len(reply.Changes) == 0 {
			t.Fatalf("nothing after %d changes", q.Skip)
		}
		for _, c := range reply.Changes {
			if string(c.Key) != fmt.Sprint(q.Skip) {
				t.Fatalf("change %d has the key %s", q.Skip, c.Key)
			}
			q.Skip++
		}
	}
	for i := range n {
		add(txn.Timestamp(7+i), i)
	}
	if h.Bytes() > limit {
		t.Errorf("%d bytes stay", h.Bytes())
	}
}
