package client

import (
	"bytes"
	"cmp"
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
	k, err := c.read(ctx, "get", txn.ReadOptions{Linearizable: true, Versions: true}, key)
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
	return onlyPair(s.LookupAll(ctx, key))
}

// LookupAll is [Snapshot.Lookup] for several keys. See [Txn.LookupAll] for its result.
func (s *Snapshot) LookupAll(ctx context.Context, keys ...string) ([]Pair, error) {
	return readSnapshot(s, func(t *Txn) ([]Pair, error) { return t.LookupAll(ctx, keys...) })
}

// Lookup is [Txn.Get] that also returns the key's version and expiry. If the transaction has
// written the key, the version is 0, because only the commit determines it. See [VersionTo].
//
// From its first Lookup on, all reads of a transaction fetch versions. For a key that it has read
// earlier, Lookup asks the shard again. If the key was written since, that is a conflict.
func (t *Txn) Lookup(ctx context.Context, key string) (Pair, error) {
	return onlyPair(t.LookupAll(ctx, key))
}

// onlyPair turns the result of a LookupAll of one key into that of a Lookup.
func onlyPair(pairs []Pair, err error) (Pair, error) {
	switch {
	case err != nil:
		return Pair{}, err
	case pairs[0].Value == nil:
		return Pair{}, newError("get", pairs[0].Key, ErrNotFound, nil)
	}
	return pairs[0], nil
}

// LookupAll is [Txn.Lookup] for several keys, in the same order. It asks all shards at once. A key
// that does not exist has the value nil and the version 0.
func (t *Txn) LookupAll(ctx context.Context, keys ...string) ([]Pair, error) {
	t.looksUp = true
	values, err := t.GetAll(ctx, keys...)
	if err != nil {
		return nil, err
	}
	written := func(key string) bool { return t.find(key).written }
	if err := t.fetchVersions(ctx, slices.DeleteFunc(slices.Clone(keys), written)); err != nil {
		return nil, err
	}
	pairs := make([]Pair, len(keys))
	for i, key := range keys {
		pairs[i] = Pair{Key: key, Value: values[i]}
		if e := t.find(key); values[i] != nil {
			pairs[i].Expires, pairs[i].Version = e.shownExpiry(t.c), e.shownVersion(nil, false)
		}
	}
	return pairs, nil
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
	if versions {
		if err := t.fetchVersions(ctx, keys); err != nil {
			return nil, err
		}
	}
	pairs := make([]Pair, len(keys))
	for i, key := range keys {
		e := t.find(key)
		pairs[i] = Pair{Key: key, Value: valueOrNil(e.value, e.found), Version: e.version}
	}
	return pairs, nil
}

// fetchVersions gets the versions of values that the transaction has read, if they came without
// one. A version belongs to such a read if the key has not been written since.
func (t *Txn) fetchVersions(ctx context.Context, keys []string) error {
	var lacking []string
	for _, key := range keys {
		e := t.find(key)
		switch e.needsVersion = true; {
		case e.uncommitted:
			return uncommittedConflict()
		case e.found && e.version == 0:
			lacking = append(lacking, key)
		}
	}
	for part := range slices.Chunk(lacking, txn.MaxReadKeys) {
		if err := t.readVersions(ctx, part); err != nil {
			return err
		}
	}
	return nil
}

// readVersions reads keys again for their versions. If their values do not fit into one answer, it
// reads each half by itself.
func (t *Txn) readVersions(ctx context.Context, keys []string) error {
	o := t.contention.turn
	paused := o.pause()
	how := txn.ReadOptions{Versions: true, Linearizable: t.at == 0, Time: t.at, TimeOfDay: t.timeOfDay, Turn: o.rank()}
	k, err := t.c.read(ctx, "get", how, keys...)
	o.resume(paused)
	if half := len(keys) / 2; half > 0 && hasKind(err, ErrTooLarge) {
		if err := t.readVersions(ctx, keys[:half]); err != nil {
			return err
		}
		return t.readVersions(ctx, keys[half:])
	}
	if err != nil {
		t.failed = err
		return err
	}
	defer t.c.conn.Release(k)
	for i, key := range keys {
		now, e := &k.Done.Values[i], t.find(key)
		if now.Found && bytes.Equal(now.Value, e.value) && (t.at != 0 || now.At == e.at) {
			e.version = Version(now.Version)
			continue
		}
		if s := &t.consistency; t.at == 0 {
			if again, _ := s.validate(ctx, t, s.window, nil); again {
				return t.readVersions(ctx, keys)
			}
		}
		return cmp.Or[error](t.failed, newError("get", key, ErrConflict, nil))
	}
	return nil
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
