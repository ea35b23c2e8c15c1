package dump

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/txn/gate"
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

// pass selects the keys that one reading of the file writes. The order of the passes keeps each
// Redis collection either absent or whole.
type pass uint8

const (
	// elementPass comes first, because a Redis server keeps its replies until a root changes.
	elementPass pass = iota
	// mainPass writes the roots, and all keys that belong to no collection.
	mainPass
	// ownerPass comes last: a Redis server that finds an owner key without a root deletes the
	// elements.
	ownerPass
)

func passOf(key string) pass {
	switch {
	case isOwner(key):
		return ownerPass
	case strings.HasPrefix(key, Elements):
		return elementPass
	}
	return mainPass
}

// restorer collects the keys of a dump in batches, one for each shard, and writes them.
type restorer struct {
	*Restore
	batches  []batch
	selected slots.Set
	workers  *errgroup.Group
	// readOnly makes a missing key a conflict.
	readOnly bool
	// pass is the one under way.
	pass pass
	// collections has those that may exist in the cluster, by their generations.
	collections map[string]*collection
}

type batch struct {
	pairs []client.Pair
	bytes int
}

// run writes the keys, and calls Finish.
func (w *restorer) run(ctx context.Context) error {
	for w.pass = elementPass; w.pass <= ownerPass; w.pass++ {
		if err := w.writePass(ctx); err != nil {
			return err
		}
	}
	if w.Finish == nil {
		return nil
	}
	return w.Finish()
}

// writePass reads the file, and waits until the keys of the pass are written.
func (w *restorer) writePass(ctx context.Context) error {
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
		if w.pass != mainPass && pair.Key >= elementsEnd {
			break // owner keys and elements are at the start of the file
		}
		if passOf(pair.Key) != w.pass {
			continue
		}
		if at := in.Expires(); at != 0 {
			pair.Expires = time.Unix(0, int64(at))
		}
		w.add(ctx, pair)
		if n%progressKeys == 0 && w.pass != ownerPass {
			fmt.Fprintf(w.Progress, "%d of %d keys\n", n, w.Whole.Pairs)
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for i := range w.batches {
		w.send(ctx, &w.batches[i])
	}
	if w.pass == mainPass && in.Summary().Sum != w.Whole.Sum {
		return errors.New("the file has changed while it was read")
	}
	return nil
}

func (w *restorer) add(ctx context.Context, p client.Pair) {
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
		if !again || errors.Is(err, gate.ErrRestoring) || try == tries || ctx.Err() != nil {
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
			case w.Shard != nil || w.pass == ownerPass: // a Redis server may have repaired an owner key
				n.Left++
			default:
				err = conflictError{key: p.Key}
			}
			if err != nil {
				return n, err
			}
		}
		if w.pass == ownerPass && !w.readOnly {
			err = tx.Put(ctx, restored, []byte(rand.Text()))
		}
		return n, err
	})
}
