package dump

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/gate"
)

// emptied dumps the keys of a cluster and deletes them. Each call of the result returns a restore
// with a client of its own.
func (c *resharded) emptied() func() *Restore {
	c.must(c.fill("a"))
	data, whole := c.dump(false, "a", nil)
	c.must(c.fill(""))
	path := filepath.Join(c.t.TempDir(), "dump")
	c.must(os.WriteFile(path, data, 0o600))
	file, err := Open(path)
	c.must(err)
	c.t.Cleanup(func() { file.Close() })
	return func() *Restore {
		db, err := client.Open(c.t.Context(), client.Config{Servers: c.Servers(), Key: c.ClientKey(), ReservedKeys: true})
		c.must(err)
		c.t.Cleanup(func() { db.Close() })
		return &Restore{DB: db, File: file, Whole: whole, Timeout: time.Minute, Progress: io.Discard}
	}
}

// onProgress calls a function once, when a restore has read most keys.
type onProgress struct{ do func() }

func (p *onProgress) Write(line []byte) (int, error) {
	if strings.HasPrefix(string(line), "1280 of") {
		p.do()
	}
	return len(line), nil
}

func (c *resharded) interrupt(r *Restore) {
	c.t.Helper()
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	r.Progress = &onProgress{cancel}
	if _, err := r.Run(ctx); err == nil || !strings.Contains(err.Error(), "stay closed") {
		c.t.Fatal("an interrupted restore:", err)
	}
}

func (c *resharded) wantClosed(when string) {
	c.t.Helper()
	ctx := c.t.Context()
	_, dumped := (&Dump{DB: c.db, Timeout: time.Minute, Incomplete: true, Progress: io.Discard}).To(ctx, io.Discard)
	errs := []error{dumped, c.fill("b")}
	for _, err := range c.db.Watch(ctx, client.WatchOptions{}) {
		errs = append(errs, err)
		break
	}
	for i := range 32 { // they cover all shards
		_, err := c.db.Get(ctx, movedKey(i))
		errs = append(errs, err, c.db.Put(ctx, movedKey(i), nil))
	}
	for i, err := range errs {
		if !errors.Is(err, gate.ErrRestoring) || !errors.Is(err, client.ErrUnavailable) {
			c.t.Fatalf("%s, call %d: %v", when, i, err)
		}
	}
}

func TestAnInterruptedRestoreKeepsClientsOut(t *testing.T) {
	t.Parallel()
	c := startWith(t, local.Config{Nodes: 3, Shards: 1, MaxShards: 4, Durability: server.Async})
	ctx, restore := t.Context(), c.emptied()
	c.interrupt(restore())
	c.wantClosed("after the interruption")
	if _, err := restore().Run(ctx); !errors.Is(err, errUnfinished) {
		t.Fatal("another restore:", err)
	}
	c.must(c.Rebalance(ctx, 2))
	c.wantClosed("after a move")
	for i := range 3 {
		c.Kill(i)
		c.must(c.StartNode(ctx, i))
	}
	c.wantClosed("after restarts")

	resumed := restore()
	resumed.Resume, resumed.Progress = true, &onProgress{func() { c.must(c.Rebalance(ctx, 3)) }}
	resumed.Finish = func() error { c.wantClosed("before the end"); return nil }
	_, err := resumed.Run(ctx)
	c.must(err)
	c.dump(false, "a", nil)
}

// A backup that still grows gives each command without --at another dump.
func TestARestoreIsResumedOnlyWithItsDump(t *testing.T) {
	t.Parallel()
	c := startResharded(t, 1, 2)
	first, second := c.emptied(), c.emptied()
	interrupted := first()
	interrupted.Finish = func() error { return io.ErrClosedPipe }
	if _, err := interrupted.Run(t.Context()); err == nil {
		t.Fatal("the restore was not interrupted")
	}
	other, same := second(), first()
	other.Resume, same.Resume = true, true
	if n, err := other.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "is of other data") {
		t.Fatalf("%+v, %v", n, err)
	}
	c.wantClosed("after the refusal")
	_, err := same.Run(t.Context())
	c.must(err)
	if left, err := same.DB.Count(t.Context(), election); left != 0 || err != nil {
		t.Errorf("%d keys of the restore are left: %v", left, err)
	}
}

func TestARestoreThatIsGivenUpStops(t *testing.T) {
	t.Parallel()
	c := startResharded(t, 1, 2)
	r := c.emptied()()
	r.Progress = &onProgress{func() {
		if closed, err := Abandon(t.Context(), c.db, time.Minute); !closed || err != nil {
			t.Errorf("abandon: %v, %v", closed, err)
		}
	}}
	if _, err := r.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "given up") {
		t.Fatal(err)
	}
	c.must(c.fill("b"))
}

func TestARestoreLeavesAClusterInUseOpen(t *testing.T) {
	t.Parallel()
	c := startResharded(t, 1, 2)
	restore := c.emptied()
	c.must(c.fill("b"))
	for _, resume := range []bool{false, true} {
		r := restore()
		r.Resume = resume
		if _, err := r.Run(t.Context()); err == nil {
			t.Fatal("no error with Resume", resume)
		}
		c.dump(false, "b", nil)
	}
	r := restore()
	r.Shard, r.Finish = new(uint32(0)), func() error { return c.fill("c") }
	_, err := r.Run(t.Context())
	c.must(err)
}

// Nothing was interrupted: the keys that differ from the dump are the work of clients.
func TestResumeNeitherWritesToNorClosesAClusterInUse(t *testing.T) {
	t.Parallel()
	c := startResharded(t, 1, 2)
	ctx, restore := t.Context(), c.emptied()
	resume := func() (finished bool, err error) {
		r := restore()
		r.Resume, r.Finish = true, func() error { finished = true; return nil }
		_, err = r.Run(ctx)
		return finished, err
	}
	for _, cluster := range []string{"an empty cluster", "a cluster whose restore has ended"} {
		if finished, err := resume(); !finished || err != nil {
			t.Fatalf("%s: finished %v, %v", cluster, finished, err)
		}
	}
	erased, changed := movedKey(0), movedKey(movedKeys-1)
	for _, write := range []func() error{
		func() error { return c.db.Delete(ctx, erased) },
		func() error { return c.db.Put(ctx, changed, []byte("new")) },
	} {
		c.must(write())
		if finished, err := resume(); finished || err == nil || !strings.Contains(err.Error(), "there is no interrupted restore") {
			t.Fatalf("finished %v, %v", finished, err)
		}
		if _, err := c.db.Get(ctx, erased); !errors.Is(err, client.ErrNotFound) {
			t.Fatal("the erased key:", err)
		}
	}
	if last, _, err := extra.Of(c.db).LastRestore(ctx); last != 1 || err != nil {
		t.Errorf("the shards were closed %d times: %v", last, err)
	}
}
