package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/internal/wire"
)

// versioned is a cluster of two shards. a is a key of the first one, and b of the second.
type versioned struct {
	*fake
	ctx  context.Context
	db   *client.Client
	a, b string
}

// write sets keys to a value in one transaction, and returns their version.
func (v *versioned) write(value string, keys ...string) (version client.Version) {
	err := v.db.Update(v.ctx, func(ctx context.Context, tx *client.Txn) (err error) {
		for _, key := range keys {
			err = cmp.Or(err, tx.Put(ctx, key, []byte(value), client.WithTTL(time.Hour)))
		}
		return err
	}, client.VersionTo(&version))
	ensure(err == nil && version > 0, err, version)
	return version
}

// require commits a requirement, and the writes of some other keys.
func (v *versioned) require(key string, version client.Version, others ...string) error {
	return v.db.Update(v.ctx, func(ctx context.Context, tx *client.Txn) error {
		err := tx.Require(ctx, key, version)
		for _, other := range others {
			err = cmp.Or(err, tx.Put(ctx, other, nil))
		}
		return err
	})
}

func failsAt(err error, key string) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && errors.Is(err, client.ErrConditionFailed) && e.Key == key
}

var versionScenarios = []struct {
	name, mutants string
	play          func(*versioned)
}{
	{"all calls show the version that the writer has got", "past-has-present-version scan-lacks-version read-key-lacks-version", allShowOneVersion},
	{"a version rises, also past a delete", "", func(v *versioned) {
		first := v.write("1", v.a)
		ensure(v.db.Delete(v.ctx, v.a) == nil && errors.Is(second(v.db.Lookup(v.ctx, v.a)), client.ErrNotFound))
		again, swapped := v.write("1", v.a), first
		ensure(again > first && failsAt(v.require(v.a, first, v.b), v.a), first, again)
		done, err := v.db.CompareAndSwap(v.ctx, v.a, []byte("2"), []byte("3"), client.VersionTo(&swapped))
		ensure(!done && err == nil && swapped == first, err, swapped)
		done, err = v.db.CompareAndSwap(v.ctx, v.a, []byte("1"), []byte("3"), client.VersionTo(&swapped))
		ensure(done && swapped > again && v.require(v.a, swapped) == nil, err, swapped)
	}},
	{"a requirement neither reads nor writes", "requirement-is-validated requirement-not-sent", func(v *versioned) {
		version := v.write("1", v.a)
		before, _ := v.db.Lookup(v.ctx, v.a)
		reads := v.count(wire.KindRead)
		for _, others := range [][]string{nil, {v.keyAt(0, "near")}, {v.b}} {
			ensure(v.require(v.a, version, others...) == nil, others)
			ensure(failsAt(v.require(v.a, version+1, others...), v.a) && failsAt(v.require(v.a, 0, others...), v.a), others)
			ensure(v.require("absent", 0, others...) == nil && failsAt(v.require("absent", version, others...), "absent"), others)
		}
		ensure(reads.Load() == 0, reads.Load())
		after, err := v.db.Lookup(v.ctx, v.a)
		ensure(err == nil && after.Version == version && after.Expires.Equal(before.Expires), after, err)
		ensure(errors.Is(v.require(v.a, -1), client.ErrInvalid))
	}},
	{"a requirement waits for a writer", "", func(v *versioned) {
		v.write("1", v.a, v.b)
		v.on(0, func(g *fakeShard) { g.filter = func(k wire.Kind) bool { return k != wire.KindCommit } })
		time.AfterFunc(50*time.Millisecond, func() { v.found(0) })
		version := v.write("2", v.a, v.b)
		ensure(v.require(v.a, version, v.keyAt(1, "c")) == nil)
	}},
	{"a requirement in a View is about its timestamp", "", func(v *versioned) {
		old := v.write("1", v.a)
		time.Sleep(2 * time.Second)
		present := v.write("2", v.a)
		view := func(version client.Version, stale time.Duration) error {
			return v.db.View(v.ctx, func(ctx context.Context, tx *client.Txn) error { return tx.Require(ctx, v.a, version) }, client.Staleness(stale))
		}
		ensure(view(present, 0) == nil && failsAt(view(old, 0), v.a))
		ensure(view(old, time.Second) == nil && failsAt(view(present, time.Second), v.a))
	}},
	{"a fork keeps the requirements", "fork-drops-requirements", func(v *versioned) {
		tx := v.db.Begin()
		ensure(tx.Require(v.ctx, v.a, 1) == nil && failsAt(tx.Fork().Commit(v.ctx), v.a))
	}},
	{"a value gets no later version", "later-version-shown ", func(v *versioned) {
		for _, next := range []string{"2", "1"} {
			v.write("1", v.a, v.keyAt(0, "near"))
			attempts, mixed := 0, false
			err := v.db.View(v.ctx, func(ctx context.Context, tx *client.Txn) error {
				_, _ = tx.GetAll(ctx, v.a, v.keyAt(0, "near"))
				if attempts++; attempts == 1 {
					v.write(next, v.a, v.keyAt(0, "near"))
				}
				p, err := tx.Lookup(ctx, v.a)
				mixed = mixed || err == nil && string(p.Value) != next
				return err
			})
			ensure(err == nil && attempts == 2 && !mixed, err, attempts, mixed)
		}
	}},
	{"the first condition that fails is named", "requirement-hides-earlier own-write-keeps-version", requirementsRunInOrder},
	{"busy callers edit each version once", "requirements-merge", func(v *versioned) {
		v.write("1", v.a, v.b) // commits are merged only at shards with a session
		version := v.write("1", v.a)
		var done atomic.Int32
		together(v.db, 20, func(i int) { ensure(v.require(fmt.Sprint("{t}", i), 0, fmt.Sprint("{t}", i)) == nil) })
		together(v.db, 20, func(i int) {
			if v.require(v.a, version, v.a, v.keyAt(i%2, fmt.Sprint(i, "/"))) == nil {
				done.Add(1)
			}
		})
		ensure(done.Load() == 1 && v.db.Stats().Merged == 0, done.Load(), v.db.Stats())
	}},
}

