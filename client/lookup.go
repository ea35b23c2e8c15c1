package client

import (
	"bytes"
	"context"
	"slices"

	"github.com/anodekv/anode/txn"
)

// Version names the value that a commit has stored at a key. It rises with each write of the key,
// and never names a second value of that key, not even after the key was deleted. So it can serve
// as an ETag, see [Txn.Require].
//
// Versions are positive, and far from dense. Different keys can have the same version, and all keys
// of one commit do. Zero is no version: the key does not exist, or its value is not committed yet.
type Version int64

// Lookup is [Client.Get] that also returns the key's version and expiry.
func (c *Client) Lookup(ctx context.Context, key string) (Pair, error) {
	if err := c.checkKey("get", key); err != nil {
		return Pair{}, err
	}
	return lookUp(ctx, c, txn.ReadOptions{Linearizable: true}, key)
}

// lookUp reads one key with its version, apart from any transaction.
func lookUp(ctx context.Context, c *Client, how txn.ReadOptions, key string) (Pair, error) {
	how.Versions = true
	k, err := c.read(ctx, "get", how, key)
	if err != nil {
		return Pair{}, err
	}
	defer c.conn.Release(k)
	v := &k.Done.Values[0]
	if !v.Found {
		return Pair{}, newError("get", key, ErrNotFound, nil)
	}
	return Pair{Key: key, Value: v.Value, Expires: c.timeOf(txn.Expiry(v.Expires)), Version: Version(v.Version)}, nil
}

// Lookup is [Snapshot.Get] that also returns the version and the expiry that the key had.
func (s *Snapshot) Lookup(ctx context.Context, key string) (Pair, error) {
	t := s.begin()
	defer t.releaseVersions()
	pair, err := t.Lookup(ctx, key)
	if err == nil || hasKind(err, ErrNotFound) {
		s.used()
	}
	return pair, err
}

// Lookup is [Txn.Get] that also returns the key's version and expiry. If the transaction has
// written the key, the version is 0, because only the commit determines it. See [VersionTo].
//
// From its first Lookup on, all reads of a transaction fetch versions. For a key that it has read
// earlier, Lookup asks the shard again, and fails with [ErrConflict] if the value has changed.
func (t *Txn) Lookup(ctx context.Context, key string) (Pair, error) {
	t.looksUp = true
	expires, err := t.Expires(ctx, key)
	if err == nil && !t.find(key).written {
		err = t.fetchVersion(ctx, key)
	}
	if err != nil {
		return Pair{}, err
	}
	e := t.find(key)
	value, _, _ := e.now()
	return Pair{Key: key, Value: value, Expires: expires, Version: e.shownVersion(nil, false)}, nil
}

// fetchStored reads what keys hold at the shards, whatever the transaction has written to them. A
// nil value means that a key does not exist.
func (t *Txn) fetchStored(ctx context.Context, keys []string, versions bool) ([]Pair, error) {
	t.looksUp = t.looksUp || versions
	if unread := slices.DeleteFunc(slices.Clone(keys), t.hasReadKey); len(unread) > 0 {
		err := t.setReadTime(ctx, "get", unread[0])
		if err == nil {
			err = t.read(ctx, "get", unread)
		}
		if err != nil {
			return nil, err
		}
	}
	pairs := make([]Pair, len(keys))
	for i, key := range keys {
		if versions {
			err := t.fetchVersion(ctx, key)
			if err != nil {
				return nil, err
			}
		}
		e := t.find(key)
		pairs[i] = Pair{Key: key, Value: valueOrNil(e.value, e.found), Version: e.version}
	}
	return pairs, nil
}

// fetchVersion gets the version of a value that the transaction has read, if it came without one.
// The version belongs to that read if the key has not changed since, so the read must be validated.
func (t *Txn) fetchVersion(ctx context.Context, key string) error {
	e := t.find(key)
	switch e.needsVersion = true; {
	case e.uncommitted:
		return uncommittedConflict()
	case !e.found || e.version != 0:
		return nil
	}
	t.distrust(e)
	o := t.contention.turn
	defer o.resume(o.pause())
	now, err := lookUp(ctx, t.c, txn.ReadOptions{Linearizable: t.at == 0, Time: t.at, TimeOfDay: t.timeOfDay, Turn: o.rank()}, key)
	switch {
	case hasKind(err, ErrNotFound), err == nil && !bytes.Equal(now.Value, e.value):
		return newError("get", key, ErrConflict, nil)
	case err != nil:
		t.failed = err
	}
	e.version = now.Version
	return err
}

// shownVersion returns the version of what a known key holds from the transaction's point of view.
// stored is the next pair of a scan, or nil. If that has another value than the transaction has
// read, the validation will fail.
func (e *entry) shownVersion(stored *txn.Pair, keysOnly bool) Version {
	switch {
	case e.written, e.uncommitted:
		return 0
	case e.version == 0 && stored != nil && string(stored.Key) == e.key && (keysOnly || bytes.Equal(stored.Value, e.value)):
		return Version(stored.Version)
	}
	return e.version
}

// VersionTo lets [Client.Update] or [Client.CompareAndSwap] store the version of the values that it
// has written. It does so when it returns, and only if it has committed a write.
//
// It costs what [StampTo] does, and can fail with [ErrClock] in the same way.
func VersionTo(version *Version) Option { return func(o *options) { o.version = version } }

// storeVersion carries out [VersionTo] at the end of a transaction.
func (o *options) storeVersion() {
	if o.version != nil && o.stamp.at.Time != 0 {
		*o.version = Version(o.stamp.at.Time)
	}
}
