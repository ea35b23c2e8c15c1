package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/slots"
)

// Restore writes the keys of a dump into a cluster.
type Restore struct {
	DB *client.Client // with ReservedKeys
	// File is the dump, and Whole its summary as [File.Verify] has returned it.
	File  *File
	Whole Summary
	// Timeout limits each transaction.
	Timeout time.Duration
	// Shard, if set, limits the restore to the missing keys of the slots that one shard owns when
	// it begins.
	Shard *uint32
	// Intact means that Shard is known never to have lost data.
	Intact bool
	// Resume continues a restore that has left the shards closed.
	Resume   bool
	Progress io.Writer
	// Flags are further ones for the command that continues the restore, each followed by a space.
	Flags string
	// Finish, if set, is called when all keys are written, before the shards open.
	Finish func() error

	mu     sync.Mutex
	counts Counts
}

// Counts is what became of the keys of a dump.
type Counts struct {
	Written uint64 `json:"written"`
	Same    uint64 `json:"same"`    // existed with the value of the dump
	Left    uint64 `json:"left"`    // existed with another value, and kept it
	Expired uint64 `json:"expired"` // have expired, and were not written
	// Renamed counts the Redis collections that exist under another name, and were not written.
	Renamed uint64 `json:"renamed,omitempty"`
}

func (c *Counts) total() uint64 { return c.Written + c.Same + c.Left + c.Expired }

// Run restores the dump. Unless it restores one shard, all shards are closed to other clients from
// before the first write until it has succeeded.
func (r *Restore) Run(ctx context.Context) (_ Counts, err error) {
	if r.Shard != nil {
		err = r.oneShard(ctx)
	} else {
		err = r.whole(ctx)
	}
	return r.counts, err
}

func (r *Restore) oneShard(ctx context.Context) error {
	if err := r.awaitOwners(ctx); err != nil {
		return err
	}
	selected, err := r.slotsOf(*r.Shard)
	if err != nil {
		return err
	}
	if r.Intact && !hasMoved(extra.Of(r.DB).Layout()) { // slots may come from a shard that has lost data
		return r.confirm(ctx, selected, fmt.Sprintf("shard %d has never lost data, so a restore would only bring deleted keys back", *r.Shard))
	}
	if err := r.write(ctx, selected); err != nil {
		return r.interrupted(ctx, err, false)
	}
	return nil
}

func (r *Restore) whole(ctx context.Context) error {
	gates, err := readGates(ctx, r.DB, r.Timeout)
	if err != nil {
		return err
	}
	if gates.wasClosed && !r.Resume {
		return errUnfinished
	}
	// An open cluster with keys may be in use.
	continues := r.Resume && gates.wasClosed
	if !continues {
		err = CheckEmpty(ctx, r.DB, r.Timeout)
	}
	if r.Resume && errors.Is(err, errNotEmpty) {
		return r.confirm(ctx, slots.All(), "there is no interrupted restore to resume, and the cluster is open to clients")
	}
	if err != nil {
		return err
	}
	if err := gates.close(ctx); err != nil {
		return r.interrupted(ctx, err, true)
	}
	err = checkNoKeys(ctx, r.DB, r.Timeout) // a client may have written since the check
	hasKeys := errors.Is(err, errNotEmpty)
	if hasKeys && !continues { // a cluster in use must not stay closed
		return errors.Join(err, gates.open(ctx))
	}
	if err == nil || hasKeys {
		err = r.writeAll(ctx, hasKeys)
	}
	if err == nil {
		err = gates.open(ctx)
	}
	if err != nil && !errors.Is(err, errOtherDump) {
		return r.interrupted(ctx, err, true)
	}
	return err
}

// writeAll writes the keys of all slots, under the marker.
func (r *Restore) writeAll(ctx context.Context, hasKeys bool) error {
	if err := r.mark(ctx, hasKeys); err != nil {
		return err
	}
	if err := r.write(ctx, slots.All()); err != nil {
		return err
	}
	return r.unmark(ctx)
}

// confirm takes the place of a restore that could harm a cluster in use. It closes no shard and
// writes no key. If nothing is left to restore, as when a command is repeated whose last reply was
// lost, it calls Finish. Otherwise it fails with the refusal.
func (r *Restore) confirm(ctx context.Context, selected slots.Set, refusal string) error {
	w := &restorer{Restore: r, selected: selected, readOnly: true}
	err := w.run(ctx)
	if _, differs := errors.AsType[conflictError](err); differs {
		return fmt.Errorf("%s: %w; nothing was written\n%s", refusal, err, emptyHint)
	}
	return err
}

// write writes the keys of some slots, and calls Finish.
func (r *Restore) write(ctx context.Context, selected slots.Set) error {
	w := &restorer{Restore: r, selected: selected}
	if err := w.prepare(ctx); err != nil {
		return err
	}
	return w.run(ctx)
}

// update runs a transaction within the time limit.
func (r *Restore) update(ctx context.Context, fn func(context.Context, *client.Txn) error) error {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	return r.DB.Update(ctx, fn)
}

