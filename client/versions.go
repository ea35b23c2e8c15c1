package client

import (
	"bytes"
	"context"
	"fmt"

	"github.com/anodekv/anode/client/internal/conn"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/slots"
)

// keepVersions records a read that can be validated only while some shards have all later
// tombstones. A transaction that reads the past needs all shards, because it may ask any of them
// next.
func (t *Txn) keepVersions(shards conn.Shards) {
	if t.at != 0 {
		shards = conn.AllShards
	}
	if shards != 0 || t.versions.Counted() {
		t.c.conn.KeepVersions(&t.versions, t.at, shards)
	}
}

// keepVersionsFor records a read of keys. An absent one needs the later tombstones of its shard.
func (t *Txn) keepVersionsFor(keys []string, values []txn.Value, l *slots.Layout) {
	var shards conn.Shards
	for i, key := range keys {
		if !values[i].Found {
			g, _ := l.Of([]byte(key)) // in the present, it has answered
			shards = shards.With(g)
		}
	}
	t.keepVersions(shards)
}

// shardsOf returns the shards that are asked for some pages.
func shardsOf(pages ...coordinator.Page) (shards conn.Shards) {
	for i := range pages {
		shards = shards.With(pages[i].Shard)
	}
	return shards
}

// releaseVersions undoes keepVersions.
func (t *Txn) releaseVersions() { t.c.conn.ReleaseVersions(&t.versions) }

// explainConflict adds ErrTooOld to a conflict if the shard can no longer tell whether the key or
// the range has changed. An empty range fails its validation only then.
func (t *Txn) explainConflict(ctx context.Context, err error) {
	conflict, ok := asError(err)
	if !ok || !isConflict(err) || conflict.Cause != nil || conflict.Key == "" || conflict.Shard < 0 {
		return
	}
	probe, key := coordinator.Part{Shard: wire.ShardID(conflict.Shard)}, []byte(conflict.Key)
	add := func(at txn.Position) {
		probe.Work.Ranges = append(probe.Work.Ranges, txn.Range{Start: key, End: key, At: at})
	}
	if e := t.find(conflict.Key); e != nil && e.read && !e.found {
		add(e.at)
	}
	for _, p := range t.scanned() {
		for _, r := range p.Work.Ranges {
			if p.Shard == probe.Shard && bytes.Equal(r.Start, key) {
				add(r.At)
			}
		}
	}
	if probe.Work.Empty() {
		return
	}
	k := t.c.conn.NewCall(conn.Commit)
	k.Layout, k.Commit.Scanned = t.c.conn.Layout(), []coordinator.Part{probe}
	if _, err := t.c.commit(ctx, k, "", nil); isConflict(err) {
		conflict.Cause = fmt.Errorf("the transaction is %w: the shard has dropped old versions, and cannot tell whether the key has changed", ErrTooOld)
	}
}
