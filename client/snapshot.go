package client

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

// Snapshot shows the database at one timestamp. [Client.Snapshot] and [Client.SnapshotAt] return
// one. It is safe for concurrent use.
type Snapshot struct {
	c *Client
	readTime
	// copies replace the shards that have no leader.
	copies []Copy
	brief  bool // see [clientExtras.BriefSnapshot]
}

// Snapshot returns a view of the database at the current timestamp. It contains everything that was
// acknowledged before the call, and may contain some of what commits during the call. It needs no
// validation and never conflicts with writers, so it suits long scans.
//
// The shards determine the timestamp together. The snapshot has whole transactions, whatever their
// clocks show. But if their clocks differ, it can have a write that was made during the call, and
// lack an earlier write of another client. So it is serializable, but not strictly serializable
// like [Client.View].
//
// Shards keep its values while a scan of it runs, and for 30 s after each read. If they need the
// memory, or later, reads can fail with [ErrTooOld].
func (c *Client) Snapshot(ctx context.Context) (*Snapshot, error) { return c.SnapshotWith(ctx, nil) }

// SnapshotWith is [Client.Snapshot] with copies in place of the shards that have no leader.
// [Client.Copies] finds them. The copies show older data than the other shards. Only
// [Snapshot.Scan] reads them. It fails if one of these shards has a leader again.
func (c *Client) SnapshotWith(ctx context.Context, copies []Copy) (*Snapshot, error) {
	if len(copies) > 0 {
		return c.snapshotBeside(ctx, copies)
	}
	s, err := clientExtras{c}.BriefSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	s.brief = false
	s.used()
	return s, nil
}

// BriefSnapshot is [Client.Snapshot] for a snapshot that is read at once, or never. Shards keep its
// versions only while it is read. With ordinary snapshots, periodic background work would make them
// keep old versions all the time.
func (c clientExtras) BriefSnapshot(ctx context.Context) (*Snapshot, error) {
	now, err := c.timestamp(ctx, "snapshot", slots.All())
	if err != nil {
		return nil, err
	}
	return &Snapshot{c: c.Client, readTime: readTime{at: now.at.Time}, brief: true}, nil
}

// KeepVersions lets all shards keep the versions of a brief snapshot between its reads, too, until
// release is called.
func (c clientExtras) KeepVersions(s *Snapshot) (release func()) {
	reader := &conn.Reader{Bounded: true}
	c.conn.KeepVersions(reader, s.at, conn.AllShards)
	return func() { c.conn.ReleaseVersions(reader) }
}

// snapshotBeside returns a snapshot with a timestamp of the shards that have no copy.
func (c *Client) snapshotBeside(ctx context.Context, copies []Copy) (*Snapshot, error) {
	for {
		s := &Snapshot{c: c, copies: copies, readTime: readTime{at: lastWrite(copies)}}
		l, shards := c.holders(ctx, slots.All(), 0)
		if shards = slices.DeleteFunc(shards, func(shard wire.ShardID) bool { return hasCopy(copies, shard) }); len(shards) == 0 {
			for shard := range wire.ShardID(l.Shards()) { // an earlier time would need former owners, too
				s.at = max(s.at, txn.Timestamp(l.Entry(shard).Changed)+1)
			}
			return s, nil
		}
		now, err := c.timestampAt(ctx, "snapshot", l, shards)
		if s.at = now.at.Time; err == nil {
			return s, nil
		}
		if !hasKind(err, errMoved) {
			return nil, err
		}
	}
}

// timestamp returns a stamp after everything that was acknowledged in some slots.
func (c *Client) timestamp(ctx context.Context, op string, of slots.Set) (now Stamp, err error) {
	err = c.withLayout(ctx, op, func(l *slots.Layout) error {
		shards, err := l.Owners(of)
		if err == nil {
			now, err = c.timestampAt(ctx, op, l, shards)
		}
		return err
	})
	return now, err
}

// timestampAt returns a stamp after everything that some shards of a layout have acknowledged.
func (c *Client) timestampAt(ctx context.Context, op string, l *slots.Layout, shards []wire.ShardID) (now Stamp, err error) {
	err = c.retryTimestamp(ctx, op, func(ctx context.Context) (err error) {
		k := c.conn.NewCall(conn.Timestamp)
		k.Layout, k.Timestamp.Shards = l, shards
		now, err = c.commitTimestamp(ctx, op, k)
		return err
	})
	return now, err
}

