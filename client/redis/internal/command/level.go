package command

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos/wire"
)

const (
	// upgradeLevel is the feature level from which on servers store what those of earlier versions
	// do not understand. Below it, such servers still run on the nodes.
	upgradeLevel wire.Level = 10
	// levelPause is the time between two questions for the feature level.
	levelPause = time.Second
)

// level knows whether all shards have reached upgradeLevel.
type level struct {
	reached atomic.Bool
	ask     func(context.Context) (lowest wire.Level, err error)
}

// Upgraded reports whether the store has seen all shards at feature level 10. It never waits, and
// never goes back to false.
func (s *Store) Upgraded() bool { return s.level.reached.Load() }

// CheckLevel brings [Store.Upgraded] up to date. While that is false, it needs all shards.
func (s *Store) CheckLevel(ctx context.Context) error {
	if s.Upgraded() {
		return nil
	}
	lowest, err := s.level.ask(ctx)
	if err == nil && lowest >= upgradeLevel {
		s.level.reached.Store(true)
	}
	return err
}

// FollowLevel returns when the cluster is upgraded, or when the context ends.
func (s *Store) FollowLevel(ctx context.Context) {
	for {
		_ = s.CheckLevel(ctx) // commands that need the answer ask again, and report the error
		if s.Upgraded() || !wait.Sleep(ctx, levelPause) {
			return
		}
	}
}

// upgraded lets a command choose between an old and a new stored form.
func (c *call) upgraded() bool { return c.store.Upgraded() }

// requireUpgrade ends the command unless the cluster is upgraded. what is a plural, such as
// "streams".
func (c *call) requireUpgrade(what string) {
	if check(c.store.CheckLevel(c.ctx)); !c.upgraded() {
		failf("ERR %s need feature level %d on all shards: finish the upgrade of the nodes, "+
			"and check feature-level in their config files", what, upgradeLevel)
	}
}
