package main

import (
	"context"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
)

// shardIsIntact reports whether the shard of --shard serves in its first generation. It has never
// lost data then.
func (r *restoreRun) shardIsIntact(ctx context.Context) (intact bool, err error) {
	err = withMonitor(ctx, r.cmd, func(m *client.Monitor) error {
		reports, err := settledReports(ctx, m)
		intact = servesFirstGeneration(&reports, r.shard)
		return err
	})
	return intact, err
}

func servesFirstGeneration(reports *client.ClusterStatus, shard uint32) (serves bool) {
	for _, n := range reports.Nodes {
		if n.Node == nil {
			continue
		}
		for i := range n.Replicas {
			switch r := &n.Replicas[i]; {
			case r.Shard != shard:
			case wire.View(r.View).Epoch().Generation() > 0:
				return false
			case r.Serving || r.Led:
				serves = true
			}
		}
	}
	return serves
}
