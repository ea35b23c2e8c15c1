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
	"github.com/anodekv/anode/internal/client/link"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
)

const (
	// batchKeys and batchBytes limit one transaction of a restore.
	batchKeys  = 256
	batchBytes = 256 << 10
	// pendingBytes limits the batches that are being filled, one for each shard.
	pendingBytes = 32 << 20
	// workers is how many transactions run at once.
	workers = 8
	// tries is how often a batch is tried. A batch writes only missing keys, so it can be repeated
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
	// Resume allows keys that exist with the value of the dump.
	Resume   bool
	Progress io.Writer
	// Flags are further ones for the command that continues the restore, each followed by a space.
	Flags string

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

// Run restores the dump.
func (r *Restore) Run(ctx context.Context) (Counts, error) {
	selected, err := r.check(ctx)
	if err != nil {
		return Counts{}, err
	}
	w := &restorer{Restore: r, selected: selected}
	err = w.prepare(ctx)
	if err == nil {
		err = w.pass(ctx)
	}
	if err == nil && w.skipped {
		w.owners = true
		err = w.pass(ctx)
	}
	if err != nil {
		return r.counts, r.interrupted(ctx, err)
	}
	return r.counts, nil
}

// check refuses a restore that would mix two sets of data. It returns the slots to restore.
func (r *Restore) check(ctx context.Context) (slots.Set, error) {
	if r.Shard != nil {
		if err := r.awaitOwners(ctx); err != nil {
			return nil, err
		}
		return r.slotsOf(*r.Shard)
	}
	if err := r.checkLevel(ctx); err != nil || r.Resume {
		return slots.All(), err
	}
	return slots.All(), CheckEmpty(ctx, r.DB, r.Timeout)
}

// awaitOwners waits until all shards have confirmed their slots, if some have ever moved. After an
// accepted loss, a shard takes back those that it had released and that nobody has taken.
func (r *Restore) awaitOwners(ctx context.Context) error {
	if !hasMoved(link.Client(r.DB).Layout()) {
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
	for g := range wire.GroupID(l.Shards()) {
		if l.Version(g) != 0 {
			return true
		}
	}
	return false
}

// slotsOf returns the present slots of a shard, if the dump can be one of its cluster.
func (r *Restore) slotsOf(id uint32) (slots.Set, error) {
	l := link.Client(r.DB).Layout()
	owned, all, owners := l.Fact(wire.GroupID(id)).Slots, uint32(l.Shards()), countOwners(l)
	resharded := all != l.Founding().Shards || hasMoved(l)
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

// CheckEmpty returns an error if a cluster has keys.
func CheckEmpty(ctx context.Context, db *client.Client, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	pairs, err := db.Scan(ctx, client.ScanOptions{Start: databases, Limit: 1})
	if err == nil && len(pairs) > 0 {
		err = fmt.Errorf("the cluster is not empty: it has the key %.64q; nothing was written\n"+
			"Hint: --resume continues an interrupted restore, and --shard restores a shard that has lost its data", pairs[0].Key)
	}
	if err != nil {
		return err
	}
	pairs, err = db.Scan(ctx, client.ScanOptions{Start: Owners, End: Elements + "\xff", Limit: 1})
	if err == nil && len(pairs) > 0 {
		err = errors.New("the cluster is not empty: it has elements of deleted Redis keys; nothing was written\n" +
			"Hint: a running Redis server deletes them; try again later")
	}
	return err
}

// interrupted says how to continue.
func (r *Restore) interrupted(ctx context.Context, err error) error {
	progress := fmt.Sprintf("the restore was interrupted after %d of %d keys", r.counts.total(), r.Whole.Pairs)
	switch conflict, conflicts := errors.AsType[conflictError](err); {
	case conflicts:
		return fmt.Errorf("%s: %w\nHint: another client writes to the cluster, or the cluster was never restored from this dump", progress, conflict)
	case ctx.Err() != nil:
		err = ctx.Err()
	}
	again := "anode restore --resume " + r.Flags + r.File.name
	if r.Shard != nil {
		again = fmt.Sprintf("anode restore --shard %d %s", *r.Shard, r.Flags+r.File.name)
	}
	// The error is not wrapped: an unknown outcome of a batch does not matter, because the next
	// restore finds out.
	return fmt.Errorf("%s: %v\nHint: let no clients in until the restore has ended\nHint: to continue, run: %s", progress, err, again)
}

// conflictError means that a key has another value than in the dump.
type conflictError struct{ key string }

func (e conflictError) Error() string {
	return fmt.Sprintf("key %.64q has another value than in the dump", e.key)
}

// restorer collects the keys of a dump in batches, one for each shard, and writes them.
type restorer struct {
	*Restore
	batches  []batch
	selected slots.Set
	workers  *errgroup.Group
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
		w.workers.Go(func() error { return w.write(ctx, pairs) })
	}
	*b = batch{}
}

// write writes a batch in one transaction, and tries again if that can help.
func (w *restorer) write(ctx context.Context, pairs []client.Pair) error {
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
		if !again || try == tries || ctx.Err() != nil {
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
			case existing[i] == nil:
				n.Written++
				err = tx.Put(ctx, p.Key, p.Value, client.ExpiresAt(p.Expires))
			case bytes.Equal(existing[i], p.Value):
				n.Same++
			case w.Shard != nil || w.owners: // a Redis server may have repaired an owner key
				n.Left++
			default:
				err = conflictError{p.Key}
			}
			if err != nil {
				return n, err
			}
		}
		if w.owners {
			err = tx.Put(ctx, restored, []byte(rand.Text()))
		}
		return n, err
	})
}
