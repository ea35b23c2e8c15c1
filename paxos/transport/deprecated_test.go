package transport

import (
	"bytes"
	"testing"

	"github.com/anodekv/anode/paxos/wire"
)

// Borrow queues a copy of each frame, in order.
func TestBorrowCopies(t *testing.T) {
	out, conn, sizes := NewOutbox(0), &tape{}, []int{100, 30_000, 100}
	for i, size := range sizes {
		f := frame(wire.KindEntries, wire.Op(i), size)
		if err := out.Borrow([]wire.Addr{red}, f, replicaKey); err != nil || out.HasBorrowed() {
			t.Fatalf("it is borrowed, or not queued: %v", err)
		}
		clear(f.Body)
	}
	if err := out.Flush(conn); err != nil || len(conn.sent) != len(sizes) {
		t.Fatalf("%d datagrams, %v", len(conn.sent), err)
	}
	for i, d := range conn.sent {
		got, raw, _, err := wire.Parse(d.Data)
		if err != nil || !replicaKey.Verify(raw) || !bytes.Equal(got.Body, frame(wire.KindEntries, wire.Op(i), sizes[i]).Body) {
			t.Errorf("frame %d has changed: %v", i, err)
		}
	}
}
