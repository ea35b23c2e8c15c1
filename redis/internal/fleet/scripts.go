package fleet

import (
	"context"
	"errors"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
)

// scriptsKey has the bytes of all stored scripts, and precedes the SHA-1 in the key of each. They
// are outside of what the mirrors copy, because a server reads only the scripts that it needs.
var scriptsKey = encoding.Reserved('l', "scripts")

const (
	// maxScriptBytes bounds the stored scripts, because every user may load some. Each counts
	// scriptOverhead more. A script that does not fit replaces all others.
	maxScriptBytes = 4 << 20
	scriptOverhead = 1 << 10
)

// HasPeers reports whether this server knows of others.
func (f *Fleet) HasPeers() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.mirror.peers) > 0
}

// StoreScript stores a script for all servers, also for those that start later.
func (f *Fleet) StoreScript(ctx context.Context, sha string, source []byte) error {
	return f.DB.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		values, err := tx.GetAll(ctx, scriptsKey, scriptsKey+sha)
		if err != nil || values[1] != nil {
			return err
		}
		taken, size := number(values[0], 0), uint64(len(source)+scriptOverhead)
		if taken+size > maxScriptBytes {
			taken, err = 0, deleteScripts(ctx, tx)
		}
		return errors.Join(err, tx.Put(ctx, scriptsKey, numbers(taken+size)), tx.Put(ctx, scriptsKey+sha, source))
	})
}

// Script returns the source of a stored script, or [client.ErrNotFound].
func (f *Fleet) Script(ctx context.Context, sha string) ([]byte, error) {
	return f.DB.Get(ctx, scriptsKey+sha)
}

// DeleteScripts deletes all stored scripts.
func (f *Fleet) DeleteScripts(ctx context.Context) error { return f.DB.Update(ctx, deleteScripts) }

func deleteScripts(ctx context.Context, tx *client.Txn) error {
	for pair, err := range tx.Scan(ctx, client.ScanOptions{Prefix: scriptsKey}) {
		if err == nil {
			err = tx.Delete(ctx, pair.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
