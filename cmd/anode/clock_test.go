package main_test

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/replica"
)

// wrongClock is the clock of a machine whose wall clock is off by some nanoseconds.
type wrongClock struct{ by atomic.Int64 }

func (c *wrongClock) Now() replica.Instant {
	t := replica.SystemClock{}.Now()
	t.Wall += c.by.Load()
	return t
}

// dumpText returns all keys and values of a dump as one text.
func dumpText(t *testing.T, path string) string {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r, err := dump.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for {
		key, value, err := r.Next()
		if errors.Is(err, io.EOF) {
			return all.String()
		}
		if err != nil {
			t.Fatal(err)
		}
		all.WriteString(string(key) + "=" + string(value) + " ")
	}
}

// The clocks of some nodes are an hour ahead for a moment. Afterwards a dump has every key, and
// none that was deleted. Reads of the past show the same, or fail.
func TestADumpAfterClocksWereWrong(t *testing.T) {
	t.Parallel()
	for name, wrong := range map[string]int{"one of three": 1, "all": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			clocks := make([]wrongClock, 3)
			cluster := anodetest.Start(t, func(cfg *local.Config) {
				cfg.Shards = 2
				cfg.Clock = func(node int) replica.Clock { return &clocks[node] }
			})
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			db := cluster.Open(t)
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			must(db.Put(ctx, "before", []byte("1")))
			must(db.Put(ctx, "deleted", []byte("1")))
			for i := range wrong {
				clocks[i].by.Store(int64(time.Hour))
			}
			time.Sleep(100 * time.Millisecond) // until the leaders have heard of it
			must(db.Put(ctx, "meanwhile", []byte("1")))
			for i := range wrong {
				clocks[i].by.Store(0)
			}
			time.Sleep(100 * time.Millisecond)
			must(db.Put(ctx, "after", []byte("1")))
			must(db.Delete(ctx, "deleted"))
			written := time.Now()

			const want = "after=1 before=1 meanwhile=1 "
			file := filepath.Join(t.TempDir(), "dump")
			s := sessionWith(t, cluster.Config())
			if got := s.do("", "dump", file); got.exit != 0 {
				t.Fatalf("%+v", got)
			}
			if got := dumpText(t, file); got != want {
				t.Errorf("the dump holds %q, want %q", got, want)
			}
			// The client's idea of the shards' time is late by the delay of an answer.
			for now := (time.Time{}); now.Before(written.Add(time.Millisecond)); time.Sleep(time.Millisecond) {
				var err error
				now, err = db.Now(ctx)
				must(err)
			}
			seen := ""
			must(db.View(ctx, func(ctx context.Context, tx *client.Txn) error {
				seen = ""
				for pair, err := range tx.Scan(ctx, client.ScanOptions{}) {
					if err != nil {
						return err
					}
					seen += pair.Key + "=1 "
				}
				return nil
			}, client.Staleness(time.Microsecond)))
			if seen != want {
				t.Errorf("a stale view shows %q", seen)
			}
			v, err := db.SnapshotAt(time.Now()).Get(ctx, "after")
			if wrong == 1 && err != nil || err != nil && !errors.Is(err, client.ErrClock) {
				t.Errorf("a snapshot by the time of day: %q, %v", v, err)
			}
		})
	}
}
