package client

import (
	"cmp"
	"context"
	"math"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/slots"
)

// LastRestore returns the highest number of a restore, and whether any shard is closed.
func (c clientExtras) LastRestore(ctx context.Context) (number uint64, unfinished bool, err error) {
	err = c.atAllOwners(ctx, func(shards []wire.ShardID) error {
		gates, err := c.setGates(ctx, shards, 0, false)
		for _, g := range gates {
			number, unfinished = max(number, g.Restore), unfinished || g.Closed()
		}
		return err
	})
	return number, unfinished, err
}

// SetGate closes all shards to other clients for the restore with a number, or opens them. It
// returns when that is on their disks.
func (c clientExtras) SetGate(ctx context.Context, restore uint64, closed bool) error {
	return c.atAllOwners(ctx, func(shards []wire.ShardID) error {
		// If two restores begin at once, the first shard decides between them.
		if _, err := c.setGates(ctx, shards[:1], restore, closed); err != nil {
			return err
		}
		_, err := c.setGates(ctx, shards[1:], restore, closed)
		return err
	})
}

// atAllOwners calls do with the owners of all slots, until no slot has moved during a call. Slots
// that move later take the gate of their source along.
func (c clientExtras) atAllOwners(ctx context.Context, do func([]wire.ShardID) error) error {
	const op = "restore"
	return c.withLayout(ctx, op, func(l *slots.Layout) error {
		shards, err := l.OwnersSince(slots.All(), math.MaxInt64)
		if err != nil {
			return err
		}
		if err := do(shards); err != nil {
			return err
		}
		_, err = c.timestampAt(ctx, op, l, shards)
		return err
	})
}

// setGates calls setGate for some shards at the same time.
func (c clientExtras) setGates(ctx context.Context, shards []wire.ShardID, restore uint64, closed bool) ([]gate.Gate, error) {
	gates, errs := make([]gate.Gate, len(shards)), make([]error, len(shards))
	env.Each(c.env, len(shards), func(i int) {
		gates[i], errs[i] = c.setGate(ctx, &conn.GateCall{Shard: shards[i], Restore: restore, Closed: closed})
	})
	return gates, cmp.Or(errs...)
}

// setGate changes the gate of one shard, and returns its state.
func (c clientExtras) setGate(ctx context.Context, call *conn.GateCall) (gate.Gate, error) {
	const op = "restore"
	k := c.conn.NewCall(conn.Gate)
	k.Gate = call
	if err := c.doOnce(ctx, k, op, ""); err != nil {
		return gate.Gate{}, err
	}
	defer c.conn.Release(k)
	if k.Done.Result != coordinator.ResultValues {
		return gate.Gate{}, c.failureOf(ctx, k, op, "")
	}
	if call.Restore != 0 && call.After != call.Wanted {
		return call.After, gate.ErrOtherRestore
	}
	return call.After, nil
}
