package programs

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/env"
)

// A wandering function draws its steps anew in each attempt. So it leaves the keys that the SDK has
// protected after the last attempt, and writes after attempts that have only read. Quick writers of
// the same keys make it lose.

const (
	// wanderKeys is the number of members of each set that it uses.
	wanderKeys = 3
	// stirs bounds the transactions that a quick writer runs in succession.
	stirs = 8
	// wanderPause bounds the pause between two steps.
	wanderPause = 15 * time.Millisecond
	// prefetchBytes is more than a transaction ever reads.
	prefetchBytes = 1 << 30
)

// errGivenUp ends a function. The SDK may let it out only if the reads were valid.
var errGivenUp = errors.New("the function has given up")

func (w *Worker) wander(ctx context.Context) {
	switch n := w.Rand.IntN(100); {
	case n < 40:
		for range 1 + w.Rand.IntN(stirs) {
			w.stir(ctx)
		}
	case n < 45:
		w.wanderByHand(ctx)
	default:
		w.stray(ctx)
	}
}

func (w *Worker) anyMember() string {
	return w.Keys.Key(Set, w.Rand.IntN(w.Keys.Sets), w.Rand.IntN(wanderKeys))
}

// stir quickly changes one or two of the keys that stray reads.
func (w *Worker) stir(ctx context.Context) {
	keys := slices.Compact([]string{w.anyMember(), w.anyMember()})
	w.Update(ctx, func(ctx context.Context, t Tx) error { return t.change(ctx, keys...) })
}

// stray runs a function that takes some random steps, and then perhaps writes or fails.
func (w *Worker) stray(ctx context.Context) {
	readOnly := w.Chance(0.3)
	run := w.DB.Update
	if readOnly {
		run = w.DB.View
	}
	w.Run(ctx, func(ctx context.Context, r Record) (err error) {
		defer acceptGivingUp(&err)
		return run(ctx, w.recording(r, func(ctx context.Context, t Tx) error {
			switch err := t.roam(ctx); {
			case err != nil:
				return err
			case w.Chance(0.1):
				if w.Chance(0.5) {
					panic(errGivenUp)
				}
				return errGivenUp
			case readOnly || w.Chance(0.6):
				return nil
			case w.Chance(0.5):
				return t.Write(ctx, w.anyMember(), w.Unique())
			}
			return t.change(ctx, w.anyMember())
		}))
	})
}

// acceptGivingUp lets a function that has given up count as committed, so that the checks judge its
// reads. It must be deferred.
func acceptGivingUp(err *error) {
	if p := recover(); p != nil && p != any(errGivenUp) {
		panic(p)
	}
	if errors.Is(*err, errGivenUp) {
		*err = nil
	}
}

// wanderByHand reads in one transaction, and commits a fork of it, like WATCH and EXEC of Redis.
func (w *Worker) wanderByHand(ctx context.Context) {
	w.Run(ctx, func(ctx context.Context, r Record) error {
		t := Tx{w.DB.Begin(), r, w}
		defer t.Rollback()
		if err := t.roam(ctx); err != nil {
			return err
		}
		fork := Tx{t.Fork(), r, w}
		defer fork.Rollback()
		if err := fork.change(ctx, w.anyMember()); err != nil {
			return err
		}
		if err := r.Seal(ctx, fork.Txn); err != nil {
			return err
		}
		return fork.Commit(ctx)
	})
}

// roam takes a few steps that read, with pauses.
func (t Tx) roam(ctx context.Context) error {
	steps := []func(context.Context) error{t.readMember, t.readMember, t.readMember, t.scanMembers}
	if t.w.Chance(0.15) {
		extra.Of(t.Txn).SetMeter(boundless{})
		extra.Of(t.Txn).SetRelated(func(string) string { return t.w.Keys.Key(Set, 0) + "/" })
		steps = []func(context.Context) error{t.probeMembers, t.guessMember, t.scanPrefetched, t.countMember}
	}
	for range 1 + t.w.Rand.IntN(3) {
		t.w.pause(ctx)
		if err := steps[t.w.Rand.IntN(len(steps))](ctx); err != nil {
			return err
		}
	}
	if t.w.Chance(0.5) {
		t.w.pause(ctx)
	}
	return nil
}

