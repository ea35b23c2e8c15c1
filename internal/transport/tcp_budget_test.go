package transport

import (
	"net"
	"net/netip"
	"testing"
)

// unusedConn is a connection that can only be closed.
type unusedConn struct{ net.Conn }

func (unusedConn) Close() error { return nil }

// portOf opens the streams of a replica that shares a budget.
func portOf(t *testing.T, b *connBudget) *streams {
	l, err := listenTCP(address("127.0.0.1", nil))
	if err != nil {
		t.Fatal(err)
	}
	s := &streams{manager: newManager(streamFormat, maxStreams, nil, patient)}
	s.budget = b
	s.listen(l, s.drop)
	t.Cleanup(func() { s.shut(); s.wg.Wait() })
	return s
}

// arrive lets peers of one host connect, some at a time, and returns how many keep their streams.
func arrive(s *streams, class connClass, peers, together int) int {
	var conns []*tcpConn
	for i := range peers {
		c := s.newConn(unusedConn{}, unauthenticated, netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i+1)))
		s.mu.Lock()
		s.register(c)
		s.mu.Unlock()
		if conns = append(conns, c); len(conns) < together {
			continue
		}
		for _, c := range conns {
			if err := s.enter(c, class, c.addr); err != nil {
				c.end(err)
			}
		}
		conns = nil
	}
	return len(s.open[class])
}

func TestThousandsOfClientsKeepTheirStreams(t *testing.T) {
	for _, together := range []int{1, 5000} {
		s := portOf(t, &connBudget{files: 65536})
		if n := arrive(s, fromClient, 5000, together); n != 5000 {
			t.Errorf("%d at a time: %d have a stream", together, n)
		}
		s.shut()
	}
}

func TestPortsShareFilesAndMemory(t *testing.T) {
	const room = 80
	small := &connBudget{files: 65536}
	small.memory.Store(room * connBytes)
	for _, b := range []*connBudget{small, {files: processFiles + 2*portFiles + room}} {
		first, second := portOf(t, b), portOf(t, b)
		early, late := arrive(first, fromClient, 200, 1), arrive(second, fromClient, 200, 1)
		if early <= room/2 || late < 2 || early+late > room {
			t.Errorf("%d and %d clients", early, late)
		}
		if n := arrive(second, fromNode, 20, 1); n != 20 {
			t.Errorf("%d nodes", n)
		}
		first.shut()
		first.shut()
		if b.ports.Load() != 1 || b.clients.Load() != int64(late) {
			t.Errorf("%d ports and %d clients are left", b.ports.Load(), b.clients.Load())
		}
	}
}
