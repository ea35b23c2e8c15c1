package transport

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"testing"
)

// FuzzStream: whatever a stranger sends, he is not authenticated. From an authenticated connection
// only the frames up to the first malformed one are passed on, in order. No room is lost.
func FuzzStream(f *testing.F) {
	here := netip.MustParseAddrPort("127.0.0.1:7")
	f.Add([]byte(nil))
	f.Add([]byte("\x03\x00\x00\x00abc\x01\x00\x00\x00d"))
	f.Add([]byte("\x03\x00\x00\x00ab"))
	f.Add([]byte("\xff\xff\xff\xffab"))
	f.Add(length(0))
	f.Add(hello(clientKeys, 89, 1, replica(here, here)))
	bob, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), optionsWith(testKeys))
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { bob.Close() })
	s := bob.(*dualConn).streams
	saying := func(said []byte, class connClass) *tcpConn {
		local, remote := net.Pipe()
		go func() {
			go func() { _, _ = io.Copy(io.Discard, remote) }()
			_, _ = remote.Write(said) // it may be hung up on
			_ = remote.Close()
		}()
		c := s.newConn(local, class, here)
		s.mu.Lock()
		s.register(c)
		s.mu.Unlock()
		return c
	}
	f.Fuzz(func(t *testing.T, said []byte) {
		s.serveAccepted(saying(said, unauthenticated))
		if s.inbox.some.Load() != 0 {
			t.Fatal("a stranger is believed")
		}
		s.serve(saying(said, fromClient))
		var got []Datagram
		into := make([]Datagram, 8)
		for n := s.inbox.pop(into); n > 0; n = s.inbox.pop(into) {
			got = append(got, into[:n]...)
		}
		want := framesOf(said)
		for i := range want {
			if i >= len(got) || !bytes.Equal(got[i].Data, want[i]) || got[i].Addr != here {
				t.Fatalf("frame %d of %d is wrong", i, len(got))
			}
		}
		if len(got) != len(want) || s.inbox.clients.taken != 0 || s.stats().Open+len(s.peers) != 0 {
			t.Errorf("%d frames, %d bytes of room, %d connections", len(got), s.inbox.clients.taken, s.stats().Open)
		}
	})
}

// framesOf reads what was said as it should be read.
func framesOf(said []byte) (frames [][]byte) {
	for len(said) >= int(streamFormat) {
		n := int(binary.LittleEndian.Uint32(said))
		said = said[int(streamFormat):]
		if n == 0 || n > len(said) {
			break
		}
		frames = append(frames, said[:n])
		said = said[n:]
	}
	return frames
}

// FuzzControl: no datagram from outside harms the state of the connections, or gets an answer that
// is larger than itself.
func FuzzControl(f *testing.F) {
	bob, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), Options{}) // without keys everything gets through
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { bob.Close() })
	s := bob.(*dualConn).streams
	answers := &counting{socket: s.socket}
	s.socket = answers
	for _, kind := range []byte{24, 25, 88, 120} {
		f.Add(kind, uint64(1), uint64(9), fragmentOf(7, 1<<20, 0, make([]byte, 100)))
		f.Add(kind, uint64(1), uint64(9), make([]byte, identityBytes))
		f.Add(kind, uint64(0), uint64(9), []byte(nil))
	}
	f.Fuzz(func(t *testing.T, kind byte, op, chosen uint64, body []byte) {
		asked := frameOf(kind, op, chosen, body)
		if asked == nil {
			return
		}
		answers.bytes = 0
		s.filter([]Datagram{{Addr: netip.MustParseAddrPort("127.9.9.9:9"), Data: asked}})
		if answers.bytes > len(asked) {
			t.Errorf("%d bytes answer %d", answers.bytes, len(asked))
		}
		if n := s.inbox.nodes.taken; n > firstBytes*growth*growth*growth*growth {
			t.Errorf("%d bytes are kept", n)
		}
		s.inbox.pop(make([]Datagram, 8))
	})
}
