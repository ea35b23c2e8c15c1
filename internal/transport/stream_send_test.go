package transport

import (
	"bytes"
	"io"
	"net"
	"testing"
)

// The socket takes a part of a batch at once, and the rest is queued. The caller overwrites the
// batch, and sends another one, which must not overtake it.
func TestABatchThatTheSocketTakesInPart(t *testing.T) {
	alice, bob := listenHasty(t, patient), listenHasty(t, patient)
	send(t, alice, Datagram{Addr: bob.Local(), Data: content(0, 30_000)})
	collect(t, bob, 1)
	eventually(t, "the queue is in use", func() bool { return alice.streams.idleStream(bob.Local()) != nil })
	if err := alice.streams.idleStream(bob.Local()).conn.(*net.TCPConn).SetWriteBuffer(128 << 10); err != nil {
		t.Fatal(err)
	}
	const frames = sendBatch + 10
	frame := func(i int) []byte { return content(byte(i), 30_000+101*i) }
	for round := range 2 {
		var batch []Datagram
		for i := range frames {
			batch = append(batch, Datagram{Addr: bob.Local(), Data: frame(round*frames + i)})
		}
		send(t, alice, batch...)
		for _, d := range batch {
			clear(d.Data)
		}
	}
	for i, d := range collect(t, bob, 2*frames) {
		if !bytes.Equal(d.Data, frame(i)) {
			t.Fatalf("frame %d is wrong, and has %d bytes", i, len(d.Data))
		}
	}
}

func TestAFrameIsContinuedAtAnyByte(t *testing.T) {
	s := listenHasty(t, defaultTimeouts).streams
	whole := append(length(3), "abc"...)
	for written := range whole {
		local, remote := net.Pipe()
		go func() {
			defer local.Close()
			c := s.newConn(local, dialed, s.local)
			c.written = written
			_, _ = c.write(&net.Buffers{whole}), c.write(&net.Buffers{whole})
		}()
		if got, _ := io.ReadAll(remote); string(got) != string(whole[written:])+string(whole) {
			t.Errorf("after %d bytes follows %q", written, got)
		}
	}
}
