// Package extra gives the Redis server, the locks, the commands and the simulator those methods of
// a client and of a transaction that are not public. Other programs must not use it.
//
//	layout := extra.Of(db).Layout()
//	found, err := extra.Of(tx).Exist(ctx, keys)
//
// The methods are declared in package client, on its types clientExtras and txnExtras. To add one,
// declare it there. To list them, run:
//
//	go doc -u ./client clientExtras
//	go doc -u ./client txnExtras
//
// They cannot move to a package below client. They return its errors, pairs and stamps, and these
// types must be declared there, because go doc shows neither fields nor methods of an alias.
package extra

import (
	"github.com/anodekv/anode/internal/env"
	"github.com/anodekv/anode/txn/batch"
)

// Of returns the extra methods of a *client.Client or a *client.Txn. It allocates nothing.
func Of[T any](owner interface{ extras() T }) T { return owner.extras() }

// Link lets [Of] find the extra methods T of a public type that embeds it. It exports nothing, so
// it adds nothing to the API of that type.
type Link[T any] struct{ to T }

// LinkTo returns the link to some extra methods.
func LinkTo[T any](extras T) Link[T] { return Link[T]{extras} }

func (l Link[T]) extras() T { return l.to }

// Query is a scan, a count or a search, whose first pages a transaction can prefetch.
type Query struct {
	// Scan takes a client.ScanOptions, which has the same underlying type.
	Scan struct {
		Prefix, Start, End string
		After              string
		Limit              int
		Reverse            bool
		KeysOnly           bool
	}
	Counts, Searches bool
	Value            string // that a search looks for
}

// Simulated is the client.Config.Conn of a simulated process.
type Simulated interface {
	env.Env
	// NewCoordinator replaces [batch.New], so that the simulator can vary settings and read counts.
	NewCoordinator(batch.Config) *batch.Coordinator
}
