package server

import (
	"context"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// spreadOverZones ends a bootstrap with a plan, if the zones need one. The first layout cannot
// respect them: all nodes derive it from their files, and each file has only its own node's zone.
//
// Only the process that has bootstrapped the cluster does this. So no restart or upgrade moves data
// unasked.
func (f *entries) spreadOverZones(run context.Context) {
	if s := f.standing(); !f.cfg.bootstraps() || !s.BootstrapNode || s.Recalled || s.Unnumbered || !placedByDefault(f.cfg.Topology) {
		return
	}
	for !f.view().Metadata.Bootstrapped() {
		if !wait.Sleep(run, time.Duration(gossip.AskSoon)) {
			return
		}
	}
	if plan, needed := f.view().Metadata.ZonePlan(); needed {
		f.cfg.Log.Info("the new cluster moves replicas, so that its shards survive the loss of a zone")
		f.publish(func(d *metadata.Metadata) bool { return d.AddPlan(plan) })
	}
}

// placedByDefault reports whether the shards are where they would be without the setting placement.
func placedByDefault(top topology.Topology) bool {
	configured := top.Digest()
	top.Groups = topology.Place(top.Nodes, len(top.Groups), top.Replicas(0))
	return top.Digest() == configured
}
