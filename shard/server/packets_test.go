package server_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/transport/pathmtu"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
)

// probedConn records the size of the largest probe or piece that it receives.
type probedConn struct {
	transport.Conn
	largest atomic.Int64
}

func (c *probedConn) Recv(into []transport.Datagram, wait time.Duration) (int, error) {
	n, err := c.Conn.Recv(into, wait)
	for _, d := range into[:n] {
		if pathmtu.Ours(d.Data) {
			c.largest.Store(max(c.largest.Load(), int64(len(d.Data))))
		}
	}
	return n, err
}

func TestDatagramBytesBoundsThePacketsOfANode(t *testing.T) {
	c := newCluster(t, layOut(1, 1, 1), wire.Keys{})
	cfg, ctx := c.config("n0"), within(t, patience)
	cfg.DatagramBytes = 1300
	n, err := server.Start(context.Background(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	c.nodes["n0"] = n
	conn := &probedConn{Conn: newSocket(t, wire.Keys{}).conn}
	db, err := client.Open(ctx, client.Config{Servers: c.servers(), Conn: conn})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Put(ctx, "k", make([]byte, 5000)); err != nil {
		t.Fatal(err)
	}
	if _, err := db.Get(ctx, "k"); err != nil || conn.largest.Load() != int64(cfg.DatagramBytes) {
		t.Errorf("packets of up to %d bytes: %v", conn.largest.Load(), err)
	}
}
