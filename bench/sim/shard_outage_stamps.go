package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/mvcc"
)

// Situations of stamps.
const (
	stampForOtherKeys = "stamp of a watch that has served other keys"
	stampRefused      = "stamp of a watch that was refused for another shard"
)

// copiesPerRun is the number of programs that copy the accounts of a healthy shard.
const copiesPerRun = 4

// keyCopy is a copy of the keys with a prefix. Its program takes a stamp, reads the keys, and then
// watches them after the stamp. Transactions that the outage keeps open have stamps on either side
// of that one. The copy must equal the store in the end.
type keyCopy struct {
	prefix, stamp string
	values        map[string]string
}

// planCopies begins copies before and during the outage.
func (h *healthyWatches) planCopies() {
	o := h.o
	for i := range copiesPerRun {
		at := o.begins.Add(o.w.between(0, outageTime))
		if i == 0 {
			at = o.begins.Add(-o.w.between(0, leadTime/10))
		}
		g, source := wire.ShardID(o.w.rand.Intn(int(faultyShard))), wire.ShardID(o.w.rand.Intn(int(faultyShard)+1))
		o.at(max(at, o.w.now), func() { h.reader.Env.Go(func() { h.keepCopy(g, source) }) })
	}
}

// keepCopy copies the accounts of a shard. The stamp is that of the feed at the shard source, or
// else from Client.Stamp.
func (h *healthyWatches) keepCopy(g, source wire.ShardID) {
	o, db, ctx := h.o, h.reader.DB, context.Background()
	c := &keyCopy{prefix: o.tags[g] + "account", values: map[string]string{}}
	ofFeed := source != faultyShard && h.feeds[source].stamp != ""
	var after client.Stamp
	var err error
	if ofFeed {
		after, err = client.ParseStamp(h.feeds[source].stamp)
	} else {
		after, err = db.Stamp(ctx)
	}
	if ofFeed && source != g { // this shard has not reached the stamp, for all that the watch knows
		for _, err = range db.Watch(ctx, client.WatchOptions{Prefix: c.prefix, After: after, Progress: true}) {
			break
		}
		o.c.situations[stampRefused]++
		if !errors.Is(err, client.ErrTooOld) {
			o.w.fail("a watch of %s takes the stamp %v of another shard: %v", c.prefix, after, err)
		}
		return
	}
	if ofFeed {
		o.c.situations[stampForOtherKeys]++
	}
	c.stamp, h.copies = after.String(), append(h.copies, c)
	if err == nil {
		err = c.keep(ctx, db, after)
	}
	o.w.fail("the copy of %s after %v: %v", c.prefix, after, err)
}

// keep reads the keys, and applies their changes until an error.
func (c *keyCopy) keep(ctx context.Context, db *client.Client, after client.Stamp) error {
	pairs, err := db.Scan(ctx, client.ScanOptions{Prefix: c.prefix})
	if err != nil {
		return err
	}
	for _, pair := range pairs {
		c.values[pair.Key] = string(pair.Value)
	}
	for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: c.prefix, After: after}) {
		if err != nil {
			return err
		}
		for _, change := range commit.Changes {
			c.values[change.Key] = string(change.Value)
		}
	}
	return nil
}

// judgeCopies waits until all copies equal the store of a cluster at rest.
func (h *healthyWatches) judgeCopies() (err error) {
	w := h.o.w
	w.run(w.now.Add(outageTime), func() bool {
		err = nil
		for _, c := range h.copies {
			stored := map[string]string{}
			store := h.o.c.shards[h.o.c.shardOf([]byte(c.prefix))][0].engine.Participant().Store()
			for key, v := range store.Ascend([]byte(c.prefix), nil, mvcc.Newest) {
				if strings.HasPrefix(string(key), c.prefix) {
					stored[string(key)] = string(v.Value)
				}
			}
			if !maps.Equal(stored, c.values) {
				maps.DeleteFunc(stored, func(key, value string) bool { return c.values[key] == value })
				err = fmt.Errorf("a read and a watch after the stamp %s have missed %v", c.stamp, stored)
				return false
			}
		}
		return true
	})
	return err
}
