package redis

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
)

// dyingConn sends nothing after the datagram with which its client has locked a key.
type dyingConn struct {
	transport.Conn
	lastWords string
	dead      atomic.Bool
}

func (c *dyingConn) Send(batch []transport.Datagram) error {
	if c.dead.Load() {
		return nil
	}
	for _, d := range batch {
		if bytes.Contains(d.Data, []byte(c.lastWords)) {
			c.dead.Store(true)
		}
	}
	return c.Conn.Send(batch)
}

// A client dies while it has a key locked at the shard of pub/sub, and its other shard is down.
func TestSlowSubscribersGoOnBesideALockedKey(t *testing.T) {
	t.Parallel()
	s, ctx := start(t, Config{}), t.Context()
	udp, err := transport.ListenUDP(netip.MustParseAddrPort("127.0.0.1:0"), transport.Options{})
	if err != nil {
		t.Fatal(err)
	}
	up := s.db.ShardOf(messagePrefix)
	dead := (up + 1) % 2
	cfg, conn := s.cluster.Config(), &dyingConn{Conn: udp, lastWords: "last words"}
	cfg.Conn, cfg.CloseWait = conn, time.Millisecond
	other, err := client.Open(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	locked, down := s.keyAt(up), s.keyAt(dead)
	write := func(value string) error {
		return other.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
			return errors.Join(tx.Put(ctx, locked, []byte(value)), tx.Put(ctx, down, nil))
		})
	}
	if err := write("opens the sessions"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.db.GetMulti(ctx, locked, down); err != nil { // it waits for the Commits
		t.Fatal(err)
	}
	early, late := s.dial(), s.dial()
	early.do("SUBSCRIBE news", "...")
	s.cluster.ShardOutage(t, dead)
	go func() { _ = write(conn.lastWords) }() // it never ends
	s.await("the lock", func() bool {
		ctx, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		_, err := s.db.Get(ctx, locked)
		e, ok := errors.AsType[*client.Error](err)
		return ok && e.Shard == int64(dead)
	})
	late.do("SUBSCRIBE news", "...")
	s.dial().do("PUBLISH news today", "2")
	early.expect("[message news today]")
	late.expect("[message news today]")
}
