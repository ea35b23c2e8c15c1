package dump

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/private"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/slots"
)

const (
	// batchKeys and batchBytes limit one transaction of a restore.
	batchKeys  = 256
	batchBytes = 256 << 10
	// pendingBytes limits the batches that are being filled, one for each shard.
	pendingBytes = 32 << 20
	// workers is how many transactions run at once.
	workers = 8
	// tries is how often a batch is tried. A batch writes only missing keys, so it can be retried
	// even if its outcome is unknown.
	tries = 5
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
	// Resume continues a restore that has left the shards closed.
	Resume   bool
	Progress io.Writer
	// Flags are further ones for the command that continues the restore, each followed by a space.
	Flags string
	// Finish, if set, is called when all keys are written, before the shards open.
	Finish func() error
	// Warn, if set, is told that the shards cannot be closed.
	Warn func(text string)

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
	// An open cluster with keys may be in use. Without gates, only the user can tell.
	continues := r.Resume && (gates.wasClosed || !gates.exist())
	if !continues {
		err = CheckEmpty(ctx, r.DB, r.Timeout)
	}
	if r.Resume && errors.Is(err, errNotEmpty) {
		return r.confirm(ctx)
	}
	if err != nil {
		return err
	}
	if !gates.exist() && r.Warn != nil {
		r.Warn(fmt.Sprintf("the cluster is at feature level %d, and closes its shards for a restore only from level %d on: "+
			"let no clients in until the restore has ended", gates.level, feature.Gate))
	}
	if err := gates.close(ctx); err != nil {
		return r.interrupted(ctx, err, true)
	}
	if !continues { // a client may have written since the check
		err = checkNoKeys(ctx, r.DB, r.Timeout)
	}
	if err == nil {
		err = r.write(ctx, slots.All())
	}
	if errors.Is(err, errNotEmpty) { // a cluster in use must not stay closed
		return errors.Join(err, gates.open(ctx))
	}
	if err == nil {
		err = gates.open(ctx)
	}
	if err != nil {
		return r.interrupted(ctx, err, gates.exist())
	}
	return nil
}

