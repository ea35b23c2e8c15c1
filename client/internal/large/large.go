// Package large gives the Redis server what it needs from the SDK for large commands. Programs must
// not rely on it. Package client sets the variables, and each tx is a *client.Txn.
package large

import (
	"context"
	"errors"
)

// ErrUnheld means that [Hold] does not suit what a transaction reads.
var ErrUnheld = errors.New("the reads of the transaction cannot be held")

// Meter counts the memory of a transaction.
type Meter interface {
	// Add adds bytes, or subtracts them. It returns an error if there is no room.
	Add(bytes int) error
}

var (
	// Enable makes a transaction count its reads and writes with a meter. Because that bounds its
	// memory, the transaction may exceed some limits of a request:
	//
	//   - Without writes, the transaction can have any number of reads.
	//   - A key that it reads and then writes counts as one entry, if the values are small. The
	//     commit may then compare the value in place of the version.
	//
	// After very many small reads it also reads ahead.
	Enable func(tx any, m Meter)

	// Prefetch reads keys that a transaction will probably need. It leaves out keys whose values do
	// not fit into one answer, and stops when the transaction has read limit bytes.
	Prefetch func(ctx context.Context, tx any, keys []string, limit int) error

	// Exist reports which keys exist. It reads only a bounded amount of their values.
	Exist func(ctx context.Context, tx any, keys []string) ([]bool, error)

	// Pages returns how often the scans of a transaction have asked for pages.
	Pages func(tx any) int

	// Pin makes a new read-only transaction read at one time, so that it meets no more conflicts.
	// It needs only the shards of the keys. It returns a conflict if there are several keys, and
	// one changes during the call.
	//
	// The transaction stays strictly serializable if it reads only these keys, and others that
	// change only together with one of them.
	Pin func(ctx context.Context, tx any, keys []string) error

	// Hold makes a new read-only transaction read at one time. For an instant it locks the keys
	// that an earlier attempt has read, so that their writers cause no conflict. Other keys are
	// validated. follows reports the keys, and prefixes of scans, that change only together with
	// another key that the transaction reads. After any other scan the commit fails with ErrUnheld.
	Hold func(ctx context.Context, tx, earlier any, follows func(key string) bool) error

	// Unheld makes the commit fail in the same way, if Hold was called.
	Unheld func(tx any)

	// OnlyRead returns how many keys a transaction has read, or 0 if it has written any.
	OnlyRead func(tx any) int
)
