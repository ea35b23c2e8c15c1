package transport

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// An older version rejects hashed frames, so it must get none.
func TestFramesAreHashedIfAllReceiversKnowThat(t *testing.T) {
	if !wire.CanHash() {
		t.Skip("this process takes no hashed frames")
	}
	alice, bob, oldNode := listenHasty(t, patient), listenHasty(t, patient), listenHasty(t, patient)
	client, oldClient := openClient(t, "127.0.0.1"), openClient(t, "127.0.0.1")
	for _, c := range []*dualConn{oldNode, oldClient} {
		c.streams.mu.Lock()
		c.streams.features = 0
		c.streams.mu.Unlock()
	}
	check := func(want wire.Flags, kind wire.Kind, from *dualConn, to ...*dualConn) {
		t.Helper()
		var addrs []wire.Addr
		for _, c := range to {
			expectLarge(t, from, c, 'x')
			eventually(t, "no connection", func() bool { return from.streams.idleStream(c.Local()) != nil })
			addrs = append(addrs, c.Local())
		}
		out, f := NewOutbox(0), wire.Frame{Header: wire.Header{Kind: kind}, Body: make([]byte, 30_000)}
		if out.PutAll(addrs, &f, testKeys.For(kind)) != nil || out.Flush(from) != nil {
			t.Fatal("it is not sent")
		}
		for _, c := range to {
			var data []byte
			for len(data) != f.Size() { // expectLarge may have sent copies
				got := collect(t, c, 1)
				data = got[len(got)-1].Data
			}
			if got, ok := c.streams.frame(data); !ok || got.Flags != want {
				t.Errorf("valid: %v, flags %b, want %b", ok, got.Flags, want)
			}
		}
	}
	check(wire.FlagHashed, wire.KindAccept, alice, bob)
	check(0, wire.KindAccept, alice, bob, oldNode)
	check(0, wire.KindAccept, oldNode, alice)
	check(wire.FlagHashed, wire.KindSubmit, client, alice)
	check(wire.FlagHashed, wire.KindReadReply, alice, client)
	check(0, wire.KindSubmit, client, oldNode)
	check(0, wire.KindReadReply, alice, oldClient)
}
