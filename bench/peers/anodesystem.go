package main

import (
	"context"
	"strconv"
	"time"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	anode "github.com/anodekv/anode/client"
)

// anodeSystem is a cluster and the SDK clients that use it.
type anodeSystem struct {
	launch.Cluster
	pool pool[*anode.Client]
}

func newAnodeSystem(c launch.Cluster, sdkClients int) *anodeSystem {
	return &anodeSystem{c, pool[*anode.Client]{size: sdkClients}}
}

func (s *anodeSystem) Name() string { return "anode" }

// gatherTime is how long the shards of a new cluster take to get the same leader, with a margin.
const gatherTime = 1500 * time.Millisecond

// Start returns when every shard accepts writes, and has its lasting leader.
func (s *anodeSystem) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.Cluster.Start(ctx); err != nil {
		return err
	}
	db, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer db.Close()
	for i := range 8 * s.Shards {
		if err := db.Put(ctx, "ready/"+strconv.Itoa(i), nil); err != nil {
			return err
		}
	}
	if s.Shards > 1 {
		time.Sleep(gatherTime)
	}
	return nil
}

func (s *anodeSystem) open(ctx context.Context) (*anode.Client, error) {
	return anode.Open(ctx, anode.Config{Servers: s.Servers(), Key: s.Key})
}

func (s *anodeSystem) Client(ctx context.Context) (client, error) {
	db, own, err := s.pool.take(ctx, s.open)
	return client{&runner.Anode{DB: db}, own}, err
}

func (s *anodeSystem) Stop() {
	s.pool.close()
	s.Remove()
}
