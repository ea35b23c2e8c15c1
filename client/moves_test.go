package client_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/testutil/mutant"
	"github.com/anodekv/anode/txn/topology"
)

// split is a cluster whose only shard is about to give half of its slots to a second one.
type split struct {
	ctx context.Context
	db  *client.Client
	// keys are stored with the value "old", and ascend.
	keys []string
}

// ensure ends a scenario unless a condition holds.
func ensure(holds bool, facts ...any) {
	if !holds {
		panic(fmt.Sprintf("%.300v", fmt.Sprintln(facts...)))
	}
}

// key returns a key that will belong to a shard.
func (*split) key(g topology.ID, name string) string {
	for i := 0; ; i++ {
		if key := fmt.Sprintf("{%s%d}", name, i); topology.NewMap(2).Of([]byte(key)) == g {
			return key
		}
	}
}

// scanAcross returns the keys of a scan that meets the move after its first key.
func scanAcross(pairs iter.Seq2[client.Pair, error], move func()) (keys []string) {
	for p, err := range pairs {
		ensure(err == nil, err)
		keys = append(keys, p.Key)
		move()
	}
	return keys
}

// moveScenarios run side by side. move returns when the slots have moved.
var moveScenarios = []struct {
	name, mutant string
	play         func(s *split, move func())
}{
	{"a transaction goes on if its reads have stayed", "", func(s *split, move func()) {
		tx, stays, leaves := s.db.Begin(), s.key(0, "a"), s.key(1, "a")
		_, _ = tx.Get(s.ctx, stays)
		scanAcross(tx.Scan(s.ctx, client.ScanOptions{Prefix: stays}), move)
		move()
		err := errors.Join(tx.Add(s.ctx, leaves, 1), tx.Add(s.ctx, stays, 2), tx.Commit(s.ctx))
		ensure(err == nil && tx.Sum(leaves) == 1 && tx.Sum(stays) == 2 && s.db.ShardOf(leaves) == 1, err, tx.Sum(leaves))
	}},
	{"the target validates no read of the source", "read-outlasts-move", func(s *split, move func()) {
		tx, key := s.db.Begin(), s.key(1, "b")
		_, _ = tx.Get(s.ctx, key)
		ensure(errors.Join(s.db.Put(s.ctx, key, nil), s.db.Delete(s.ctx, key)) == nil)
		move()
		err := tx.Commit(s.ctx)
		ensure(errors.Is(err, client.ErrConflict) && strings.Contains(err.Error(), "moved"), err)
	}},
	{"the source validates no range that has left", "range-outlasts-move", func(s *split, move func()) {
		tx, key := s.db.Begin(), s.key(1, "c")
		scanAcross(tx.Scan(s.ctx, client.ScanOptions{Prefix: key}), move)
		move()
		err := errors.Join(s.db.Put(s.ctx, key, nil), tx.Commit(s.ctx))
		ensure(errors.Is(err, client.ErrConflict), err)
	}},
	{"a move costs no attempt", "move-costs-attempt", func(s *split, move func()) {
		err := s.db.Update(s.ctx, func(ctx context.Context, tx *client.Txn) error {
			_, _ = tx.Get(ctx, s.key(1, "d"))
			move()
			return tx.Put(ctx, s.key(1, "d"), nil)
		}, client.Attempts(1))
		ensure(err == nil, err)
	}},
	{"a scan goes on", "scan-keeps-its-shards", func(s *split, move func()) {
		tx := s.db.Begin()
		extra.Of(tx).SetUnobserved()
		keys := scanAcross(tx.Scan(s.ctx, client.ScanOptions{Prefix: "k"}), move)
		ensure(slices.Equal(keys, s.keys), len(keys))
	}},
	{"a scan that has changed its shards is not valid", "moved-scan-commits", func(s *split, move func()) {
		tx := s.db.Begin()
		extra.Of(tx).SetUnobserved()
		keys := scanAcross(tx.Scan(s.ctx, client.ScanOptions{Prefix: "k", Reverse: true}), move)
		slices.Reverse(keys)
		ensure(slices.Equal(keys, s.keys) && errors.Is(tx.Commit(s.ctx), client.ErrConflict), len(keys))
	}},
	{"a snapshot spans the move", "snapshot-skips-source", func(s *split, move func()) {
		key := s.key(1, "e")
		ensure(s.db.Put(s.ctx, key, []byte("old")) == nil)
		snapshot, err := s.db.Snapshot(s.ctx)
		ensure(err == nil, err)
		keys := scanAcross(snapshot.Scan(s.ctx, client.ScanOptions{Prefix: "k"}), move)
		ensure(slices.Equal(keys, s.keys) && s.db.Delete(s.ctx, key) == nil, len(keys))
		values, err := snapshot.GetAll(s.ctx, append(keys, key)...)
		ensure(err == nil && !slices.ContainsFunc(values, func(v []byte) bool { return string(v) != "old" }), err, values)
		ensure(len(scanAcross(snapshot.Scan(s.ctx, client.ScanOptions{Prefix: key}), move)) == 1)
	}},
	{"a key keeps its version", "move-changes-version", func(s *split, move func()) {
		key := s.key(1, "h")
		ensure(s.db.Put(s.ctx, key, []byte("old")) == nil)
		snapshot, err := s.db.Snapshot(s.ctx)
		ensure(err == nil, err)
		before, _ := s.db.Lookup(s.ctx, key)
		move()
		past, _ := snapshot.Lookup(s.ctx, key)
		after, err := edit(s.ctx, s.db, key, before.Version, nil)
		ensure(err == nil && before.Version > 0 && past.Version == before.Version && after > before.Version, err, before, past, after)
	}},
	{"a watch resumes from before the move", "", func(s *split, move func()) {
		key := s.key(1, "f")
		after, err := s.db.Stamp(s.ctx)
		ensure(err == nil && s.db.Put(s.ctx, key, []byte("1")) == nil, err)
		move()
		ensure(s.db.Put(s.ctx, key, []byte("2")) == nil)
		for _, want := range []string{"1", "2"} {
			for commit, err := range s.db.Watch(s.ctx, client.WatchOptions{Prefix: key, After: after}) {
				ensure(err == nil && string(commit.Changes[0].Value) == want, commit, err)
				after = commit.Stamp
				break
			}
		}
	}},
	{"other calls work afterwards", "", func(s *split, move func()) {
		move()
		n, err := s.db.Count(s.ctx, "k")
		ensure(err == nil && int(n) == len(s.keys) && s.db.Shards() == 2, n, err)
		copies, err := s.db.Copies(s.ctx)
		for err == nil && len(copies) > 0 { // on a busy machine, a leader can answer too late
			copies, err = s.db.Copies(s.ctx)
		}
		ensure(err == nil, err)
		err = errors.Join(second(s.db.NowFor(s.ctx, s.key(1, "g"))), second(s.db.GetMulti(s.ctx, slices.Repeat(s.keys, 8)...)),
			second(extra.Of(s.db).ConfirmServing(s.ctx)))
		ensure(err == nil, err)
	}},
}

