package client_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/twopc"
)

// stream is a watch from which a test takes one commit at a time.
type stream struct {
	t    *testing.T
	pull func() (client.Commit, error, bool)
}

func streamOf(t *testing.T, commits iter.Seq2[client.Commit, error]) stream {
	pull, stop := iter.Pull2(commits)
	t.Cleanup(stop)
	return stream{t, pull}
}

func watchAfter(t *testing.T, db *client.Client, after client.Stamp) stream {
	return streamOf(t, db.Watch(within(t, patience), client.WatchOptions{After: after}))
}

// expect takes the next commit, which must change these keys.
func (s stream) expect(keys ...string) client.Commit {
	s.t.Helper()
	commit, err, _ := s.pull()
	var got []string
	for _, c := range commit.Changes {
		got = append(got, c.Key)
	}
	if err != nil || !slices.Equal(got, keys) {
		s.t.Fatalf("the next commit changes %q, error %v; want %q", got, err, keys)
	}
	return commit
}

func (s stream) fails(want error) {
	s.t.Helper()
	if commit, err, _ := s.pull(); !errors.Is(err, want) {
		s.t.Fatalf("%d changes, error %v; want %v", len(commit.Changes), err, want)
	}
}

func stampNow(t *testing.T, db *client.Client) client.Stamp {
	t.Helper()
	stamp, err := db.Stamp(within(t, patience))
	if err != nil {
		t.Fatal(err)
	}
	return stamp
}

func setting(value []byte, keys ...string) func(context.Context, *client.Txn) error {
	return func(ctx context.Context, tx *client.Txn) (err error) {
		for _, key := range keys {
			err = errors.Join(err, tx.Put(ctx, key, value))
		}
		return err
	}
}

// stamped writes keys in one transaction.
func stamped(t *testing.T, db *client.Client, value []byte, keys ...string) (stamp client.Stamp) {
	t.Helper()
	if err := db.Update(within(t, patience), setting(value, keys...), client.StampTo(&stamp)); err != nil {
		t.Fatal(err)
	}
	return stamp
}

func TestWatchShowsCommitsAndResumes(t *testing.T) {
	f, ctx := newFake(t, 3), within(t, patience)
	db := f.open()
	a, b := f.keyAt(0, "w/a"), f.keyAt(1, "w/b")
	stamped(t, db, nil, "w/before")
	opts := client.WatchOptions{Prefix: "w/", After: stampNow(t, db)}
	first := stamped(t, db, []byte("1"), b, "other", a)
	stamped(t, db, nil, "other")
	_, err := db.Add(ctx, a, 2)
	if err = errors.Join(err, db.Delete(ctx, b)); err != nil {
		t.Fatal(err)
	}
	got := streamOf(t, db.Watch(ctx, opts)).expect(a, b)
	if got.Stamp.Compare(first) != 0 || string(got.Changes[1].Value) != "1" {
		t.Errorf("%+v, want the stamp %v", got, first)
	}
	opts.KeysOnly = true
	if got := streamOf(t, db.Watch(ctx, opts)).expect(a, b); got.Changes[0].Value != nil {
		t.Errorf("only keys: %+v", got)
	}
	f.elect(0)
	for _, stamp := range []client.Stamp{first, got.Stamp} {
		resume := client.WatchOptions{Prefix: "w/"}
		saved, _ := json.Marshal(stamp)
		if err := json.Unmarshal(saved, &resume.After); err != nil || resume.After != stamp {
			t.Fatalf("%s is read as %v, %v", saved, resume.After, err)
		}
		s := streamOf(t, f.open().Watch(ctx, resume))
		if sum, gone := s.expect(a), s.expect(b); string(sum.Changes[0].Value) != "3" || !gone.Changes[0].Deleted {
			t.Errorf("%+v, %+v", sum, gone)
		}
	}
}

