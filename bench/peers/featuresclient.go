package main

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strconv"
	"time"

	anode "github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/lock"
	"github.com/anodekv/anode/client/tuple"
)

// call is an operation of the Go client. All callers share one client.
type call struct {
	*caller
	ctx context.Context
	db  *anode.Client
}

// clientRow has the calls that it names, and the template with which Redis comes closest to them.
type clientRow struct {
	data         sizes
	callers      int
	name, theirs string
	ours         side
}

const lockWithRedis = "SET $tmp me NX PX 60000 ; DEL $tmp"

var hour = anode.WithTTL(time.Hour)

var clientRows = []clientRow{
	{texts, featureCallers, "Client.Get", "GET $key", calling(call.get)},
	{texts.small(), 1, "Client.Get", "GET $key", calling(call.get)},
	{texts, featureCallers, "Client.Put", "SET $key $value", calling(call.put)},
	{texts.small(), 1, "Client.Put", "SET $key $value", calling(call.put)},
	{expiring, featureCallers, "Client.Put with client.WithTTL", "SETEX $key 3600 $value", calling(func(c call) error {
		return c.db.Put(c.ctx, c.key, c.value(), hour)
	})},
	{texts, featureCallers, "Client.Lookup", "GET $key", calling(func(c call) error { return errOf(c.db.Lookup(c.ctx, c.key)) })},
	{texts, featureCallers, "Client.GetMulti of 10", "MGET 10*$any", calling(func(c call) error {
		return errOf(c.db.GetMulti(c.ctx, c.keys(10)...))
	})},
	{texts.small(), featureCallers, "Client.GetMulti of 1000", "MGET 1000*$any", calling(func(c call) error {
		return errOf(c.db.GetMulti(c.ctx, c.keys(1000)...))
	})},
	{texts, featureCallers, "Client.Delete ; Client.PutIfAbsent", "DEL $key ; SETNX $key $value", calling(func(c call) error {
		return cmp.Or(c.db.Delete(c.ctx, c.key), errOf(c.db.PutIfAbsent(c.ctx, c.key, c.value())))
	})},
	{texts, featureCallers, "Client.Get ; Client.CompareAndSwap", "GET $key ; EVALSHA $swapSHA 1 $key $value", calling(func(c call) error {
		old, err := c.db.Get(c.ctx, c.key)
		return cmp.Or(err, errOf(c.db.CompareAndSwap(c.ctx, c.key, old, c.value())))
	})},
	{texts, featureCallers, "Client.Put ; Client.Append", "SET $tmp $value ; APPEND $tmp $value", calling(func(c call) error {
		return cmp.Or(c.db.Put(c.ctx, c.tmp, c.value()), c.db.Append(c.ctx, c.tmp, c.value()))
	})},
	{numbers, featureCallers, "Client.Add", "INCR $key", calling(func(c call) error { return errOf(c.db.Add(c.ctx, c.key, 1)) })},
	{numbers, featureCallers, "Client.AddWithin", "INCR $key", calling(func(c call) error {
		return errOf(c.db.AddWithin(c.ctx, c.key, 1, -1e9, 1e9))
	})},
	{numbers, featureCallers, "Client.AddExpiring", "INCR $tmp & EXPIRE $tmp 3600 NX", calling(func(c call) error {
		return errOf(c.db.AddExpiring(c.ctx, c.tmp, 1, hour))
	})},
	{texts, featureCallers, "Client.Scan of 10", "MGET 10*$any", calling(func(c call) error {
		return errOf(c.db.Scan(c.ctx, anode.ScanOptions{Prefix: c.data.name, Start: c.key, Limit: 10}))
	})},
	{texts.small(), 1, "Client.Scan of 10240", "MGET 10240*$any", calling(func(c call) error {
		return errOf(c.db.Scan(c.ctx, anode.ScanOptions{Prefix: c.data.name}))
	})},
	{texts.small(), featureCallers, "Client.Count of 100", "KEYS $pattern", calling(func(c call) error { return errOf(c.db.Count(c.ctx, c.prefix())) })},
	{texts.small(), 1, "Client.Count of 10240", "KEYS string-small/*", calling(func(c call) error { return errOf(c.db.Count(c.ctx, c.data.name)) })},
	{texts.small(), 1, "Client.Walk of 10240, Txn.Put of each", "MGET 10240*$any ; MSET 10240*$any,$value", calling(func(c call) error {
		return errOf(c.db.Walk(c.ctx, anode.ScanOptions{Prefix: c.data.name}, func(ctx context.Context, tx *anode.Txn, batch []anode.Pair) (err error) {
			for _, pair := range batch {
				err = cmp.Or(err, tx.Put(ctx, pair.Key, pair.Value))
			}
			return err
		}))
	})},
	{texts.small(), featureCallers, "tuple.Pack, tuple.Unpack, Client.Put", "SET $tmp $value", calling(func(c call) error {
		var name string
		key := tuple.Pack(c.key, time.Time{}, 1)
		return cmp.Or(tuple.Unpack(key, &name, nil, nil), c.db.Put(c.ctx, c.tmp, []byte(key)))
	})},
	{texts.small(), 1, "Txn.Put of 1000 ; Client.DeletePrefix", "SELECT 2 & MSET 1000*$new,$value ; FLUSHDB", calling(func(c call) error {
		return cmp.Or(c.putAll(1000, func(i int) string { return c.tmp + strconv.Itoa(i) }), errOf(c.db.DeletePrefix(c.ctx, c.tmp)))
	})},

	{texts, featureCallers, "Client.Update, Txn.Get, Txn.Put", "EVALSHA $swapSHA 1 $key $value", updating(func(c call, tx *anode.Txn) error {
		return cmp.Or(errOf(tx.Get(c.ctx, c.key)), tx.Put(c.ctx, c.key, c.value()))
	})},
	{texts.small(), featureCallers, "Client.Update of one hot key with client.Pipelined", "EVALSHA $swapSHA 1 string-small/000000 $value", calling(func(c call) error {
		return c.db.Update(c.ctx, func(ctx context.Context, tx *anode.Txn) error {
			return cmp.Or(errOf(tx.Get(ctx, c.data.key(0))), tx.Put(ctx, c.data.key(0), c.value()))
		}, anode.Pipelined())
	})},
	{texts, featureCallers, "Txn.Put of 10", "MSET 10*$any,$value", calling(func(c call) error {
		return c.putAll(10, func(int) string { return c.anyKey() })
	})},
	{texts.small(), featureCallers, "Txn.Lookup, Txn.Require, Txn.Put", "WATCH $key & GET $key ; MULTI & SET $key $value & EXEC", updating(func(c call, tx *anode.Txn) error {
		pair, err := tx.Lookup(c.ctx, c.key)
		return cmp.Or(err, tx.Require(c.ctx, c.key, pair.Version), tx.Put(c.ctx, c.key, c.value()))
	})},
	{numbers, featureCallers, "Txn.Add, Txn.AddWithin, Txn.AddExpiring", "MULTI & INCR one-counter & INCR $key & INCR $tmp & EXPIRE $tmp 3600 NX & EXEC", updating(func(c call, tx *anode.Txn) error {
		return cmp.Or(tx.Add(c.ctx, "one-counter", 1), tx.AddWithin(c.ctx, c.key, 1, -1e9, 1e9), tx.AddExpiring(c.ctx, c.tmp, 1, hour))
	})},
	{texts.small(), featureCallers, "Txn.PutIfAbsent, Txn.Append ; Txn.Delete", "MULTI & SETNX $tmp v & APPEND $tmp $value & EXEC ; DEL $tmp", calling(func(c call) error {
		return cmp.Or(
			c.update(func(tx *anode.Txn) error {
				return cmp.Or(tx.PutIfAbsent(c.ctx, c.tmp, []byte("v")), tx.Append(c.ctx, c.tmp, c.value()))
			}),
			c.update(func(tx *anode.Txn) error { return tx.Delete(c.ctx, c.tmp) }))
	})},
	{texts.small(), featureCallers, "Client.Get ; Client.Begin, Txn.CompareAndSwap, Txn.Commit", "GET $key ; EVALSHA $swapSHA 1 $key $value", calling(func(c call) error {
		old, err := c.db.Get(c.ctx, c.key)
		tx := c.db.Begin()
		return cmp.Or(err, tx.CompareAndSwap(c.ctx, c.key, old, c.value()), tx.Commit(c.ctx))
	})},
	{texts, featureCallers, "Client.View, Txn.GetAll of 10", "MGET 10*$any", viewing(func(c call, tx *anode.Txn) error {
		return errOf(tx.GetAll(c.ctx, c.keys(10)...))
	})},
	{texts.small(), featureCallers, "Client.View with client.Staleness, Txn.GetAll of 10", "MGET 10*$any", viewing(func(c call, tx *anode.Txn) error {
		return errOf(tx.GetAll(c.ctx, c.keys(10)...))
	}, anode.Staleness(50*time.Millisecond))},
	{expiring, featureCallers, "Txn.Expires", "PEXPIRETIME $key", viewing(func(c call, tx *anode.Txn) error { return errOf(tx.Expires(c.ctx, c.key)) })},
	{texts, featureCallers, "Txn.Scan of 100", "MGET 100*$any", viewing(func(c call, tx *anode.Txn) error {
		return drain(tx.Scan(c.ctx, anode.ScanOptions{Prefix: c.prefix()}))
	})},
	{texts, featureCallers, "Txn.LookupAll of 10", "MGET 10*$any", viewing(func(c call, tx *anode.Txn) error {
		return errOf(tx.LookupAll(c.ctx, c.keys(10)...))
	})},
	{texts.small(), featureCallers, "Txn.Count of 100", "KEYS $pattern", viewing(func(c call, tx *anode.Txn) error {
		return errOf(tx.Count(c.ctx, anode.ScanOptions{Prefix: c.prefix()}))
	})},

	{texts.small(), featureCallers, "Client.Snapshot ; Snapshot.Get ; Snapshot.Lookup ; Snapshot.GetAll of 10", "GET $key ; GET $any ; MGET 10*$any", calling(func(c call) error {
		s, err := c.db.Snapshot(c.ctx)
		if err != nil {
			return err
		}
		return cmp.Or(errOf(s.Get(c.ctx, c.key)), errOf(s.Lookup(c.ctx, c.anyKey())), errOf(s.GetAll(c.ctx, c.keys(10)...)))
	})},
	{texts.small(), featureCallers, "Client.Snapshot ; Snapshot.LookupAll of 10 ; Snapshot.Count of 100", "MGET 10*$any ; KEYS $pattern", calling(func(c call) error {
		s, err := c.db.Snapshot(c.ctx)
		if err != nil {
			return err
		}
		return cmp.Or(errOf(s.LookupAll(c.ctx, c.keys(10)...)), errOf(s.Count(c.ctx, anode.ScanOptions{Prefix: c.prefix()})))
	})},
	{texts, featureCallers, "Client.Now, Client.SnapshotAt, Snapshot.Scan of 100", "MGET 100*$any", calling(func(c call) error {
		now, err := c.db.Now(c.ctx)
		return cmp.Or(err, drain(c.db.SnapshotAt(now).Scan(c.ctx, anode.ScanOptions{Prefix: c.prefix()})))
	})},
	{texts, featureCallers, "Client.Put until Client.Watch yields it", "PUBLISH $tmp $value", watching},
	{texts, featureCallers, "Client.Follow until it has 100 keys", "MGET 100*$any", calling(func(c call) error {
		return first(c.db.Follow(c.ctx, anode.WatchOptions{Prefix: c.prefix()}))
	})},
	{texts.small(), featureCallers, "Client.Stamp", "TIME", calling(func(c call) error { return errOf(c.db.Stamp(c.ctx)) })},
	{texts.small(), featureCallers, "Client.Ping", "PING", calling(func(c call) error { return c.db.Ping(c.ctx) })},

	{texts.small(), featureCallers, "lock.Acquire ; Lock.Release", lockWithRedis, calling(func(c call) error {
		l, err := lock.Acquire(c.ctx, c.db, c.tmp, time.Minute)
		if err != nil {
			return err
		}
		return l.Release()
	})},
	{texts.small(), featureCallers, "lock.TryAcquire ; Lock.SetValue ; lock.Leader ; Lock.Guard, Txn.Put ; Lock.Unlock",
		"SET $tmp me NX PX 60000 ; SET $tmp $value XX KEEPTTL ; GET $tmp ; EVALSHA $swapSHA 1 $key $value ; DEL $tmp", calling(func(c call) error {
			l, err := lock.TryAcquire(c.ctx, c.db, c.tmp, "me", time.Minute)
			if err != nil {
				return err
			}
			write := func(tx *anode.Txn) error { return cmp.Or(l.Guard(c.ctx, tx), tx.Put(c.ctx, c.key, c.value())) }
			return cmp.Or(l.SetValue(c.ctx, string(c.value())), errOf(lock.Leader(c.ctx, c.db, c.tmp)), c.update(write), l.Unlock())
		})},
}

