package extra

import (
	"context"
	"errors"
)

// ErrRestoring matches the errors of calls that have failed because a restore has closed a shard.
var ErrRestoring = errors.New("closed by a restore")

// ErrOtherRestore means that another restore has closed a shard, or that an operator has given this
// one up.
var ErrOtherRestore = errors.New("another restore has begun, or this one was given up")

// Gates closes all shards for a restore, and opens them.
type Gates interface {
	// LastRestore returns the highest number of a restore, and whether any shard is closed.
	LastRestore(ctx context.Context) (number uint64, unfinished bool, err error)
	// SetGate closes all shards to other clients for the restore with a number, or opens them. It
	// returns when that is on their disks.
	SetGate(ctx context.Context, restore uint64, closed bool) error
}