func TestWatchShowsExpiry(t *testing.T) {
	db := newFake(t, 2).open()
	s := watchAfter(t, db, stampNow(t, db))
	if err := db.Put(within(t, patience), "k", nil, client.WithTTL(time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if put := s.expect("k"); put.Changes[0].Expires.Sub(put.Stamp.Time()) != time.Millisecond || put.Changes[0].Expired {
		t.Errorf("the put: %+v", put)
	}
	if c := s.expect("k").Changes[0]; !c.Expired || !c.Deleted {
		t.Errorf("the expiry: %+v", c)
	}
}

func TestWatchHidesReservedKeys(t *testing.T) {
	f, ctx := newFake(t, 2), within(t, patience)
	cfg := f.config()
	cfg.ReservedKeys = true
	allowed, err := client.Open(ctx, cfg)
	must(t, err)
	defer allowed.Close()
	const reserved = "\x00p\x00\x01tkey"
	now := stampNow(t, allowed)
	stamped(t, allowed, nil, reserved, "k")
	for db, keys := range map[*client.Client][]string{allowed: {reserved, "k"}, f.open(): {"k"}} {
		watchAfter(t, db, now).expect(keys...)
		streamOf(t, db.Follow(ctx, client.WatchOptions{})).expect(keys...)
	}
}

// One shard has not got the Commit of a transfer. It applies a later put. The watch shows neither
// half of the transfer, nor the put before it.
func TestWatchWaitsForOpenVotes(t *testing.T) {
	f := newFake(t, 2)
	db := f.open()
	a, b, c := f.keyAt(0, "a"), f.keyAt(1, "b"), f.keyAt(1, "c")
	s := watchAfter(t, db, stampNow(t, db))
	f.on(1, func(g *fakeShard) {
		asked := 0
		g.filter = func(k wire.Kind) bool {
			if k == wire.KindWatch {
				asked++
			}
			return k != wire.KindCommit || asked >= 3
		}
	})
	stamped(t, db, nil, a, b)
	stamped(t, db, nil, c)
	s.expect(a, b)
	s.expect(c)
}

func TestWatchOfACommitLargerThanAReply(t *testing.T) {
	db := newFake(t, 2).open()
	s := watchAfter(t, db, stampNow(t, db))
	var keys []string
	for i := range 40 {
		keys = append(keys, fmt.Sprintf("k%02d", i))
	}
	value := bytes.Repeat([]byte("v"), 40_000)
	stamped(t, db, nil, "before")
	stamped(t, db, value, keys...)
	stamped(t, db, make([]byte, 1<<20), "after")
	s.expect("before")
	for _, c := range s.expect(keys...).Changes {
		if !bytes.Equal(c.Value, value) {
			t.Fatalf("%s has another value", c.Key)
		}
	}
	s.expect("after")
}

// The clocks of y's shard are behind.
func TestCommitsOfOneClientKeepTheirOrder(t *testing.T) {
	f, ctx := newFake(t, 3), within(t, patience)
	db := f.open()
	x, y, z := f.keyAt(0, "x"), f.keyAt(1, "y"), f.keyAt(2, "z")
	s := watchAfter(t, db, stampNow(t, db))
	f.on(0, func(g *fakeShard) { g.ahead = 900 * time.Millisecond })
	commits := [][]string{{x}, {y}, {x}, {y, z}}
	for _, keys := range commits {
		if err := db.Update(ctx, setting(nil, keys...)); err != nil {
			t.Fatal(err)
		}
	}
	for _, keys := range commits {
		s.expect(keys...)
	}
}

// The shard whose clocks are behind gets no Commit of the transaction behind the stamp.
func TestStampIsBeforeLaterCommitsOfOthers(t *testing.T) {
	f := newFake(t, 2)
	db, other, y := f.open(), f.open(), f.keyAt(1, "y")
	f.on(0, func(g *fakeShard) { g.ahead = 900 * time.Millisecond })
	f.on(1, func(g *fakeShard) { g.filter = func(k wire.Kind) bool { return k != wire.KindCommit } })
	if now, later := stampNow(t, db), stamped(t, other, nil, y); later.Compare(now) <= 0 {
		t.Errorf("%v came after %v", later, now)
	}
	f.on(1, func(g *fakeShard) { g.filter = nil })
}

func TestStampFarAheadMovesNoClock(t *testing.T) {
	f, ctx := newFake(t, 3), within(t, patience)
	db := f.open()
	y, z := f.keyAt(1, "y"), f.keyAt(2, "z")
	f.on(0, func(g *fakeShard) { g.ahead = time.Hour })
	ahead := stamped(t, db, nil, f.keyAt(0, "x"))
	for _, keys := range [][]string{{y}, {y, z}} {
		stamp := ahead
		if err := db.Update(ctx, setting(nil, keys...), client.StampTo(&stamp)); !errors.Is(err, client.ErrClock) || !stamp.IsZero() {
			t.Errorf("with StampTo: %v, %v", stamp, err)
		}
		if err := db.Update(ctx, setting(nil, keys...)); err != nil {
			t.Errorf("without StampTo: %v", err)
		}
	}
	streamOf(t, db.Watch(ctx, client.WatchOptions{Prefix: "{" + y + "}", After: ahead})).fails(client.ErrClock)
	if now := stamped(t, f.open(), nil, y, z); time.Until(now.Time()) > time.Minute {
		t.Errorf("the clock has moved to %v", now.Time())
	}
}

// Nobody has watched the shard yet, so it keeps little.
func TestForgottenChangesAreTooOld(t *testing.T) {
	db := newFake(t, 1).open()
	old := stamped(t, db, nil, "a")
	fill := func() {
		for range 3 {
			stamped(t, db, make([]byte, 600_000), "b")
		}
	}
	fill()
	watchAfter(t, db, old).fails(client.ErrTooOld)
	s := streamOf(t, db.Follow(within(t, patience), client.WatchOptions{After: old}))
	if all := s.expect("a", "b"); !all.Reset {
		t.Error("a snapshot without Reset")
	}
	fill()
	for range 3 {
		s.expect("b")
	}
}

// A shard loses a commit that the watch has shown. Its clock is then behind that commit, so only
// the generation tells.
func TestStampOfAnEarlierGenerationIsTooOld(t *testing.T) {
	f := newFake(t, 1)
	db := f.open()
	stamped(t, db, nil, "kept")
	s := streamOf(t, db.Follow(within(t, patience), client.WatchOptions{}))
	s.expect("kept")
	var saved *participant.Staging
	f.on(0, func(g *fakeShard) {
		data, _, _, _ := g.state.Snapshot().Piece(nil, 1<<20)
		saved, g.ahead = g.state.Stage(), 900*time.Millisecond
		if err := saved.Add(data); err != nil {
			t.Fatal(err)
		}
	})
	lost := []client.Stamp{stamped(t, db, nil, "lost"), s.expect("lost").Stamp}
	f.on(0, func(g *fakeShard) {
		*g.state, g.ahead = *participant.New(participant.Config{Map: f.topology.Map}), 0
		g.state.Restore(saved)
		g.state.RestoreCopy(wire.Generation(1).Base()+1, nil)
		rollback := twopc.RollbackBody.Append(nil, &twopc.Rollback{Cuts: []txn.Timestamp{twopc.Never}})
		g.state.Apply(g.state.Applied()+1, g.wall(), [][]byte{participant.Encode(wire.KindRollback, rollback)}, nil)
	})
	for _, stamp := range lost {
		stamp, _ = client.ParseStamp(stamp.String())
		watchAfter(t, f.open(), stamp).fails(client.ErrTooOld)
	}
	if all := s.expect("kept"); !all.Reset {
		t.Error("a snapshot without Reset")
	}
	stamped(t, db, nil, "new")
	s.expect("new")
}

// A watch of an idle cluster writes nothing to the logs. It ends with its context, or its client.
func TestIdleWatch(t *testing.T) {
	f := newFake(t, 2)
	db := f.open()
	opts := client.WatchOptions{After: stampNow(t, db)}
	eventually(t, "the stamp is committed", func() bool { return f.prepared() == 0 })
	ctx, cancel := context.WithCancel(t.Context())
	var before wire.Op
	f.on(0, func(g *fakeShard) {
		asked := 0
		before, g.watch = g.state.Applied(), func(wire.Frame) {
			if asked++; asked == 3 {
				cancel()
			}
		}
	})
	streamOf(t, db.Watch(ctx, opts)).fails(context.Canceled)
	f.on(0, func(g *fakeShard) {
		if n := g.state.Applied() - before; n > 0 {
			t.Errorf("%d entries", n)
		}
		g.watch = func(wire.Frame) { go db.Close() }
	})
	streamOf(t, db.Watch(t.Context(), opts)).fails(client.ErrClosed)
}

func TestWatchReportsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := newFake(t, 2).open()
		s := streamOf(t, db.Watch(within(t, patience), client.WatchOptions{Prefix: "quiet/", After: stampNow(t, db), Progress: true}))
		for other := stamped(t, db, nil, "other"); s.expect().Stamp.Compare(other) < 0; {
			t.Log("the idle shard is behind")
		}
	})
}

