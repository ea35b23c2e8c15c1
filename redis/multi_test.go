package redis

import (
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/redis/internal/script"
)

func TestExec(t *testing.T) {
	c := start(t, Config{}).dial()
	c.do("EXEC", "ERR EXEC without MULTI", "MULTI", "OK", "EXEC", "[]")
	c.do("MULTI", "OK", "SET a x", "QUEUED", "PING", "QUEUED", "INCR a", "QUEUED", "BLPOP l 0", "QUEUED", "ECHO e", "QUEUED", "GET a", "QUEUED",
		"EXEC", "[OK PONG ERR value is not an integer or out of range nil e x]")
	c.do("MULTI", "OK", "GET", "ERR wrong number...", "SET a y", "QUEUED", "EXEC", "EXECABORT ...")
	c.do("MULTI", "OK", "SET a y", "QUEUED", "DISCARD", "OK", "GET a", "x")
	c.do("MULTI", "OK", "CLIENT REPLY OFF", "ERR Command not allowed...", "EXEC", "EXECABORT ...")
}

func TestQueuedScriptsCountOnce(t *testing.T) {
	c := conn{s: new(server), multi: &multi{}}
	c.s.stats.init()
	a, b := &script.Script{Bytes: maxQueued}, &script.Script{Bytes: 1024}
	a.Bytes -= b.Bytes
	for _, s := range []*script.Script{a, a, b} {
		c.queue(call{args: [][]byte{nil, nil, []byte("0")}, eval: &evaluation{script: s}})
		if c.multi.refused != (s == b) {
			t.Fatalf("%q", c.w.Buf)
		}
	}
}

func TestWatchNoticesEveryChange(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), s.another().dial()
	other.do("SET s v", "OK", "HSET h f 1", "1", "RPUSH l a", "1", "ZADD z 1 m", "1")
	for _, changes := range [][]string{{"SET s v"}, {"EXPIRE s 1000"}, {"HSET h f 2"}, {"LSET l 0 b"}, {"ZINCRBY z 1 m"}, {"SET new 1", "DEL new"}} {
		t.Log(changes)
		c.do("WATCH s h l z new", "OK")
		for _, change := range changes {
			other.ask(change)
		}
		c.do("WATCH s", "OK", "MULTI", "OK", "INCR n", "QUEUED", "CLIENT SETNAME x", "QUEUED", "EXEC", "nil", "CLIENT GETNAME", "nil")
	}
	c.do("WATCH s", "OK", "SET s w", "OK", "MULTI", "OK", "EXEC", "nil")
	c.do("WATCH s", "OK", "SET s w", "OK", "UNWATCH", "OK", "MULTI", "OK", "INCR n", "QUEUED", "EXEC", "[1]")
}

func TestExecRetriesOtherConflicts(t *testing.T) {
	s := start(t, Config{})
	c, other, watched, n := s.dial(), s.another().dial(), s.keyAt(0), s.keyAt(1)
	for _, first := range []string{"UNWATCH", "WATCH " + watched} {
		c.do(first, "OK", "MULTI", "OK", "SET "+watched+" x", "QUEUED", "INCR "+n, "QUEUED")
		resume := s.pause("commit", c, "EXEC")
		other.do("SET "+n+" 10", "OK")
		resume()
		c.expect("[OK 11]")
	}
}

// cutConn loses all frames for shard 1 while on is set, whichever port they take.
type cutConn struct {
	transport.Conn
	on atomic.Bool
}

func (c *cutConn) Send(batch []transport.Datagram) error {
	var rest []transport.Datagram
	for _, d := range batch {
		transport.Sort(d, 0, func(shard wire.ShardID, part transport.Datagram) {
			if shard != 1 || !c.on.Load() {
				rest = append(rest, part)
			}
		})
	}
	return c.Conn.Send(rest)
}

// A transaction locks a watched key, cannot reach its other shard, and is aborted.
func TestLockIsNoChange(t *testing.T) {
	s, ctx := start(t, Config{}), t.Context()
	udp, err := transport.ListenUDP(netip.MustParseAddrPort("0.0.0.0:0"), transport.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cfg, cut := s.cluster.Config(), &cutConn{Conn: udp}
	cfg.Conn, cfg.CloseWait = cut, time.Millisecond
	other, err := client.Open(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	write := func(ctx context.Context, tx *client.Txn) error {
		_ = tx.Put(ctx, s.keyAt(0), nil)
		return tx.Put(ctx, s.keyAt(1), nil)
	}
	if err := other.Update(ctx, write); err != nil {
		t.Fatal(err)
	}
	watched := s.db.Begin()
	if _, err := watched.GetAll(ctx, s.keyAt(0), s.keyAt(1)); err != nil {
		t.Fatal(err)
	}
	cut.on.Store(true)
	go func() { _ = other.Update(ctx, write, client.Attempts(1)) }()
	for began := time.Now(); time.Since(began) < 200*time.Millisecond; {
		if errors.Is(s.checkWatched(ctx, watched), errWatched) {
			t.Fatal("the key counts as changed")
		}
	}
}