func allShowOneVersion(v *versioned) {
	began, _ := v.db.Stamp(v.ctx)
	version := v.write("1", v.a, v.b)
	for _, after := range []client.Stamp{began, {}} { // from the history, and from a scan
		for commit, err := range v.db.Follow(v.ctx, client.WatchOptions{After: after}) {
			ensure(err == nil && commit.Changes[0].Version == version && commit.Changes[1].Version == version, commit, err)
			break
		}
	}
	snapshot, err := v.db.Snapshot(v.ctx)
	ensure(err == nil, err)
	check := func(p client.Pair, err error) {
		ensure(err == nil && string(p.Value) == "1" && p.Version == version && time.Until(p.Expires) > time.Minute, p, err, version)
	}
	for _, key := range []string{v.a, v.b} {
		check(v.db.Lookup(v.ctx, key))
		check(v.db.Begin().Lookup(v.ctx, key))
		pairs, err := v.db.Scan(v.ctx, client.ScanOptions{Prefix: key})
		check(pairs[0], err)
		tx := v.db.Begin()
		_, _ = tx.Get(v.ctx, key)
		for p, err := range tx.Scan(v.ctx, client.ScanOptions{Prefix: key}) {
			check(p, err)
		}
		check(tx.Lookup(v.ctx, key))
		_ = tx.Put(v.ctx, key, []byte("2"))
		own, err := tx.Lookup(v.ctx, key)
		ensure(err == nil && own.Version == 0 && string(own.Value) == "2" && tx.Commit(v.ctx) == nil, own, err)
		newer, err := v.db.Lookup(v.ctx, key) // the shard has applied the commit after this
		ensure(err == nil && newer.Version > version, newer, err)
		check(snapshot.Lookup(v.ctx, key))
	}
}

// requirementsRunInOrder compares random programs with their execution step by step.
func requirementsRunInOrder(v *versioned) {
	keys := []string{v.a, v.b, v.keyAt(0, "c"), v.keyAt(1, "d"), v.keyAt(0, "absent")}
	stored := v.write("1", keys[:4]...)
	for seed := range uint64(400) {
		r, story, first := rand.New(rand.NewPCG(seed, 0)), "", ""
		exists, written := map[string]bool{keys[0]: true, keys[1]: true, keys[2]: true, keys[3]: true}, map[string]bool{}
		expect := func(what, key string, holds bool) {
			if story += " " + what + " " + key; !holds {
				first = cmp.Or(first, key)
			}
		}
		tx := v.db.Begin()
		for range 4 {
			switch key := keys[r.IntN(len(keys))]; r.IntN(7) {
			case 0:
				_ = tx.PutIfAbsent(v.ctx, key, nil)
				expect("create", key, !exists[key])
				exists[key], written[key] = true, true
			case 1:
				_ = tx.Delete(v.ctx, key)
				expect("delete", key, true)
				exists[key], written[key] = false, true
			case 2:
				_, _ = tx.Get(v.ctx, key)
				expect("get", key, true)
			case 3:
				_ = tx.Require(v.ctx, key, 0)
				expect("absent", key, !exists[key])
			default:
				_ = tx.Require(v.ctx, key, stored)
				expect("require", key, exists[key] && !written[key])
			}
		}
		_ = tx.Require(v.ctx, "last", 1)
		err := tx.Commit(v.ctx)
		ensure(failsAt(err, cmp.Or(first, "last")), story, err)
	}
}

func playVersions(t *testing.T, i int) (wrong string) {
	s := versionScenarios[i]
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 2)
		v := &versioned{f, within(t, patience), f.open(), f.keyAt(0, "a"), f.keyAt(1, "b")}
		wrong = mutant.Complaint(func() { s.play(v) })
	})
	return wrong
}

func TestVersionsOfKeys(t *testing.T) {
	for i, s := range versionScenarios {
		if wrong := playVersions(t, i); wrong != "" {
			t.Errorf("%s: %s", s.name, wrong)
		}
	}
}
