package extra

import (
	"context"
	"iter"
	"time"

	"github.com/anodekv/anode/txn"
)

// Transaction has the further calls of a transaction.
type Transaction interface {
	Large
	Assumptions
	// Operate adds a write with any operation.
	Operate(ctx context.Context, key string, w txn.Write) error
	// Fail lets the commit fail with err, as after a write that has failed. It returns err.
	Fail(err error) error
}

// Large is what the Redis server needs for large commands.
type Large interface {
	// SetMeter makes the transaction count its reads and writes. Because that bounds its memory,
	// the transaction may exceed some limits of a request:
	//
	//   - Without writes, the transaction can have any number of reads.
	//   - A key that it reads and then writes counts as one entry, if the values are small. The
	//     commit may then compare the value in place of the version.
	//
	// After very many small reads it also reads ahead.
	SetMeter(m Meter)
	// Prefetch reads keys that the transaction will probably need. It leaves out keys whose values
	// do not fit into one answer, and stops when the transaction has read limit bytes.
	Prefetch(ctx context.Context, keys []string, limit int) error
	// PrefetchPages is Prefetch for the first pages of queries. Later queries that differ only in
	// their limits begin with these pages.
	PrefetchPages(ctx context.Context, queries []Query, limit int) error
	// HasPage reports whether the first page of a query is fetched, and whether it needs no other.
	HasPage(q Query) (fetched, enough bool)
	// Count lets the shards count the keys of a range, which is validated like a scan. It does
	// nothing and returns false if the transaction may have read or written a key there.
	Count(ctx context.Context, of Scan) (n int64, counted bool, err error)
	// Search returns the keys of a scan that have a value. The shards leave out the other keys. The
	// limit only says how many keys the caller will probably take.
	Search(ctx context.Context, in Scan, value []byte) iter.Seq2[string, error]
	// Exist reports which keys exist. It reads only a bounded amount of their values.
	Exist(ctx context.Context, keys []string) ([]bool, error)
	// ReadVersions reads keys whose versions the commit must validate, and not only their values.
	ReadVersions(ctx context.Context, keys []string) error
	// SetRelated names the prefix that belongs to a key, or "". A locked snapshot after a conflict
	// covers all of it, because the next attempt may read other keys there.
	SetRelated(prefixOf func(key string) string)
	// Held reports whether the attempt reads at a locked snapshot.
	Held() bool
	// Uncommitted reports whether the attempt has read a value that was only announced.
	Uncommitted() bool
	// Stored returns a value that a View has read in the present, with its origin. In any other
	// case the value is nil.
	Stored(key string) ([]byte, Origin)
	// Editable returns old, the value of a key, with zeros up to n bytes. The caller may change the
	// result, and must then put it at the key or give up the transaction. It may have the memory
	// of old if that was a result, too. So nobody may use earlier values of the key afterwards.
	Editable(key string, old []byte, n int) []byte
	// WrittenTTL returns the time to live that the transaction has given to a known key, or 0.
	WrittenTTL(key string) time.Duration
}

// Origin names one write of a key by its shard and its place in that shard's log. Unlike a version
// it comes with each read, and changes when the key moves.
type Origin [4 + 8 + 4]byte

// Assumptions let a transaction go on with assumed values, and read the keys later, all in one
// round trip. A nil value means that the key does not exist.
type Assumptions interface {
	// Known reports whether the transaction answers a read of the key by itself.
	Known(key string) bool
	// Assume makes the transaction answer reads of a key that is not known with a value that never
	// expires. The transaction may commit only after ReadAssumed, and only if Holds is true.
	Assume(key string, value []byte)
	// ReadAssumed replaces assumed values by the true ones. It leaves out keys whose values do not
	// fit into one answer.
	ReadAssumed(ctx context.Context, keys []string) error
	// Holds reports whether the transaction has read the key, and Assume would have given it the
	// same answers.
	Holds(key string, value []byte) bool
	// EachKnown calls fn for each known key of a committed transaction, with its last value.
	EachKnown(fn func(key string, value []byte))
}

// Meter counts the memory of a transaction.
type Meter interface {
	// Add adds bytes, or subtracts them. It returns an error if there is no room.
	Add(bytes int) error
}

// Scan is the underlying type of client.ScanOptions, so each can be assigned to the other.
type Scan = struct {
	Prefix, Start, End string
	Limit              int
	Reverse            bool
	KeysOnly           bool
}

// Query is a scan, a count or a search.
type Query struct {
	Scan
	Counts, Searches bool
	Value            string // of a search
}