// playMove plays the scenario of a mutant, or all, and returns what has gone wrong.
func playMove(t *testing.T, only string) string {
	cluster := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(1), anodetest.MaxShards(2))
	s := split{ctx: within(t, patience)}
	for i := range 300 {
		s.keys = append(s.keys, fmt.Sprint("k", 1000+i))
	}
	stamped(t, cluster.Open(t), []byte("old"), s.keys...)
	var before, after sync.WaitGroup
	moved, wrong := make(chan struct{}), make([]string, len(moveScenarios))
	for i, scenario := range moveScenarios {
		if only != "" && scenario.mutant != only {
			continue
		}
		s, arrive := s, sync.OnceFunc(before.Done)
		s.db = cluster.Open(t)
		before.Add(1)
		after.Go(func() {
			defer arrive()
			if how := mutant.Complaint(func() { scenario.play(&s, func() { arrive(); <-moved }) }); how != "" {
				wrong[i] = scenario.name + ": " + how + "\n"
			}
		})
	}
	before.Wait()
	cluster.Rebalance(t, 2)
	close(moved)
	after.Wait()
	return strings.Join(wrong, "")
}

func TestCallsAcrossAMove(t *testing.T) {
	t.Parallel()
	if wrong := playMove(t, ""); wrong != "" {
		t.Error(wrong)
	}
}
