package transport

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// The caller overwrites a broadcast as soon as Send returns. The sockets take the first frame at
// once, and only a part of the second one. The third one waits in the queues.
func TestEachPeerGetsAWholeBroadcast(t *testing.T) {
	alice, others := listenHasty(t, patient), []*dualConn{listenHasty(t, patient), listenHasty(t, patient)}
	for _, to := range others {
		send(t, alice, Datagram{Addr: to.Local(), Data: content(0, 30_000)})
		collect(t, to, 1)
		eventually(t, "the queue is in use", func() bool { return alice.streams.idleStream(to.Local()) != nil })
	}
	sizes := []int{30_000, 9 << 20, 30_001}
	for i, size := range sizes {
		data := content(byte(i), size)
		send(t, alice, Datagram{Addr: others[0].Local(), Data: data}, Datagram{Addr: others[1].Local(), Data: data})
		clear(data)
	}
	for _, to := range others {
		for i, d := range collect(t, to, len(sizes)) {
			if !bytes.Equal(d.Data, content(byte(i), sizes[i])) {
				t.Errorf("frame %d has changed", i)
			}
		}
	}
}

// Limits are computed from sums, so a peer that has gone must have left nothing in them.
func TestPeersThatHaveGoneUseNothing(t *testing.T) {
	n := startGateway(t, calm)
	port := n.ports[0]
	tunneled, _ := n.mute(t, "127.0.0.2")
	unread, from := n.mute(t, "127.0.0.3")
	for i := range byte(16) {
		send(t, port, Datagram{Addr: from, Data: contentOf(wire.KindReadReply, i, 1<<20)})
	}
	client := n.client(t, nil, calm)
	exchange(t, client, port, 100_000)
	node, alice, bob := listenHasty(t, defaultTimeouts), listenHasty(t, defaultTimeouts), openClient(t, "127.0.0.1")
	expectLarge(t, node, alice, 'x')
	expectLarge(t, node, bob, 'x')
	for _, c := range []interface{ Close() error }{tunneled, unread, client, alice, bob} {
		_ = c.Close()
	}
	for name, m := range map[string]*manager{"gateway": n.manager, "client": client.manager, "node": node.streams.manager} {
		eventually(t, "the "+name+" still counts a peer", func() bool {
			m.mu.Lock()
			defer m.mu.Unlock()
			for g, u := range m.usage {
				if g.host.IsValid() || u.peers != 0 || u.bytes() != 0 {
					return false
				}
			}
			return len(m.peers) == 0
		})
	}
}
