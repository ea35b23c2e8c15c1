package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
)

// udpOnly is a network that drops large datagrams, like one where a firewall blocks TCP.
type udpOnly struct {
	transport.Conn
	lost losses
}

func (c *udpOnly) Send(batch []transport.Datagram) error {
	return c.Conn.Send(slices.DeleteFunc(slices.Clone(batch), func(d transport.Datagram) bool {
		if len(d.Data) > 16<<10 {
			c.lost.add()
			return true
		}
		return false
	}))
}

func (c *udpOnly) Stats() transport.Stats {
	s := c.Conn.Stats()
	s.Stream.Blocked = append(s.Stream.Blocked, c.Local())
	return s
}

// If a large value cannot be written because TCP is blocked, the error says so.
func TestBlockedTCPIsNamed(t *testing.T) {
	cfg := newFake(t, 1).config()
	conn := &udpOnly{Conn: cfg.Conn}
	cfg.Conn, cfg.CloseWait = conn, time.Millisecond
	db, err := client.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Put(t.Context(), "k", []byte("small")); err != nil {
		t.Fatal(err)
	}
	err = db.Put(conn.lost.timeout(t.Context()), "k", make([]byte, 30_000))
	if !errors.Is(err, client.ErrOutcomeUnknown) || !strings.Contains(err.Error(), "takes no TCP connections") {
		t.Errorf("%v", err)
	}
}