// awaitOwners waits until all shards have confirmed their slots, if some have ever moved. After an
// accepted loss, a shard takes back those that it had released and that nobody has taken.
func (r *Restore) awaitOwners(ctx context.Context) error {
	if !hasMoved(extra.Of(r.DB).Layout()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.Timeout)
	defer cancel()
	if _, err := r.DB.Snapshot(ctx); err != nil {
		return fmt.Errorf("ask all shards for their slots: %w; nothing was written", err)
	}
	return nil
}

func hasMoved(l *slots.Layout) bool {
	for g := range wire.ShardID(l.Shards()) {
		if l.Version(g) != 0 {
			return true
		}
	}
	return false
}

// slotsOf returns the present slots of a shard, if the dump can be one of its cluster.
func (r *Restore) slotsOf(id uint32) (slots.Set, error) {
	l := extra.Of(r.DB).Layout()
	owned, all, owners := l.Entry(wire.ShardID(id)).Slots, uint32(l.Shards()), countOwners(l)
	resharded := all != l.Bootstrap().Shards || hasMoved(l)
	switch {
	case id >= all:
		return nil, fmt.Errorf("there is no shard %d: the cluster has the shards 0 to %d", id, all-1)
	case r.Whole.Cluster != r.DB.Cluster() || r.Whole.Shards > all || r.Whole.Shards < all && !resharded:
		return nil, fmt.Errorf("--shard needs a dump of the same cluster: the dump is of cluster %d with %d shards, "+
			"and this is cluster %d with %d shards; nothing was written", r.Whole.Cluster, r.Whole.Shards, r.DB.Cluster(), owners)
	case len(owned) == 0:
		return nil, fmt.Errorf("shard %d has no slots; nothing was written\nHint: name the shard that owns the lost keys now; see `anode status`", id)
	}
	return owned, nil
}

// CheckEmpty returns an error if a cluster has keys, or if another restore has not ended.
func CheckEmpty(ctx context.Context, db *client.Client, timeout time.Duration) error {
	err := checkNoKeys(ctx, db, timeout)
	if errors.Is(err, gate.ErrRestoring) {
		return errUnfinished
	}
	return err
}

var errNotEmpty = errors.New("the cluster is not empty")

// emptyHint names no flag, because each that accepts keys could bring deleted ones back.
const emptyHint = "Hint: restore into a new, empty cluster"

func checkNoKeys(ctx context.Context, db *client.Client, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	pairs, err := db.Scan(ctx, client.ScanOptions{Start: databases, Limit: 1})
	if err == nil && len(pairs) > 0 {
		err = fmt.Errorf("%w: it has the key %.64q; nothing was written\n%s", errNotEmpty, pairs[0].Key, emptyHint)
	}
	if err != nil {
		return err
	}
	pairs, err = db.Scan(ctx, client.ScanOptions{Start: Owners, End: Elements + "\xff", Limit: 1})
	if err == nil && len(pairs) > 0 {
		err = fmt.Errorf("%w: it has elements of deleted Redis keys; nothing was written\n"+
			"Hint: a running Redis server deletes them; try again later", errNotEmpty)
	}
	return err
}

// interrupted says how to continue. closed means that shards stay closed to other clients.
func (r *Restore) interrupted(ctx context.Context, err error, closed bool) error {
	progress := fmt.Sprintf("the restore was interrupted after %d of %d keys", r.counts.total(), r.Whole.Pairs)
	state, abandon := "Hint: let no clients in until the restore has ended", ""
	if closed {
		state, abandon = "Note: the shards stay closed to other clients until the restore has ended", "\n"+AbandonHint
	}
	switch conflict, conflicts := errors.AsType[conflictError](err); {
	case conflicts:
		return fmt.Errorf("%s: %w\nHint: another client has written to the cluster, or the cluster was never restored from this dump%s",
			progress, conflict, abandon)
	case ctx.Err() != nil:
		err = ctx.Err()
	case errors.Is(err, gate.ErrOtherRestore), errors.Is(err, gate.ErrRestoring):
		return fmt.Errorf("%s: %v\nHint: `anode status` says whether a restore has to be resumed", progress, err)
	}
	again := "anode restore --resume " + r.Flags + printable.Operands(r.File.name)
	if r.Shard != nil {
		again = fmt.Sprintf("anode restore --shard %d %s", *r.Shard, r.Flags+printable.Operands(r.File.name))
	}
	// The error is not wrapped: an unknown outcome of a batch does not matter, because the next
	// restore finds out.
	return fmt.Errorf("%s: %v\n%s%s\nHint: to continue, run: %s", progress, err, state, abandon, again)
}

// conflictError means that a key of the dump has another value in the cluster, or none.
type conflictError struct {
	key     string
	missing bool
}

func (e conflictError) Error() string {
	if e.missing {
		return fmt.Sprintf("key %.64q of the dump does not exist", e.key)
	}
	return fmt.Sprintf("key %.64q has another value than in the dump", e.key)
}
