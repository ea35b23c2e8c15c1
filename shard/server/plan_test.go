package server_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/metadata"
)

func TestOneOfTwoPlansSucceeds(t *testing.T) {
	t.Parallel()
	e := startElastic(t, 3, 1, server.Memory)
	replace := func(at string, timeout time.Duration, read *metadata.Metadata, mark string) error {
		nodes := remote.Cluster{Servers: []string{e.address(at)}, Keys: e.keys}
		_, err := nodes.ReplacePlan(t.Context(), timeout, read, metadata.Plan{Drained: []string{mark}})
		return err
	}
	for round := range 5 {
		read := e.entries()
		var results [2]error
		var both sync.WaitGroup
		for i := range results {
			both.Go(func() { results[i] = replace(fmt.Sprint("n", i), patience, &read, fmt.Sprint(round, i)) })
		}
		both.Wait()
		for i, err := range results {
			if err == nil {
				e.eventually("the plan that has succeeded counts", func() bool { return slices.Contains(e.entries().Plan.Drained, fmt.Sprint(round, i)) })
			} else if !errors.Is(err, remote.ErrReplaced) && !errors.Is(err, remote.ErrUnconfirmed) {
				t.Fatal(err)
			}
		}
	}
	e.stop("n2")
	e.eventually("two of three nodes take a plan", func() bool { return replace("n0", patience, new(e.entries()), "majority") == nil })
	e.stop("n1")
	if err := replace("n0", time.Second, new(e.entries()), "minority"); err == nil || e.entries().Plan.Drained[0] != "majority" {
		t.Errorf("one of three nodes takes a plan: %v", err)
	}
}
