// Package extra gives the Redis server and the commands those calls of the SDK that programs must
// not rely on.
package extra

import (
	"context"
	"errors"
	"time"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/batch"
	"github.com/anodekv/anode/txn/slots"
)

// Package client sets the two links. This package cannot import it, so a method stands for the type
// of each argument. Neither link allocates.
var (
	// Client takes a *client.Client.
	Client func(db interface{ EarlyCommits() (early, sent uint64) }) Cluster
	// Txn takes a *client.Txn.
	Txn func(tx interface{ Sum(key string) int64 }) Transaction
)

// ErrNotBootstrapped means that some nodes of the cluster have never run, or that none has data.
var ErrNotBootstrapped = errors.New("the cluster is new and does not serve yet, or its nodes lack their volumes: start all of its nodes; `anode health` on a node says what is missing")

// Cluster has the further calls of a client.
type Cluster interface {
	Users
	Gates
	Dependents
	// Env returns the process in which the client runs.
	Env() env.Env
	// Layout returns what the client knows about the owners of the slots.
	Layout() *slots.Layout
	// Loading describes the replicas that load their data, and advance.
	Loading(ctx context.Context) []string
	// RequiresEncryption reports whether some node had encryption: required when it last answered.
	RequiresEncryption() bool
	// Port returns the port from which the client sends by UDP.
	Port() uint16
	// CommitApart makes each transaction a command of its own, for measurements without batches.
	CommitApart()
	// KeepVersions lets all shards keep the versions of a [Brief] snapshot between its reads, too.
	KeepVersions(snapshot time.Time) (release func())
	// Readers returns the number of transactions and snapshots for which shards keep old versions.
	Readers() int
	// AwaitOwner returns when the client knows an owner of a key.
	AwaitOwner(ctx context.Context, key string) error
	// DeleteInSteps is DeletePrefix with a timeout for each request, or none if that is 0. It calls
	// progress with the number of keys that each transaction has deleted.
	DeleteInSteps(ctx context.Context, prefix string, timeout time.Duration, progress func(keys int)) error
	// CountBytes is Count with the size of the keys and their values.
	CountBytes(ctx context.Context, prefix string) (keys, bytes int64, err error)
	// CountFrom is Count for all keys from start on.
	CountFrom(ctx context.Context, start string) (int64, error)
}

// Simulated is the client.Config.Conn of a simulated process.
type Simulated interface {
	env.Env
	// NewCoordinator replaces [batch.New], so that the simulator can vary settings and read counts.
	NewCoordinator(batch.Config) *batch.Coordinator
}

// Users reads and writes the user records of single shards. Its errors are those of package client,
// and name the shard.
type Users interface {
	// Serving returns the shards that answer clients, as far as is known: those that have slots,
	// or have had some.
	Serving() []wire.ShardID
	// ConfirmServing is Serving for a moment during the call. It needs the owners of all slots.
	ConfirmServing(ctx context.Context) ([]wire.ShardID, error)
	// Encrypts returns an error if the client has no login.
	Encrypts() error
	Page(ctx context.Context, g wire.ShardID, page perm.UsersRequest) (perm.UsersReply, error)
	// Set returns when the records are on the disks of the shard.
	Set(ctx context.Context, g wire.ShardID, records []perm.Encoded) error
	// ClearNodes returns the names of the nodes that say that their encryption is off.
	ClearNodes(ctx context.Context) ([]string, error)
}

// Position hides a position in a public type that embeds it.
type Position struct{ at txn.Position }

func (p Position) position() txn.Position { return p.at }

// At hides a position.
func At(at txn.Position) Position { return Position{at} }

// PositionOf returns the position of the last write in a client.Copy.
func PositionOf(held interface{ position() txn.Position }) txn.Position { return held.position() }

type brief struct{}

// Brief returns a context for a snapshot that is read at once, or never. The client keeps its
// versions only while it is read. Snapshots of background work would otherwise keep some all the
// time.
func Brief(ctx context.Context) context.Context { return context.WithValue(ctx, brief{}, true) }

// IsBrief reports whether a context comes from [Brief].
func IsBrief(ctx context.Context) bool { return ctx.Value(brief{}) != nil }

type keepAlive struct{}

// KeepAlive returns a context for the few calls that keep something alive, such as the renewals of
// locks. In the client they wait only behind each other.
func KeepAlive(ctx context.Context) context.Context { return context.WithValue(ctx, keepAlive{}, true) }

// KeepsAlive reports whether a context comes from [KeepAlive].
func KeepsAlive(ctx context.Context) bool { return ctx.Value(keepAlive{}) != nil }

type onlySlots struct{}

// OnlySlots returns a context in which Stamp and Watch ask only the owners of some slots. They
// follow these slots through moves. The watch can show other keys of the same shards, too.
func OnlySlots(ctx context.Context, of slots.Set) context.Context {
	return context.WithValue(ctx, onlySlots{}, of)
}

// SlotsOr returns the slots of a context from [OnlySlots], or else the usual ones.
func SlotsOr(ctx context.Context, usual slots.Set) slots.Set {
	if of, ok := ctx.Value(onlySlots{}).(slots.Set); ok {
		return of
	}
	return usual
}