func TestWatchRefusesBadInput(t *testing.T) {
	db, ctx := newFake(t, 1).open(), within(t, patience)
	now := stampNow(t, db)
	for _, text := range []string{"7", "x", now.String() + ".", now.String() + " ", now.String() + ".70000", "-" + now.String()[1:], now.String()[:20]} {
		if _, err := client.ParseStamp(text); !errors.Is(err, client.ErrInvalid) {
			t.Errorf("the stamp %q: %v", text, err)
		}
	}
	foreign, _ := client.ParseStamp(strings.Replace(now.String(), fmt.Sprintf("-%08x-", theBootstrap), "-00000001-", 1))
	watchAfter(t, db, foreign).fails(client.ErrTooOld)
	streamOf(t, db.Watch(ctx, client.WatchOptions{Prefix: "\x00p"})).fails(client.ErrReservedKey)
	streamOf(t, db.Follow(ctx, client.WatchOptions{Prefix: strings.Repeat("k", 5000)})).fails(client.ErrTooLarge)
	if err := db.View(ctx, setting(nil), client.StampTo(&now)); !errors.Is(err, client.ErrInvalid) {
		t.Errorf("a view with a stamp: %v", err)
	}
}

func TestWatchOfOneKey(t *testing.T) {
	f, ctx := newFake(t, 2), within(t, patience)
	db, key := f.open(), f.keyAt(0, "key")
	opts := client.WatchOptions{Key: key}
	absent := streamOf(t, db.Follow(ctx, opts))
	absent.expect()
	stamped(t, db, nil, f.keyAt(0, key+"-backup"))
	must(t, db.Put(ctx, key, []byte("1"), client.WithTTL(time.Hour)))
	stamped(t, db, nil, f.keyAt(0, key+"-backup"), f.keyAt(1, key+"-backup"))
	changed, read := absent.expect(key).Changes[0], streamOf(t, db.Follow(ctx, opts)).expect(key).Changes[0]
	if string(read.Value) != "1" || !reflect.DeepEqual(changed, read) {
		t.Errorf("the watch shows %+v, and a snapshot %+v", changed, read)
	}
	must(t, db.Delete(ctx, key))
	absent.expect(key)
	streamOf(t, db.Watch(ctx, client.WatchOptions{Key: key, Prefix: "k"})).fails(client.ErrInvalid)
	streamOf(t, db.Watch(ctx, client.WatchOptions{Key: "\x00p"})).fails(client.ErrReservedKey)
}

