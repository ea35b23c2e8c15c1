package command

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/base/wait"
	"github.com/anodekv/anode/internal/paxos/feature"
	"github.com/anodekv/anode/paxos/wire"
)

// levelPause is the time between two questions for the feature level.
const levelPause = time.Second

// level knows a feature level that all shards have reached.
type level struct {
	reached atomic.Uint32
	ask     func(context.Context) (lowest wire.Level, err error)
}

// Upgraded reports whether the store has seen all shards at [feature.Users]. Below it, servers of
// earlier versions still run on the nodes. It never waits, and never goes back to false.
func (s *Store) Upgraded() bool { return s.level.has(feature.Users) }

func (l *level) has(wanted wire.Level) bool { return l.reached.Load() >= uint32(wanted) }

// CheckLevel brings [Store.Upgraded] up to date. While that is false, it needs all shards.
func (s *Store) CheckLevel(ctx context.Context) error { return s.level.check(ctx, feature.Users) }

// check asks the shards, unless they are known to have reached a level.
func (l *level) check(ctx context.Context, wanted wire.Level) error {
	if l.has(wanted) {
		return nil
	}
	lowest, err := l.ask(ctx)
	for old := l.reached.Load(); err == nil && old < uint32(lowest); old = l.reached.Load() {
		l.reached.CompareAndSwap(old, uint32(lowest))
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
func (c *call) requireUpgrade(what string) { c.requireLevel(feature.Users, what) }

func (c *call) requireLevel(wanted wire.Level, what string) {
	if check(c.store.level.check(c.ctx, wanted)); !c.store.level.has(wanted) {
		exceed("%s need feature level %d on all shards: finish the upgrade of the nodes, "+
			"and check feature-level in their config files", what, wanted)
	}
}