// retryTimestamp retries the call for a timestamp while it fails because a shard has a new leader,
// or keys are locked.
func (c *Client) retryTimestamp(ctx context.Context, op string, try func(context.Context) error) error {
	return c.retry(ctx, Op{Name: op}, options{}, nil, func(ctx context.Context) (again bool, err error) {
		err = try(ctx)
		if e, _ := asError(err); isConflict(err) {
			e.Kind, again = ErrUnavailable, ctx.Err() == nil
		}
		return again, err
	})
}

// commitTimestamp makes a call for a timestamp. It writes nothing, so an unknown outcome is a
// conflict.
func (c *Client) commitTimestamp(ctx context.Context, op string, k *conn.Call) (Stamp, error) {
	if err := c.do(ctx, k, op, ""); err != nil {
		return Stamp{}, err
	}
	defer c.conn.Release(k)
	if k.Done.Result == coordinator.ResultCommitted {
		return c.newStamp(txn.EndOf(k.Done.Time), k.Done.Watch.Shards), nil
	}
	e := c.failureOf(ctx, k, op, "")
	if hasKind(e, ErrOutcomeUnknown) {
		if e.Kind = ErrConflict; ctx.Err() != nil || c.conn.Ended() != nil {
			e.Kind = ErrUnavailable
		}
	}
	return Stamp{}, c.blameEnd(e)
}

// SnapshotAt returns a view of the database at a time of day. It shows all transactions that
// committed up to then, and no others. Like [Client.Snapshot] it never conflicts with writers.
//
// SnapshotAt promises less than Snapshot. Commit timestamps come from the clocks of the shards'
// nodes, not from the clock of this machine; [Client.Now] returns the time by those clocks. A
// transaction that was acknowledged before the call, even one of this client, may have a later
// commit timestamp and be missing. So the view is serializable, but not strictly. If the time is
// ahead of the shards' clocks, reads wait.
//
// If the clocks of most nodes of a shard were wrong, the shard cannot tell what it held at a time
// of day. Reads then fail with [ErrClock], until the time that these clocks showed has passed.
func (c *Client) SnapshotAt(t time.Time) *Snapshot {
	return &Snapshot{c: c, readTime: readTime{max(1, txn.Timestamp(t.UnixNano())), true}}
}

// Time returns the timestamp that the snapshot shows, by the clocks of the shards.
func (s *Snapshot) Time() time.Time { return time.Unix(0, int64(s.at)) }

// Get returns the value of a key, or [ErrNotFound] if the key did not exist.
func (s *Snapshot) Get(ctx context.Context, key string) ([]byte, error) {
	values, err := s.GetAll(ctx, key)
	if err != nil {
		return nil, err
	}
	if values[0] == nil {
		return nil, newError("get", key, ErrNotFound, nil)
	}
	return values[0], nil
}

// GetAll returns the values of several keys, in the same order. The value of a key that did not
// exist is nil.
func (s *Snapshot) GetAll(ctx context.Context, keys ...string) ([][]byte, error) {
	return readSnapshot(s, func(t *Txn) ([][]byte, error) { return t.GetAll(ctx, keys...) })
}

// Count returns how many keys [Snapshot.Scan] would return. See [Txn.Count] for what it costs.
func (s *Snapshot) Count(ctx context.Context, of ScanOptions) (int64, error) {
	return readSnapshot(s, func(t *Txn) (int64, error) {
		t.keepVersions(conn.AllShards)
		return t.Count(ctx, of)
	})
}

// readSnapshot makes one read of a snapshot.
func readSnapshot[T any](s *Snapshot, read func(*Txn) (T, error)) (T, error) {
	t := s.begin()
	defer t.releaseVersions()
	result, err := read(t)
	if err == nil {
		s.used()
	}
	return result, err
}

// used keeps the versions of the snapshot until it counts as forgotten.
func (s *Snapshot) used() {
	if !s.brief {
		s.c.conn.KeepVersions(&conn.Reader{}, s.at, conn.AllShards)
	}
}

// begin returns a transaction that reads at the snapshot's timestamp. It needs no commit.
func (s *Snapshot) begin() *Txn {
	t := &Txn{c: s.c, readOnly: true, buffer: buffer{readTime: s.readTime}, versions: conn.Reader{Bounded: true}}
	return t.linked()
}

// Scan returns the keys of a range in order, from all shards. Use it like [Txn.Scan]. An error is
// the last element. The values share their memory, see [Pair].
func (s *Snapshot) Scan(ctx context.Context, opts ScanOptions) iter.Seq2[Pair, error] {
	return func(yield func(Pair, error) bool) {
		t := s.begin()
		defer t.releaseVersions()
		t.keepVersions(conn.AllShards)
		if err := t.scan(ctx, &opts, s.copies, yield); err != nil {
			yield(Pair{}, err)
			return
		}
		s.used()
	}
}
