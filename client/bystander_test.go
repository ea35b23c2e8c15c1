package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/twopc"
)

// service is a program whose goroutines share a client of three shards, in virtual time.
type service struct {
	*fake
	db      *client.Client
	link    *narrow
	ctx     context.Context // of the goroutines
	callers sync.WaitGroup
}

// narrow is a link whose datagrams wait in one queue, once it has a speed.
type narrow struct {
	transport.Conn
	byteTime atomic.Int64
	freeAt   time.Time
}

func (c *narrow) Send(batch []transport.Datagram) error {
	if c.byteTime.Load() == 0 {
		return c.Conn.Send(batch)
	}
	for _, d := range batch {
		d.Data = slices.Clone(d.Data)
		wait := max(0, time.Until(c.freeAt)) + time.Duration(int64(len(d.Data))*c.byteTime.Load())
		c.freeAt = time.Now().Add(wait)
		time.AfterFunc(wait, func() { _ = c.Conn.Send([]transport.Datagram{d}) })
	}
	return nil
}

func playService(t *testing.T, play func(*service) error) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		s := &service{fake: newFake(t, 3), ctx: ctx}
		defer s.callers.Wait()
		defer cancel()
		cfg := s.config()
		s.link = &narrow{Conn: cfg.Conn}
		cfg.Conn, cfg.CloseWait = s.link, time.Millisecond
		var err error
		s.db, err = client.Open(ctx, cfg)
		must(t, err)
		defer s.db.Close()
		must(t, s.write(ctx, "first", 0, 0, 1, 2))
		time.Sleep(10 * time.Millisecond)
		if err := play(s); err != nil {
			wrong = err.Error()
		}
	})
	return wrong
}

// crowd starts callers, and returns when all wait or are done.
func (s *service) crowd(n int, call func(name string) error) (succeeded *atomic.Int32) {
	succeeded = new(atomic.Int32)
	for i := range n {
		s.callers.Go(func() {
			if call(fmt.Sprint("crowd", i, "/")) == nil {
				succeeded.Add(1)
			}
		})
	}
	synctest.Wait()
	return succeeded
}

func (s *service) cut(shard int) {
	s.on(shard, func(g *fakeShard) { g.filter = func(wire.Kind) bool { return false } })
}

func (s *service) write(ctx context.Context, name string, bytes int, shards ...int) error {
	tx := s.db.Begin()
	for _, g := range shards {
		_ = tx.Put(ctx, s.keyAt(g, name), make([]byte, bytes)) // the commit fails with its error
	}
	return tx.Commit(ctx)
}

func (s *service) read(ctx context.Context, name string, shards ...int) error {
	var keys []string
	for _, g := range shards {
		keys = append(keys, s.keyAt(g, name))
	}
	return s.db.View(ctx, func(ctx context.Context, tx *client.Txn) error { return second(tx.GetAll(ctx, keys...)) })
}

// bystander makes small calls to the shards 0 and 2, each within a time.
func (s *service) bystander(limit time.Duration) error {
	return errors.Join(
		s.read(within(s.t, limit), "own", 0), s.write(within(s.t, limit), "own", 1, 0),
		s.read(within(s.t, limit), "own", 0, 2), s.write(within(s.t, limit), "both", 1, 0, 2),
		second(s.db.Count(within(s.t, limit), "{"+s.keyAt(0, "tag")+"}")),
	)
}

// keepBusy makes more writes to shard 0 than it keeps above the low-water mark.
func (s *service) keepBusy() error {
	for range twopc.MaxRecords + 1 {
		if err := s.write(within(s.t, 250*time.Millisecond), "busy", 1, 0); err != nil {
			return err
		}
	}
	return nil
}

// writeUnequalParts commits a transaction whose small part at shard 0 waits for a large one.
func (s *service) writeUnequalParts(name string) error {
	tx := s.db.Begin()
	return errors.Join(tx.Put(s.ctx, s.keyAt(0, name), nil), tx.Put(s.ctx, s.keyAt(1, name), make([]byte, 2<<20)), tx.Commit(s.ctx))
}

// besideOutage lets more callers wait for shard 1 than its lanes hold.
func besideOutage(call func(ctx context.Context, s *service, name string) error) func(*service) error {
	return func(s *service) error {
		s.cut(1)
		s.crowd(4*client.WindowCalls+100, func(name string) error { return call(s.ctx, s, name) })
		s.crowd(client.WindowCalls, func(name string) error { return s.db.Delete(s.ctx, s.keyAt(1, name)) })
		time.Sleep(1100 * time.Millisecond)
		err := call(within(s.t, time.Millisecond), s, "late")
		if !failedAt(err, client.ErrUnavailable, 1) || !strings.Contains(err.Error(), "nothing was sent") {
			return fmt.Errorf("a further call to the shard that is down: %v", err)
		}
		return s.bystander(20 * time.Millisecond)
	}
}

