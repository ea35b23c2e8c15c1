package main

import (
	"context"
	"time"

	"github.com/anodekv/anode/cmd/anode/internal/config"
	"github.com/anodekv/anode/cmd/anode/internal/systemd"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/server"
)

// lookForFoundingEvery is how often [markFounded] looks whether the node has a cluster.
const lookForFoundingEvery = 20 * time.Millisecond

// markFounded waits until the node has a cluster, and notes that beside its configuration file.
func markFounded(ctx context.Context, node *server.Node, kept *keptSettings) {
	for node.Bootstrap() == 0 {
		if !wait.Sleep(ctx, lookForFoundingEvery) {
			return
		}
	}
	err := kept.write((*config.Settings).MarkFounded)
	if err != nil && !systemd.Supervises() { // the unit creates the file
		kept.log.Info("the node cannot note that its cluster exists; without that file, nodes that all lack their volumes found a new one",
			"error", err)
	}
}
