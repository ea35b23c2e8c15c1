package server_test

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/participant"
)

// A checkpoint rests between its pieces. So a large one would delay the small one for minutes.
func TestSlowACheckpointOfDeletedDataIsGivenUp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, layOut(1, 1, 1), bothKeys)
	c.durability = server.Async
	n, db, ctx := c.start("n0"), c.open(), within(t, 5*patience)
	for i := range 800 {
		if err := db.Put(ctx, fmt.Sprint("k", i), large(1, 100_000)); err != nil {
			t.Fatal(err)
		}
	}
	if outdated, err := n.CheckpointAcross(func() {}); outdated || err != nil {
		t.Fatalf("without a change, it is given up: %v, %v", outdated, err)
	}
	outdated, err := n.CheckpointAcross(func() {
		if _, err := db.DeletePrefix(ctx, "k"); err != nil {
			t.Fatal(err)
		}
		c.eventually("most old versions are removed", func() (few bool) {
			n.WithState(func(s *participant.Reader) { few = s.SnapshotBytes() < 42e6 })
			return few
		})
	})
	if !outdated || err != nil {
		t.Errorf("after a delete, it is given up: %v, %v", outdated, err)
	}
}