func clientFeatures() (all []feature) {
	for _, row := range clientRows {
		for _, data := range row.data {
			all = append(all, feature{"go", row.name, data, row.callers, row.ours, sending(atRedis, row.theirs), "`" + row.theirs + "`"})
		}
	}
	return all
}

// calling is the side that uses the Go client.
func calling(do func(call) error) side {
	return func(ctx context.Context, b *testbed, c *caller) (operation, error) {
		return func() error { c.next(); return do(call{c, ctx, b.db}) }, nil
	}
}

func updating(do func(call, *anode.Txn) error) side {
	return calling(func(c call) error { return c.update(func(tx *anode.Txn) error { return do(c, tx) }) })
}

func viewing(do func(call, *anode.Txn) error, opts ...anode.Option) side {
	return calling(func(c call) error {
		return c.db.View(c.ctx, func(_ context.Context, tx *anode.Txn) error { return do(c, tx) }, opts...)
	})
}

// watching is the side whose callers each write a key, and wait until their watch shows that.
func watching(ctx context.Context, b *testbed, c *caller) (operation, error) {
	now, err := b.db.Stamp(ctx)
	if err != nil {
		return nil, err
	}
	seen := make(chan error, 2) // a commit, and the error that ends the watch
	go func() {
		for _, err := range b.db.Watch(ctx, anode.WatchOptions{Key: c.tmp, After: now}) {
			seen <- err
		}
	}()
	return func() error {
		if err := b.db.Put(ctx, c.tmp, c.value()); err != nil {
			return err
		}
		return <-seen
	}, nil
}

func (c call) get() error { return errOf(c.db.Get(c.ctx, c.key)) }
func (c call) put() error { return c.db.Put(c.ctx, c.key, c.value()) }

func (c call) update(do func(*anode.Txn) error) error {
	return c.db.Update(c.ctx, func(_ context.Context, tx *anode.Txn) error { return do(tx) })
}

func (c call) putAll(n int, key func(int) string) error {
	return c.update(func(tx *anode.Txn) (err error) {
		for i := 0; i < n && err == nil; i++ {
			err = tx.Put(c.ctx, key(i), slices.Clone(c.value()))
		}
		return err
	})
}

func (c call) keys(n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = c.anyKey()
	}
	return keys
}

func errOf[T any](_ T, err error) error { return err }

// drain returns the error of a scan, which must find a key.
func drain(pairs iter.Seq2[anode.Pair, error]) error {
	last := errNothingFound
	for _, err := range pairs {
		last = err
	}
	return last
}

func first(commits iter.Seq2[anode.Commit, error]) error {
	for _, err := range commits {
		return err
	}
	return errNothingFound
}
