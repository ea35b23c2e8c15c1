package client_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
)

// Only the first node of the fake answers at its base port.
func TestTheMonitorReportsSilentNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t, 1)
		m, err := client.OpenMonitor(t.Context(), f.config())
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		s, err := m.Status(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if len(s.Nodes) != 3 || s.Nodes[0].Err != nil ||
			!errors.Is(s.Nodes[1].Err, client.ErrSilent) ||
			!errors.Is(s.Nodes[2].Err, client.ErrSilent) {
			t.Errorf("%+v", s.Nodes)
		}
	})
}

// stallingConn lets its next wait end late, and without datagrams.
type stallingConn struct {
	transport.Conn
	next time.Duration
}

func (c *stallingConn) Recv(into []transport.Datagram, wait time.Duration) (int, error) {
	if c.next == 0 {
		return c.Conn.Recv(into, wait)
	}
	time.Sleep(c.next)
	c.next = 0
	return 0, nil
}

func TestAMonitorThatHasStalledTakesNoNodeForSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := newFake(t, 1).config()
		conn := &stallingConn{Conn: cfg.Conn}
		cfg.Conn = conn
		m, err := client.OpenMonitor(t.Context(), cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer m.Close()
		conn.next = 3 * time.Second
		s, err := m.Status(t.Context())
		if err != nil || s.Nodes[0].Err != nil || !errors.Is(s.Nodes[1].Err, client.ErrSilent) {
			t.Errorf("%+v, %v", s.Nodes, err)
		}
	})
}
