package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

// lostShard is a cluster with a set, whose elements are on another shard than the key away.
type lostShard struct {
	t          *testing.T
	db         *client.Client
	home, away string
	owner      string
}

const (
	someGeneration = "12345678"
	someRoot       = rootMagic + "s" + someGeneration + "count...first...a"
)

func element(name string) string { return Elements + "\x00\x01a" + someGeneration + name }

func (l *lostShard) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lostShard) contents() map[string]string {
	pairs, err := l.db.Scan(l.t.Context(), client.ScanOptions{Start: "\x00"})
	l.must(err)
	all := map[string]string{}
	for _, p := range pairs {
		if !Omits([]byte(p.Key)) {
			all[p.Key] = string(p.Value)
		}
	}
	return all
}

// become makes the cluster hold certain keys.
func (l *lostShard) become(want map[string]string) {
	old := l.contents()
	l.must(l.db.Update(l.t.Context(), func(ctx context.Context, tx *client.Txn) (err error) {
		for key := range old {
			err = errors.Join(err, tx.Delete(ctx, key))
		}
		for key, value := range want {
			err = errors.Join(err, tx.Put(ctx, key, []byte(value)))
		}
		return err
	}))
}

// whole returns the keys of the set with its root at a key.
func (l *lostShard) whole(key string) map[string]string {
	return map[string]string{key: someRoot, l.owner: key, element("x"): "", element("y"): ""}
}

// restore dumps one state, and restores the shard of a key in another one. It returns what differs
// from the wanted state.
func (l *lostShard) restore(dumped, left map[string]string, lost string, want map[string]string) (wrong string) {
	ctx, shard := l.t.Context(), l.db.ShardOf(lost)
	l.become(dumped)
	path := filepath.Join(l.t.TempDir(), "dump")
	r := Restore{DB: l.db, Timeout: time.Minute, Shard: &shard, Progress: io.Discard}
	var err error
	r.Whole, err = (&Dump{DB: l.db, Timeout: time.Minute, Progress: io.Discard}).ToFile(ctx, path)
	l.must(err)
	r.File, err = Open(path)
	l.must(err)
	defer r.File.Close()
	l.become(left)
	cleanUp := l.db.Begin()
	_, err = cleanUp.GetAll(ctx, l.owner, restored)
	l.must(err)
	_, err = r.Run(ctx)
	l.must(err)
	if got := l.contents(); !maps.Equal(got, want) {
		return fmt.Sprintf("got %q, want %q", got, want)
	}
	if err := cleanUp.Commit(ctx); !maps.Equal(left, want) && !errors.Is(err, client.ErrConflict) {
		return fmt.Sprint("the clean-up does not notice the restore: ", err)
	}
	return ""
}

func startLostShard(t *testing.T) *lostShard {
	cfg := anodetest.Start(t, anodetest.Nodes(1)).Config()
	cfg.ReservedKeys = true
	db, err := client.Open(t.Context(), cfg)
	l := &lostShard{t: t, db: db, home: "a", away: "b", owner: Owners + "\x00\x01a" + someGeneration}
	l.must(err)
	t.Cleanup(func() { db.Close() })
	for db.ShardOf(l.away) == db.ShardOf(l.home) {
		l.away += "b"
	}
	return l
}

// Each scenario returns what is wrong. Its name is that of the mutant that it catches.
var lostShardScenarios = map[string]func(*lostShard) string{
	"restore-leaves-elements-out": func(l *lostShard) string { // the clean-up has found no root
		return l.restore(l.whole(l.away), nil, l.away, l.whole(l.away))
	},
	"restore-races-clean-up": func(l *lostShard) string { // the clean-up is half done
		return l.restore(l.whole(l.away), map[string]string{l.owner: l.away, element("y"): "", element("z"): ""}, l.away, l.whole(l.away))
	},
	"restore-ignores-rename": func(l *lostShard) string { // the set was renamed after the dump
		return l.restore(l.whole(l.home), map[string]string{l.away: someRoot}, l.home, l.whole(l.away))
	},
}

func TestARestoreOfAShardKeepsCollectionsWhole(t *testing.T) {
	l := startLostShard(t)
	for name, play := range lostShardScenarios {
		if wrong := play(l); wrong != "" {
			t.Errorf("%s: %s", name, wrong)
		}
	}
	shrunk := map[string]string{l.home: someRoot, l.owner: l.home, element("x"): ""}
	if wrong := l.restore(l.whole(l.home), shrunk, l.home, shrunk); wrong != "" {
		t.Errorf("a set that exists: %s", wrong)
	}
}

// Between two attempts a Redis server has deleted a hidden member, and has noted that in the root.
func TestAResumedRestoreLeavesCompleteCollectionsAlone(t *testing.T) {
	l := startLostShard(t)
	tidied := map[string]string{l.home: someRoot + "tidy", l.owner: l.home, element("x"): ""}
	l.become(l.whole(l.home))
	path := filepath.Join(t.TempDir(), "dump")
	whole, err := (&Dump{DB: l.db, Timeout: time.Minute, Progress: io.Discard}).ToFile(t.Context(), path)
	l.must(err)
	file, err := Open(path)
	l.must(err)
	defer file.Close()
	l.become(tidied)
	g, err := readGates(t.Context(), l.db, time.Minute)
	l.must(err)
	l.must(g.close(t.Context())) // as an interrupted restore leaves them
	counts, err := (&Restore{DB: l.db, File: file, Whole: whole, Timeout: time.Minute, Resume: true, Progress: io.Discard}).Run(t.Context())
	if got := l.contents(); err != nil || !maps.Equal(got, tidied) || counts.total() != whole.Pairs {
		t.Errorf("%q, %+v: %v", got, counts, err)
	}
}

// A Redis server that reads a root keeps its reply until the root changes.
func TestARestoreWritesARootAfterItsElements(t *testing.T) {
	l := startLostShard(t)
	ctx := t.Context()
	l.become(l.whole(l.home))
	path := filepath.Join(t.TempDir(), "dump")
	whole, err := (&Dump{DB: l.db, Timeout: time.Minute, Progress: io.Discard}).ToFile(ctx, path)
	l.must(err)
	file, err := Open(path)
	l.must(err)
	defer file.Close()
	l.become(nil)
	_, err = (&Restore{DB: l.db, File: file, Whole: whole, Timeout: time.Minute, Shard: new(l.db.ShardOf(l.home)), Progress: io.Discard}).Run(ctx)
	l.must(err)

	version := func(key string) client.Version {
		pair, err := l.db.Lookup(ctx, key)
		l.must(err)
		return pair.Version
	}
	elements, root, owner := max(version(element("x")), version(element("y"))), version(l.home), version(l.owner)
	if elements >= root || root >= owner {
		t.Errorf("the elements were written at %d, the root at %d, and the owner key at %d", elements, root, owner)
	}
}
