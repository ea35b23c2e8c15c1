package transport

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/anodekv/anode/paxos/wire"
)

func TestBorrowedBodiesArrive(t *testing.T) {
	if wrong := borrowBodies(t); wrong != "" {
		t.Error(wrong)
	}
}

// borrowBodies overwrites the bodies as soon as Flush returns. The sockets take the first frame at
// once, and only a part of the second one. The third one waits in the queue.
func borrowBodies(t *testing.T) string {
	for _, key := range []wire.Key{wire.Keys{}.Founded(1).Replica, testKeys.Replica} {
		alice, bob, carol := listenHasty(t, defaultTimeouts), listenHasty(t, defaultTimeouts), listenHasty(t, defaultTimeouts)
		for _, to := range []*dualConn{bob, carol} {
			expectLarge(t, alice, to, 'x')
			eventually(t, "no connection", func() bool { return alice.streams.idleStream(to.Local()) != nil })
		}
		out, sizes := NewOutbox(0), []int{30_000, 9 << 20, 30_001}
		var bodies [][]byte
		for i, size := range sizes {
			f := frame(wire.KindAccept, wire.Op(i+1), size)
			if bodies = append(bodies, f.Body); out.Borrow([]wire.Addr{bob.Local(), carol.Local()}, f, key) != nil {
				t.Fatal("it is not queued")
			}
		}
		if !out.HasBorrowed() || out.Flush(alice) != nil || out.HasBorrowed() {
			return "the outbox does not tell what it has borrowed"
		}
		for _, body := range bodies {
			clear(body)
		}
		for _, to := range []*dualConn{bob, carol} {
			for next := 0; next < len(sizes); {
				for _, d := range collect(t, to, 1) {
					if next == len(sizes) || len(d.Data) != sizes[next] {
						continue // expectLarge may have sent copies
					}
					want := frame(wire.KindAccept, wire.Op(next+1), sizes[next])
					if got, raw, _, err := wire.Parse(d.Data); err != nil || got.MAC == 0 || !key.Verify(raw) || !bytes.Equal(got.Body, want.Body) {
						return fmt.Sprintf("frame %d has changed: %v", next, err)
					}
					next++
				}
			}
		}
	}
	return ""
}

// A plain Sender gets each frame in one piece, and in order with the small ones.
func TestBorrowedBodiesAreJoinedForOtherSenders(t *testing.T) {
	out, conn := NewOutbox(0), &tape{}
	for i, size := range []int{100, 30_000, 100} {
		if err := out.Borrow([]wire.Addr{red}, frame(wire.KindEntries, wire.Op(i), size), replicaKey); err != nil {
			t.Fatal(err)
		}
	}
	if err := out.Flush(conn); err != nil || len(conn.sent) != 3 {
		t.Fatalf("%d datagrams, %v", len(conn.sent), err)
	}
	for i, d := range conn.sent {
		if got, want := ops(t, d), fmt.Sprint(wire.KindEntries, " ", i); len(got) != 1 || got[0] != want {
			t.Errorf("datagram %d has %q", i, got)
		}
	}
}

func TestAnAdoptedFrameIsNotReused(t *testing.T) {
	if wrong := adoptFrames(); wrong != "" {
		t.Error(wrong)
	}
}

// adoptFrames lets an inbox receive frames of the same size, and adopts every other one.
func adoptFrames() string {
	const size = 30_000
	b := newInbox(func() {})
	adopted := map[byte][]byte{}
	for i := range byte(20) {
		r := reception{size: size}
		_, _ = b.tryGrow(&r)
		r.data = append(r.data, bytes.Repeat([]byte{i}, size)...)
		b.push(&r)
		var in [1]Datagram
		b.pop(in[:])
		body := in[0].Data[wire.HeaderSize:]
		if b.adopt(body[:len(body)-1]) != nil || b.adopt(body[1:]) != nil || b.adopt(bytes.Clone(body)) != nil {
			return "a frame is adopted for a part of it, or for a copy"
		}
		if i%2 == 0 {
			if adopted[i] = b.adopt(body); b.adopt(body) != nil {
				return "a frame is adopted twice"
			}
		}
		b.release()
	}
	for i, frame := range adopted {
		if !bytes.Equal(frame, bytes.Repeat([]byte{i}, size)) {
			return fmt.Sprintf("frame %d has changed", i)
		}
	}
	return ""
}
