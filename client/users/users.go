// Package users reads and writes the user records of a cluster. Every shard has its own copy of
// them, and no transaction keeps the copies equal. None is needed: of two records of a credential,
// everybody keeps the same one. The client must be an admin's, and have a login.
//
// The package is for the commands and the Redis server. It is not public, and may change.
package users

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// ShardsError names the shards that were not read or written.
type ShardsError struct {
	// Reached counts the other shards.
	Reached int
	// Failed has an error of package client for each shard.
	Failed []error
}

func (e *ShardsError) Error() string {
	if e.Reached == 0 && (errors.Is(e.Failed[0], client.ErrDenied) || errors.Is(e.Failed[0], client.ErrUnsupported)) {
		return e.Failed[0].Error() // no shard is to blame
	}
	var names []string
	for _, err := range e.Failed {
		if of, ok := errors.AsType[*client.Error](err); ok && of.Shard < 0 {
			names = append(names, "the target of a move")
		} else if ok {
			names = append(names, fmt.Sprintf("shard %d", of.Shard))
		}
	}
	return fmt.Sprintf("%d of %d shards failed (%s): %v", len(e.Failed), len(e.Failed)+e.Reached, strings.Join(names, ", "), e.Failed[0])
}

// Unwrap returns the errors of the shards.
func (e *ShardsError) Unwrap() []error { return e.Failed }

// cluster has the extra methods of a client that this package needs. Tests replace them.
type cluster interface {
	Serving() []wire.ShardID
	ConfirmServing(context.Context) ([]wire.ShardID, error)
	CheckLogin() error
	PlaintextNodes(context.Context) ([]string, error)
	UsersPage(context.Context, wire.ShardID, perm.UsersRequest) (perm.UsersReply, error)
	SetUsers(context.Context, wire.ShardID, []perm.Encoded) error
}

// Reader reads the records again and again. That takes one small request for each shard while they
// do not change. Only one goroutine may use it.
type Reader struct {
	cluster cluster
	shards  []perm.Table // as they were last read
	merged  perm.Table
	// patience is how much longer than the first shard the others may take.
	patience time.Duration
}

// NewReader returns a reader that has read nothing.
func NewReader(c *client.Client) *Reader { return newReader(extra.Of(c)) }

func newReader(c cluster) *Reader {
	return &Reader{cluster: c, patience: times.LeaderWait}
}

// Read is [Reader.Read] for one time.
func Read(ctx context.Context, c *client.Client) (perm.Table, error) { return NewReader(c).Read(ctx) }

// Read returns the newest records that any shard has, or has had at an earlier call. It does so
// even with an error, which is a [*ShardsError].
func (r *Reader) Read(ctx context.Context) (perm.Table, error) {
	if err := r.cluster.CheckLogin(); err != nil {
		return r.merged, &ShardsError{Failed: []error{err}}
	}
	deadline, stop := context.WithCancel(ctx)
	defer stop()
	var first sync.Once
	var mu sync.Mutex
	timer := time.AfterFunc(time.Hour, stop)
	defer timer.Stop()
	err := r.eachShard(r.cluster.Serving(), func(shard wire.ShardID) error {
		table, err := r.readShard(deadline, shard)
		if err == nil || errors.Is(err, client.ErrDenied) {
			first.Do(func() { timer.Reset(r.patience) })
		}
		if e, ok := errors.AsType[*client.Error](err); ok && ctx.Err() == nil && errors.Is(e.Context, context.Canceled) {
			e.Kind, e.Context = client.ErrUnavailable, nil // nobody has cancelled
		}
		if err != nil || table.Digest() == r.shards[shard].Digest() {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		r.shards[shard], r.merged = table, r.merged.Union(table)
		return nil
	})
	return r.merged, err
}

// readShard returns the table of a shard. If it changes between two pages, each record is at least
// as new as it was at the call.
func (r *Reader) readShard(ctx context.Context, shard wire.ShardID) (perm.Table, error) {
	var records []perm.Record
	old := r.shards[shard]
	for ask := (perm.UsersRequest{Digest: old.Digest()}); ; {
		page, err := r.cluster.UsersPage(ctx, shard, ask)
		if err != nil || page.Digest == old.Digest() {
			return old, err
		}
		for i := range page.Records {
			records, ask.After = append(records, page.Records[i].Record()), page.Records[i].ID
		}
		if !page.More {
			return perm.Table{}.Merge(records...), nil
		}
	}
}

// eachShard calls do for some shards, which ascend, at the same time.
func (r *Reader) eachShard(shards []wire.ShardID, do func(wire.ShardID) error) error {
	for len(r.shards) <= int(shards[len(shards)-1]) {
		r.shards = append(r.shards, perm.Table{})
	}
	errs := make([]error, len(shards))
	var wg sync.WaitGroup
	for i, shard := range shards {
		wg.Go(func() { errs[i] = do(shard) })
	}
	wg.Wait()
	if errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil }); len(errs) > 0 {
		return &ShardsError{Reached: len(shards) - len(errs), Failed: errs}
	}
	return nil
}