// confirm resumes a restore that has ended, perhaps without its user hearing of that. It closes no
// shard and writes no key. If the cluster has all keys of the dump, it calls Finish.
func (r *Restore) confirm(ctx context.Context) error {
	w := &restorer{Restore: r, selected: slots.All(), readOnly: true}
	err := w.run(ctx)
	if _, differs := errors.AsType[conflictError](err); differs {
		return fmt.Errorf("there is no interrupted restore to resume: the cluster is open to clients, and %w; nothing was written\n%s", err, emptyHint)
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

// awaitOwners waits until all shards have confirmed their slots, if some have ever moved. After an
// accepted loss, a shard takes back those that it had released and that nobody has taken.
func (r *Restore) awaitOwners(ctx context.Context) error {
	if !hasMoved(private.Client(r.DB).Layout()) {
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
	l := private.Client(r.DB).Layout()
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
	if errors.Is(err, private.ErrRestoring) {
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
	case errors.Is(err, private.ErrOtherRestore), errors.Is(err, private.ErrRestoring):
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

// restorer collects the keys of a dump in batches, one for each shard, and writes them.
type restorer struct {
	*Restore
	batches  []batch
	selected slots.Set
	workers  *errgroup.Group
	// readOnly makes a missing key a conflict.
	readOnly bool
	// owners selects the second pass, which writes the owner keys that the first one has skipped.
	// A Redis server that found one before its root would delete the elements.
	owners, skipped bool
	// collections has those that may exist in the cluster, by their generations.
	collections map[string]*collection
}

type batch struct {
	pairs []client.Pair
	bytes int
}

// run writes the keys, and calls Finish.
func (w *restorer) run(ctx context.Context) error {
	err := w.pass(ctx)
	if err == nil && w.skipped {
		w.owners = true
		err = w.pass(ctx)
	}
	if err == nil && w.Finish != nil {
		err = w.Finish()
	}
	return err
}

// pass reads the file once, and waits until its keys are written.
func (w *restorer) pass(ctx context.Context) error {
	w.workers, ctx = errgroup.WithContext(ctx)
	w.workers.SetLimit(workers)
	err := w.read(ctx, w.File.fromStart())
	// If a worker has failed, the reader fails as well. The error of the worker is the cause.
	return cmp.Or(w.workers.Wait(), err)
}

// read reads the file and hands the batches to the workers.
func (w *restorer) read(ctx context.Context, f io.Reader) error {
	in, err := NewReader(f)
	if err != nil {
		return err
	}
	for n := 1; ctx.Err() == nil; n++ {
		key, value, err := in.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		pair := client.Pair{Key: string(key), Value: value}
		if at := in.Expires(); at != 0 {
			pair.Expires = time.Unix(0, int64(at))
		}
		w.add(ctx, pair)
		if n%progressKeys == 0 && !w.owners {
			fmt.Fprintf(w.Progress, "%d of %d keys\n", n, w.Whole.Pairs)
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for i := range w.batches {
		w.send(ctx, &w.batches[i])
	}
	if in.Summary().Sum != w.Whole.Sum {
		return errors.New("the file has changed while it was read")
	}
	return nil
}

func (w *restorer) add(ctx context.Context, p client.Pair) {
	if isOwner(p.Key) != w.owners {
		w.skipped = true
		return
	}
	if !w.admit(&p) {
		return
	}
	// If the key moves before it is written, its batch is a transaction over several shards.
	id := int(w.DB.ShardOf(p.Key))
	for id >= len(w.batches) {
		w.batches = append(w.batches, batch{})
	}
	b := &w.batches[id]
	b.pairs = append(b.pairs, p)
	b.bytes += len(p.Key) + len(p.Value)
	if len(b.pairs) == batchKeys || b.bytes >= min(batchBytes, pendingBytes/len(w.batches)) {
		w.send(ctx, b)
	}
}

// send hands a batch to a worker. It blocks while all workers are busy.
func (w *restorer) send(ctx context.Context, b *batch) {
	if pairs := b.pairs; len(pairs) > 0 {
		w.workers.Go(func() error { return w.writeBatch(ctx, pairs) })
	}
	*b = batch{}
}

// writeBatch writes a batch in one transaction, and tries again if that can help.
func (w *restorer) writeBatch(ctx context.Context, pairs []client.Pair) error {
	for try := 1; ; try++ {
		counts, err := w.writeOnce(ctx, pairs)
		if err == nil {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.counts.Written += counts.Written
			w.counts.Same += counts.Same
			w.counts.Left += counts.Left
			w.counts.Expired += counts.Expired
			return nil
		}
		again := errors.Is(err, client.ErrOutcomeUnknown) || errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrOverloaded)
		if !again || errors.Is(err, private.ErrRestoring) || try == tries || ctx.Err() != nil {
			return err
		}
	}
}

func (w *restorer) writeOnce(ctx context.Context, pairs []client.Pair) (Counts, error) {
	ctx, cancel := context.WithTimeout(ctx, w.Timeout)
	defer cancel()
	keys := make([]string, len(pairs))
	for i := range pairs {
		keys[i] = pairs[i].Key
	}
	return client.UpdateValue(ctx, w.DB, func(ctx context.Context, tx *client.Txn) (n Counts, err error) {
		existing, err := tx.GetAll(ctx, keys...)
		if err != nil {
			return n, err
		}
		now, err := w.DB.NowFor(ctx, keys[0])
		if err != nil {
			return n, err
		}
		for i, p := range pairs {
			switch {
			case !p.Expires.IsZero() && !p.Expires.After(now):
				n.Expired++
			case existing[i] == nil && w.readOnly:
				err = conflictError{key: p.Key, missing: true}
			case existing[i] == nil:
				n.Written++
				err = tx.Put(ctx, p.Key, p.Value, client.ExpiresAt(p.Expires))
			case bytes.Equal(existing[i], p.Value):
				n.Same++
			case w.Shard != nil || w.owners: // a Redis server may have repaired an owner key
				n.Left++
			default:
				err = conflictError{key: p.Key}
			}
			if err != nil {
				return n, err
			}
		}
		if w.owners && !w.readOnly {
			err = tx.Put(ctx, restored, []byte(rand.Text()))
		}
		return n, err
	})
}
