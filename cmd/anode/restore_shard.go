package main

import (
	"context"
	"fmt"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
)

// shardIsIntact reports whether the shard of --shard serves in its first generation. It has never
// lost data then. It waits until the nodes tell.
func (r *restoreRun) shardIsIntact(ctx context.Context, timeout time.Duration) (intact bool, err error) {
	err = withMonitor(ctx, r.cmd, func(m *client.Monitor) error {
		for end := time.Now().Add(timeout); time.Now().Before(end); wait.Sleep(ctx, lookEvery) {
			reports, err := m.Status(ctx)
			var known bool
			if intact, known = servesFirstGeneration(&reports, r.shard); known || err != nil {
				return err
			}
		}
		return fmt.Errorf("shard %d has no leader; nothing was written\nHint: see 'anode status'", r.shard)
	})
	return intact, err
}

// servesFirstGeneration reads the reports of a shard's replicas. known is false if none of them has
// a leader, or tells of a loss.
func servesFirstGeneration(reports *client.ClusterStatus, shard uint32) (serves, known bool) {
	if all := reports.Topology.Groups; int64(shard) >= int64(len(all)) || len(all[shard].Members) == 0 {
		return false, true // the restore refuses a shard that does not exist
	}
	for _, n := range reports.Nodes {
		if n.Node == nil {
			continue
		}
		for i := range n.Replicas {
			switch r := &n.Replicas[i]; {
			case r.Shard != shard:
			case r.Status == "lost" || wire.View(r.View).Epoch().Generation() > 0:
				return false, true
			case r.Led:
				serves = true
			}
		}
	}
	return serves, serves
}
