package sim

import (
	"context"
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// followThenOverwrite returns an error if a shard keeps the versions of the snapshot with which a
// Follow has begun.
func followThenOverwrite(seed int64) error {
	s := newPlanned(seed, false, Cut{}, func(p *Plan) {
		p.Hosts, p.Replicas, p.Shards, p.Clients = 3, 3, 1, 1
		p.Retention, p.Garbage = 30*wire.Second, 1
	})
	s.mortality = 0
	s.startWatcher()
	c := s.clients[0]
	c.await(healing, func(ctx context.Context) {
		for range 30 {
			c.Put(ctx, "key")
			c.pause(wire.Second / 2)
		}
	})
	if _, err := s.finish(nil); err != nil {
		return err
	}
	if n := s.c.shards[0][0].engine.Participant().Store().Stats().Versions; n > 10 {
		return fmt.Errorf("one key has %d versions", n)
	}
	return nil
}

func TestFollowKeepsNoVersions(t *testing.T) {
	if err := followThenOverwrite(1); err != nil {
		t.Error(err)
	}
}
