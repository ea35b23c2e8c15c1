package command

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/redis/internal/encoding"
)

const (
	// passPause is the time between two passes over the owner keys.
	passPause = 5 * time.Second
	// ownerPause is the pause for each collection that exists. It bounds the load of a pass.
	ownerPause = 200 * time.Microsecond
	// electionTTL is how long the other servers wait for one that has stopped.
	electionTTL = 30 * time.Second
	// cleanWorkers is how many collections are deleted at the same time.
	cleanWorkers = 16
)

// electionKey names the server that cleans up. Servers from before feature level 10 have another
// one, because they do only a part of the work.
var electionKey = encoding.Reserved('l', "clean-up") + "elected"

// allOwners selects the owner keys of both kinds.
var allOwners = client.ScanOptions{Start: encoding.Owners, End: encoding.ExtendedOwners + "\xff"}

var errNotElected = errors.New("another server cleans up")

// CleanUp deletes the elements of collections that were deleted or overwritten, or have expired.
// Every server runs it until its context ends, and one at a time does the work.
//
// The election only saves work. Each delete validates its [verdict], so any number of servers can
// clean up, however late.
func (s *Store) CleanUp(ctx context.Context, log *slog.Logger) {
	cl := newCleaner(s)
	for failing := false; wait.Sleep(ctx, passPause); {
		err := cl.pass(ctx)
		failed := err != nil && !errors.Is(err, errNotElected) && ctx.Err() == nil
		if failed && !failing {
			log.Warn("cannot free the elements of deleted Redis keys; trying again", "error", err)
		}
		failing = failed
	}
}

type cleaner struct {
	*Store
	id      []byte
	elected time.Time
	untidy  []untidySet
	repairs repairs
}

func newCleaner(s *Store) *cleaner {
	return &cleaner{Store: s, id: []byte(rand.Text()), repairs: repairs{generations: s.shardGenerations}}
}

// elect takes or renews the election key.
func (cl *cleaner) elect(ctx context.Context) error {
	if time.Since(cl.elected) < electionTTL/3 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, passPause)
	defer cancel()
	err := cl.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		holder, err := tx.GetAll(ctx, electionKey)
		if err != nil {
			return err
		}
		if holder[0] != nil && !bytes.Equal(holder[0], cl.id) {
			return errNotElected
		}
		return tx.Put(ctx, electionKey, cl.id, client.WithTTL(electionTTL))
	})
	// A full shard refuses the key, and needs the clean-up most.
	if err == nil || errors.Is(err, client.ErrOverloaded) {
		cl.elected, err = time.Now(), nil
	}
	return err
}

// pass looks at each collection once.
func (cl *cleaner) pass(ctx context.Context) error {
	err := cl.eachPage(ctx, allOwners, func(owners []string) error {
		if len(owners) == 0 {
			return nil
		}
		if err := cl.elect(ctx); err != nil {
			return err
		}
		orphans, err := cl.orphans(ctx, owners)
		if err != nil {
			return err
		}
		verdicts, err := cl.condemn(ctx, orphans)
		if err != nil {
			return err
		}
		var workers errgroup.Group
		workers.SetLimit(cleanWorkers)
		for id, v := range verdicts {
			workers.Go(func() error { return cl.free(ctx, v, client.ScanOptions{Prefix: id.Elements()}) })
		}
		if err := workers.Wait(); err != nil {
			return err
		}
		if err := cl.freeDead(ctx, owners); err != nil {
			return err
		}
		wait.Sleep(ctx, time.Duration(len(owners)-len(orphans))*ownerPause)
		return ctx.Err()
	})
	return errors.Join(err, cl.tidy(ctx))
}

// orphans returns the collections without a root. It reads owner keys and roots at one moment,
// because RENAME changes both.
func (cl *cleaner) orphans(ctx context.Context, owners []string) (orphans []encoding.ID, err error) {
	snapshot, err := extra.Of(cl.db).BriefSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	values, err := snapshot.GetAll(ctx, owners...)
	if err != nil {
		return nil, err
	}
	var ids []encoding.ID
	var keys []string
	for i, key := range values {
		if id, ok := encoding.ParseOwner(owners[i]); ok && len(key) > 0 {
			ids, keys = append(ids, id), append(keys, string(key))
		}
	}
	for n := len(keys); len(keys) > 0; {
		n = min(n, len(keys))
		roots, err := snapshot.GetAll(ctx, keys[:n]...)
		if errors.Is(err, client.ErrTooLarge) && n > 1 { // long strings have replaced the roots
			n /= 2
			continue
		}
		if err != nil {
			return nil, err
		}
		for i, value := range roots {
			if root, ok := encoding.DecodeRoot(value); !ok || root.Elements() != ids[i].Elements() {
				orphans = append(orphans, ids[i])
			} else {
				cl.noteUntidy(keys[i], root)
			}
		}
		ids, keys = ids[n:], keys[n:]
	}
	return orphans, nil
}