// The clocks of shard 1 are behind, so it commits before a stamp that shard 0 has given earlier.
func TestStampOfOneShardContinuesOnlyItsHashSlot(t *testing.T) {
	f, ctx := newFake(t, 3), within(t, patience)
	db := f.open()
	tag, y := tagOf(db, 0), f.keyAt(1, "y")
	f.on(0, func(g *fakeShard) { g.ahead = 900 * time.Millisecond })
	s := streamOf(t, db.Follow(ctx, client.WatchOptions{Prefix: tag + "a"}))
	snapshot := s.expect().Stamp
	stamped(t, db, nil, tag+"a")
	stamps := []client.Stamp{snapshot, s.expect(tag + "a").Stamp}
	stamped(t, f.open(), nil, y)
	stamped(t, db, nil, tag+"a1", tag+"b")
	for _, stamp := range stamps {
		// Earlier releases take numbers of 16 bits and x, and ignore those beyond the last shard.
		saved, err := client.ParseStamp(stamp.String())
		if err != nil || saved != stamp || !regexp.MustCompile(`-0\.x\.x\.0\d+$`).MatchString(stamp.String()) {
			t.Fatalf("%v is read as %v, %v", stamp, saved, err)
		}
		for _, key := range []string{tag + "a1", tag + "b"} {
			streamOf(t, db.Watch(ctx, client.WatchOptions{Key: key, After: saved})).expect(key)
		}
		streamOf(t, db.Watch(ctx, client.WatchOptions{Key: y, After: saved})).fails(client.ErrTooOld)
		watchAfter(t, db, saved).fails(client.ErrTooOld)
		streamOf(t, db.Follow(ctx, client.WatchOptions{Key: y, After: saved})).expect(y)
	}
	// The stamps of earlier releases name no slot.
	text, _, _ := strings.Cut(stamps[1].String(), ".")
	old, _ := client.ParseStamp(text + ".x")
	streamOf(t, db.Watch(ctx, client.WatchOptions{Prefix: tag, After: old})).expect(tag+"a1", tag+"b")
}

// Shard 0 forgets the stamp with which the watch began, while its request waits there.
func TestLargeValuesOfOtherKeysEndNoWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, ctx := newFake(t, 2), within(t, patience)
		db, key := f.open(), f.keyAt(1, "config/x")
		s := streamOf(t, db.Watch(ctx, client.WatchOptions{Prefix: "config/", After: stampNow(t, db), Heartbeat: 5 * time.Second}))
		go func() {
			for range 22 {
				time.Sleep(200 * time.Millisecond)
				_ = db.Put(ctx, f.keyAt(0, "large"), make([]byte, 1<<20))
			}
			_ = db.Put(ctx, key, nil)
		}()
		s.expect(key)
		time.Sleep(time.Second)
	})
}
