package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/participant"
)

const userKeys = "user:{7}:cart=v user:{7}:orders=v "

// tagged returns a cluster with two keys of one tag, and the shard that has them. It is not the
// first one, so that its number is not its place among the shards that a scan asks.
func tagged(t *testing.T) (f *fake, c *client.Client, owner uint32) {
	f = newFake(t, 3)
	c = f.open()
	put(t, c, "user:{7}:cart", "user:{7}:orders", "user:{4", "a", "z")
	if owner = c.ShardOf("user:{7}:cart"); c.ShardOf("user:{7}:orders") != owner || c.ShardOf("7") != owner || owner == 0 {
		t.Fatal("the keys of one tag are on different shards, or on the first one")
	}
	return f, c, owner
}

func TestAScanWithinATagAsksOneShard(t *testing.T) {
	f, c, owner := tagged(t)
	for g := range f.shards {
		if uint32(g) != owner {
			f.on(g, func(g *fakeShard) { g.filter = func(k wire.Kind) bool { return k != wire.KindScan } })
		}
	}
	ctx, opts := within(t, patience), client.ScanOptions{Prefix: "user:{7}:"}
	err := c.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
		if got := text(t, tx.Scan(ctx, opts)); got != userKeys {
			t.Errorf("a transaction finds %q", got)
		}
		return tx.Put(ctx, "a", nil)
	})
	if err != nil {
		t.Error(err)
	}
	s, err := c.Snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if got := text(t, s.Scan(ctx, opts)); got != userKeys {
		t.Errorf("a snapshot has %q", got)
	}
	wantCount(t, c, "user:{7}:", 2)
	wantCount(t, c, "user:{7}:c", 1)
	for _, prefix := range []string{"", "user:", "user:{7"} {
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if _, err := c.Scan(ctx, client.ScanOptions{Prefix: prefix}); !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("a scan of %q does without the other shards: %v", prefix, err)
		}
		cancel()
	}
}

// Only the copy of the shard that owns the tag concerns the scan. Here no node has one.
func TestAScanWithinATagReadsTheCopyOfItsShard(t *testing.T) {
	_, c, owner := tagged(t)
	ctx := within(t, patience)
	for g := range c.Shards() {
		want := userKeys
		if g == owner {
			want = ""
		}
		s, err := c.SnapshotWith(ctx, []client.Copy{{Shard: g}})
		if err != nil {
			t.Fatal(err)
		}
		if got := text(t, s.Scan(ctx, client.ScanOptions{Prefix: "user:{7}:"})); got != want {
			t.Errorf("without shard %d a snapshot has %q, want %q", g, got, want)
		}
	}
}

func TestReservedKeysAreRefused(t *testing.T) {
	c, ctx := newFake(t, 2).open(), within(t, patience)
	s, err := c.Snapshot(ctx)
	if err != nil {
		t.Fatal(err)
	}
	tx := c.Begin()
	for what, err := range map[string]error{
		"get": second(c.Get(ctx, "\x00k")), "put": c.Put(ctx, "\x00k", nil), "delete": c.Delete(ctx, "\x00"),
		"get of a snapshot": second(s.Get(ctx, "\x00k")), "put of a transaction": tx.Put(ctx, "\x00k", nil),
		"commit": tx.Commit(ctx),
	} {
		if !errors.Is(err, client.ErrReservedKey) || !errors.Is(err, client.ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// insert stores a key that clients cannot write.
func (g *fakeShard) insert(key string) {
	op, id := g.state.Applied()+1, txn.ID{Client: 1, Seq: 1}
	g.state.Apply(op, txn.Timestamp(clock()), [][]byte{{byte(wire.KindOpenSession)}, {byte(wire.KindSubmit)}}, []participant.Command{
		&participant.OpenSession{Message: txn.OpenSession{Client: id.Client, First: id.Seq}},
		&participant.Submit{Message: txn.Submit{ID: id, Session: op, LowWater: id.Seq, Work: txn.Work{Writes: []txn.Write{{Key: []byte(key)}}}}},
	})
}

func TestScansSkipReservedKeys(t *testing.T) {
	f := newFake(t, 1)
	f.on(0, func(g *fakeShard) {
		g.insert("\x00k")
		if !g.state.Value([]byte("\x00k")).Found {
			t.Fatal("not stored")
		}
	})
	c, ctx := f.open(), within(t, patience)
	put(t, c, "\x01", "a")
	for _, reverse := range []bool{false, true} {
		for prefix, want := range map[string]int{"": 2, "\x00": 0, "\x00k": 0, "\x01": 1} {
			if pairs, err := c.Scan(ctx, client.ScanOptions{Prefix: prefix, Reverse: reverse}); err != nil || len(pairs) != want {
				t.Errorf("a scan of %q returns %v, %v", prefix, pairs, err)
			}
		}
	}
	wantCount(t, c, "", 2)
	wantCount(t, c, "\x00", 0)
}