func (w *Worker) pause(ctx context.Context) {
	env.Sleep(ctx, w.Env, time.Duration(w.Rand.Int64N(int64(wanderPause))))
	if w.Dawdle != nil {
		w.Dawdle(ctx)
	}
}

func (t Tx) readMember(ctx context.Context) error {
	_, err := t.Read(ctx, t.w.anyMember())
	return err
}

// anyScan draws a scan of a set, and returns the keys that the set can have.
func (w *Worker) anyScan() (o client.ScanOptions, universe []string) {
	set := w.Rand.IntN(w.Keys.Sets)
	o = client.ScanOptions{Prefix: w.Keys.Key(Set, set) + "/", Reverse: w.Chance(0.3)}
	if w.Chance(0.3) {
		o.Limit = 1 + w.Rand.IntN(6)
	}
	return o, w.Keys.Below(Set, set, w.Keys.Members)
}

func (t Tx) scanMembers(ctx context.Context) error {
	o, universe := t.w.anyScan()
	_, err := t.scanWith(ctx, o, universe, func() error {
		t.w.pause(ctx)
		if t.w.Chance(0.3) {
			return t.readMember(ctx)
		}
		return nil
	})
	return err
}

// change reads keys, and then writes or deletes each.
func (t Tx) change(ctx context.Context, keys ...string) error {
	values, err := t.Read(ctx, keys...)
	for i := 0; err == nil && i < len(keys); i++ {
		if values[i].Present && t.w.Chance(0.5) {
			err = t.remove(ctx, keys[i])
		} else {
			err = t.Write(ctx, keys[i], t.w.Unique())
		}
	}
	return err
}

// The following steps read as the Redis server does.

// boundless is a meter that always has room.
type boundless struct{}

func (boundless) Add(int) error { return nil }

// probeMembers asks whether keys exist, and then reads them.
func (t Tx) probeMembers(ctx context.Context) error {
	keys := []string{t.w.anyMember(), t.w.anyMember()}
	t.Record.Used(Use{Kind: UseRead, Keys: keys})
	exist, err := extra.Of(t.Txn).Exist(ctx, keys)
	if err != nil {
		return err
	}
	values, err := t.Read(ctx, keys...)
	for i, v := range values {
		if v.Present != exist[i] {
			t.w.Violation("%q exists: %v, and has the value %v", keys[i], exist[i], v)
		}
	}
	return err
}

// guessMember assumes that a key is absent, and then finds out.
func (t Tx) guessMember(ctx context.Context) error {
	key := t.w.anyMember()
	tx := extra.Of(t.Txn)
	t.Record.Used(Use{Kind: UseRead, Keys: []string{key}})
	if !tx.Known(key) {
		tx.Assume(key, nil)
		if err := tx.ReadAssumed(ctx, []string{key}); err != nil {
			return err
		}
	}
	if tx.Holds(key, nil) {
		t.Record.Op(check.Read(key, check.Absent))
	}
	_, err := t.Read(ctx, key)
	return err
}

func (t Tx) scanPrefetched(ctx context.Context) error {
	o, universe := t.w.anyScan()
	t.Record.Used(Use{Kind: UseScan, Prefix: o.Prefix})
	if fetched, _ := extra.Of(t.Txn).HasPage(extra.Query{Scan: o}); !fetched {
		if err := extra.Of(t.Txn).PrefetchPages(ctx, []extra.Query{{Scan: o}}, prefetchBytes); err != nil {
			return err
		}
	}
	_, err := t.scan(ctx, o, universe)
	return err
}

// countMember lets the shards count the range of one key. If that is empty, the key is absent.
func (t Tx) countMember(ctx context.Context) error {
	key := t.w.anyMember()
	prefix := key[:strings.LastIndex(key, "/")+1]
	t.Record.Used(Use{Kind: UseScan, Prefix: prefix})
	n, counted, err := extra.Of(t.Txn).CountUntouched(ctx, client.ScanOptions{Prefix: prefix, Start: key, End: key + "\x00"})
	if counted && n == 0 {
		t.Record.Op(check.Read(key, check.Absent))
	}
	return err
}
