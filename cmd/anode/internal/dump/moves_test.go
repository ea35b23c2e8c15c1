package dump

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/slots"
)

// The keys of a resharded cluster fill several pages of a scan, and several blocks of a dump.
const movedKeys, movedBytes = 1500, 2000

type resharded struct {
	*local.Cluster
	t  *testing.T
	db *client.Client
}

func startResharded(t *testing.T, nodes, shards int) *resharded {
	return startWith(t, local.Config{Nodes: nodes, Shards: shards, MaxShards: 4})
}

func startWith(t *testing.T, cfg local.Config) *resharded {
	cluster, err := local.Start(t.Context(), cfg)
	c := &resharded{Cluster: cluster, t: t}
	c.must(err)
	t.Cleanup(c.Stop)
	c.db, err = client.Open(t.Context(), client.Config{Servers: c.Servers(), Key: c.ClientKey(), ReservedKeys: true})
	c.must(err)
	t.Cleanup(func() { c.db.Close() })
	return c
}

func (c *resharded) must(err error) {
	if c.t.Helper(); err != nil {
		c.t.Fatal(err)
	}
}

func movedKey(i int) string { return fmt.Sprintf("key-%04d", i) }

// fill gives all keys a value that repeats a letter. Without one it deletes them.
func (c *resharded) fill(letter string) (err error) {
	for first := 0; first < movedKeys && err == nil; first += 100 {
		err = c.db.Update(c.t.Context(), func(ctx context.Context, tx *client.Txn) (err error) {
			for i := first; i < first+100 && err == nil; i++ {
				if letter == "" {
					err = tx.Delete(ctx, movedKey(i))
				} else {
					err = tx.Put(ctx, movedKey(i), bytes.Repeat([]byte(letter), movedBytes))
				}
			}
			return err
		})
	}
	return err
}

// midway is a buffer that calls a function once, when it has got the first blocks of a dump.
type midway struct {
	bytes.Buffer
	do func() error
}

func (m *midway) Write(p []byte) (int, error) {
	n, err := m.Buffer.Write(p)
	if m.do != nil && m.Len() > 2*blockBytes {
		err, m.do = m.do(), nil
	}
	return n, err
}

// dump makes a dump, and checks that it has each key once, with a letter.
func (c *resharded) dump(incomplete bool, letter string, meanwhile func() error) ([]byte, Summary) {
	c.t.Helper()
	out := &midway{do: meanwhile}
	s, err := (&Dump{DB: c.db, Timeout: time.Minute, Incomplete: incomplete, Progress: io.Discard}).To(c.t.Context(), out)
	c.must(err)
	in, err := NewReader(bytes.NewReader(out.Bytes()))
	c.must(err)
	for i := range movedKeys {
		if key, value, err := in.Next(); string(key) != movedKey(i) || !bytes.HasPrefix(value, []byte(letter)) || s.Pairs != movedKeys {
			c.t.Fatalf("pair %d of %d is %s=%.1s, want the letter %s: %v", i, s.Pairs, key, value, letter, err)
		}
	}
	return out.Bytes(), s
}

func TestADumpSpansMoves(t *testing.T) {
	t.Parallel()
	c := startResharded(t, 1, 2)
	c.must(c.fill("a"))
	c.dump(false, "a", func() error { return errors.Join(c.Rebalance(t.Context(), 3), c.fill("b")) })
	c.dump(true, "b", func() error { return errors.Join(c.Rebalance(t.Context(), 4), c.fill("c")) })
	if _, s := c.dump(false, "c", nil); s.Shards != 4 {
		t.Errorf("the dump is of %d shards", s.Shards)
	}
}

func TestADumpSpansAChangeOfLeader(t *testing.T) {
	t.Parallel()
	c := startResharded(t, 3, 1)
	c.must(c.fill("a"))
	c.dump(false, "a", func() error {
		for i := 0; ; i = (i + 1) % 3 {
			if c.Node(i).Status(t.Context())[0].Role.Serving {
				c.Kill(i)
				return errors.Join(c.fill("b"), c.fill("c"), c.fill("d")) // more than a shard keeps unasked
			}
		}
	})
}