var bystanders = []struct {
	name, mutants string
	play          func(*service) error
}{
	{"writes to a dead shard", "shards-share-a-window refusal-names-no-shard",
		besideOutage(func(ctx context.Context, s *service, name string) error { return s.write(ctx, name, 1, 1) })},
	{"reads of a dead and a healthy shard", "dead-shard-fills-others overdue-without-bound",
		besideOutage(func(ctx context.Context, s *service, name string) error { return s.read(ctx, name, 0, 1) })},
	{"writes to a dead and a healthy shard", "",
		besideOutage(func(ctx context.Context, s *service, name string) error { return s.write(ctx, name, 600, 0, 1) })},
	{"scans of all shards", "callers-share-a-limit",
		besideOutage(func(ctx context.Context, s *service, name string) error {
			return second(s.db.Scan(ctx, client.ScanOptions{Prefix: name}))
		})},
	{"a busy shard beside a late one", "mark-waits-for-outage late-shard-refuses", func(s *service) error {
		s.cut(1)
		s.crowd(1, func(name string) error { return s.write(s.ctx, name, 1, 1) })
		if err := s.keepBusy(); err != nil {
			return err
		}
		time.AfterFunc(100*time.Millisecond, func() { s.found(1) })
		return s.write(within(s.t, time.Second), "later", 1, 1)
	}},
	{"a busy shard beside a large transaction with a dead one", "deferred-prepare-blocks", func(s *service) error {
		s.cut(1)
		s.crowd(1, s.writeUnequalParts)
		return s.keepBusy()
	}},
	{"commits that cannot end lock no more keys", "doomed-commits-lock", func(s *service) error {
		s.cut(1)
		s.crowd(1, func(string) error { return s.write(s.ctx, "early", 1, 0, 1) })
		time.Sleep(time.Second)
		s.crowd(1, func(string) error { return s.write(s.ctx, "own", 1, 0, 1) })
		return s.bystander(20 * time.Millisecond)
	}},
	{"reads without answers at the same shard", "overdue-calls-stay renewal-waits-in-line", func(s *service) error {
		s.on(0, func(g *fakeShard) {
			g.drop = func(f wire.Frame) bool { return bytes.Contains(f.Body, []byte("crowd")) }
		})
		s.crowd(client.WindowCalls, func(name string) error { return s.read(s.ctx, name, 0) })
		read := func(ctx context.Context, tx *client.Txn) error { return second(tx.GetAll(ctx, s.keyAt(0, "lock"))) }
		return errors.Join(extra.Of(s.db).KeepAlive().View(within(s.t, time.Millisecond), read), s.bystander(time.Second))
	}},
	{"bulk writes on a narrow link", "sizes-share-a-lane bytes-are-free", func(s *service) error {
		const writers, valueBytes = 100, 50_000 // 2.5 s of the link
		s.link.byteTime.Store(500)
		written := s.crowd(writers, func(name string) error { return s.write(s.ctx, name, valueBytes, 0) })
		for began := time.Now(); written.Load() < writers; time.Sleep(100 * time.Millisecond) {
			if err := s.write(within(s.t, 400*time.Millisecond), "own", 1, 0); err != nil {
				return err
			}
			if time.Since(began) > 4*time.Second {
				return fmt.Errorf("only %d large values are written", written.Load())
			}
		}
		return nil
	}},
	{"bulk reads on a full link", "read-size-unlearned", func(s *service) error {
		const readers = 4*client.WindowCalls + 100
		must(s.t, s.write(s.ctx, "large", 17_000, 0))
		s.on(0, func(g *fakeShard) { g.SetCanSend(func(wire.Addr, int) bool { return false }) })
		read := s.crowd(readers, func(string) error { return s.read(s.ctx, "large", 0) })
		time.Sleep(1100 * time.Millisecond)
		err := s.bystander(400 * time.Millisecond)
		s.on(0, func(g *fakeShard) { g.SetCanSend(nil) })
		time.Sleep(5 * time.Second)
		if read.Load() != readers {
			return fmt.Errorf("only %d large values are read", read.Load())
		}
		return err
	}},
	{"additions to a hot key, some with a dead shard", "", func(s *service) error {
		order := func(ctx context.Context, name string, shard int) error {
			return inUpdate(addToFirst)(ctx, s.db, s.keyAt(0, "orders"), s.keyAt(shard, name))
		}
		var next, failed atomic.Int32
		s.link.byteTime.Store(100)
		time.AfterFunc(100*time.Millisecond, func() { s.cut(1) })
		until := time.Now().Add(120 * time.Millisecond)
		s.crowd(12, func(name string) error {
			shard := 1 + int(next.Add(1)%2)
			for i := 0; time.Now().Before(until); i++ {
				if order(within(s.t, 2*time.Second), fmt.Sprint(name, i), shard) != nil && shard == 2 {
					failed.Add(1)
				}
			}
			return nil
		})
		s.callers.Wait()
		if stats := s.db.Stats(); failed.Load() > 0 || stats.HotCommits == 0 || stats.Merged == 0 {
			return fmt.Errorf("%d additions have failed at healthy shards: %+v", failed.Load(), stats)
		}
		return nil
	}},
	{"many watches", "", func(s *service) error {
		const watches = 1500
		key := "{" + s.keyAt(0, "watched") + "}"
		woken := s.crowd(watches, func(string) error { return firstError(s.db.Watch(s.ctx, client.WatchOptions{Prefix: key})) })
		time.Sleep(200 * time.Millisecond)
		err := errors.Join(s.bystander(20*time.Millisecond), s.db.Put(s.ctx, key, nil))
		time.Sleep(time.Second)
		if woken.Load() != watches {
			return fmt.Errorf("%d watches have seen the change", woken.Load())
		}
		return err
	}},
}

func TestCallsDoNotTakeEachOtherDown(t *testing.T) {
	t.Parallel()
	for _, b := range bystanders {
		t.Run(b.name, func(t *testing.T) {
			if wrong := playService(t, b.play); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}