// A copy of the source still has the keys that it has given away.
func TestAnIncompleteDumpHasMovedKeysOnce(t *testing.T) {
	t.Parallel()
	c := startResharded(t, 3, 1)
	c.must(errors.Join(c.fill("a"), c.Rebalance(t.Context(), 2), c.fill("b")))
	c.dump(false, "b", nil)
	for _, other := range append(c.Node(1).Status(t.Context()), c.Node(2).Status(t.Context())...) {
		for c.Node(0).Status(t.Context())[other.Group].Applied < other.Applied {
			time.Sleep(10 * time.Millisecond)
		}
	}
	c.Kill(1)
	c.Kill(2)
	for slices.ContainsFunc(c.Node(0).Status(t.Context()), func(s server.ReplicaState) bool { return s.Role.Serving }) {
		time.Sleep(10 * time.Millisecond)
	}
	if _, s := c.dump(true, "b", nil); len(s.Incomplete) != 2 || s.Incomplete[1].Slots != "" {
		t.Errorf("the incomplete shards are %v", s.Incomplete)
	}
}

// The only copy of the target is from before the move. It lacks keys that are older than itself.
func TestAnIncompleteDumpNamesTheSlotsThatItLacks(t *testing.T) {
	t.Parallel()
	c := startWith(t, local.Config{Nodes: 3, Shards: 2, Durability: server.Async})
	c.must(c.fill("a"))
	c.Kill(2)
	c.must(c.Rebalance(t.Context(), 1))
	c.dump(false, "a", nil)
	c.Kill(0)
	c.Kill(1)
	c.must(c.StartNode(t.Context(), 2))
	s, err := (&Dump{DB: c.db, Timeout: time.Minute, Incomplete: true, Progress: io.Discard}).To(t.Context(), io.Discard)
	if err != nil || len(s.Incomplete) == 0 || s.Incomplete[0].Slots != "0-16383" {
		t.Errorf("%d keys, and the incomplete shards are %v: %v", s.Pairs, s.Incomplete, err)
	}
}

func TestARestoreFollowsMoves(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), startResharded(t, 1, 1)
	c.must(c.fill("a"))
	data, whole := c.dump(false, "a", nil)
	path := filepath.Join(t.TempDir(), "dump")
	c.must(errors.Join(os.WriteFile(path, data, 0o600), c.fill("")))
	file, err := Open(path)
	c.must(err)
	defer file.Close()
	restore := func(shard *uint32) *Restore {
		return &Restore{DB: c.db, File: file, Whole: whole, Timeout: time.Minute, Shard: shard, Progress: io.Discard}
	}

	// Two shards come while the file is read.
	_, err = readGates(ctx, c.db, time.Minute)
	c.must(err)
	w := &restorer{Restore: restore(nil), selected: slots.All(), pass: mainPass, workers: new(errgroup.Group)}
	w.workers.SetLimit(1)
	in := io.TeeReader(bytes.NewReader(data), &midway{do: func() error { return c.Rebalance(ctx, 3) }})
	c.must(errors.Join(w.read(ctx, in), w.workers.Wait()))
	c.dump(false, "a", nil)

	// Shard 2 did not exist at the time of the dump.
	c.must(c.fill(""))
	_, err = restore(new(uint32(2))).Run(ctx)
	c.must(err)
	for i := range movedKeys {
		key := movedKey(i)
		if _, err := c.db.Get(ctx, key); (err == nil) != (c.db.ShardOf(key) == 2) {
			t.Fatalf("%s of shard %d: %v", key, c.db.ShardOf(key), err)
		}
	}

	c = startResharded(t, 1, 3)
	c.must(errors.Join(c.Rebalance(ctx, 2), c.fill("")))
	if _, err := restore(new(uint32(2))).Run(ctx); err == nil || !strings.Contains(err.Error(), "shard 2 has no slots") {
		t.Errorf("a shard that has given up its slots: %v", err)
	}

	// Shard 0 gets more slots than the client knows of.
	c.must(c.Rebalance(ctx, 1))
	_, err = restore(new(uint32(0))).Run(ctx)
	c.must(err)
	c.dump(false, "a", nil)
}
