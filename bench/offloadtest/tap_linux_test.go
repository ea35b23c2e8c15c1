package offloadtest

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wire"
)

// The ports of a lab's hosts.
const basePort, adminPort, redisPort = 7000, 7070, 6379

// tap captures every packet that a host of a lab sends to the lab's switch.
type tap struct {
	socket  int
	packets [][]byte
}

// namespaceOf returns the name of the network namespace of a lab's host, or of its hub.
func namespaceOf(l *netns.Lab, member string) string {
	return "anode-lab-" + filepath.Base(l.Dir()) + "-" + member
}

// tapLinks opens a packet socket in the namespace of the switch, which has only the lab's links.
// Its buffer holds all traffic of a test, so that no reader has to keep up.
func tapLinks(l *netns.Lab) (*tap, error) {
	own, err := os.Open("/proc/self/ns/net")
	if err != nil {
		return nil, err
	}
	defer own.Close()
	hub, err := os.Open(filepath.Join("/run/netns", namespaceOf(l, "hub")))
	if err != nil {
		return nil, err
	}
	defer hub.Close()
	runtime.LockOSThread()
	if err := unix.Setns(int(hub.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return nil, fmt.Errorf("enter the namespace of the switch: %w", err)
	}
	socket, failed := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); err != nil {
		panic(err) // this thread would run other code in the wrong namespace
	}
	runtime.UnlockOSThread()
	if failed != nil {
		return nil, fmt.Errorf("open a packet socket: %w", failed)
	}
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	if err := errors.Join(
		unix.SetsockoptInt(socket, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 256<<20),
		unix.SetsockoptInt(socket, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1), // each has come in before
		unix.Bind(socket, &unix.SockaddrLinklayer{Protocol: all}),
	); err != nil {
		return nil, errors.Join(fmt.Errorf("set up the packet socket: %w", err), unix.Close(socket))
	}
	return &tap{socket: socket}, nil
}

func (t *tap) Close() error { return unix.Close(t.socket) }

// read adds the packets that have arrived. It fails if one was lost or cut short.
func (t *tap) read() error {
	for b := make([]byte, 1<<17); ; {
		n, _, err := unix.Recvfrom(t.socket, b, unix.MSG_TRUNC)
		switch {
		case errors.Is(err, unix.EAGAIN):
			stats, err := unix.GetsockoptTpacketStats(t.socket, unix.SOL_PACKET, unix.PACKET_STATISTICS)
			if err == nil && stats.Drops > 0 {
				err = fmt.Errorf("the capture has lost %d packets", stats.Drops)
			}
			return err
		case err != nil:
			return fmt.Errorf("read the capture: %w", err)
		case n > len(b):
			return fmt.Errorf("the capture has cut a packet of %d bytes", n)
		}
		t.packets = append(t.packets, bytes.Clone(b[:n]))
	}
}

// A way is how bytes have travelled.
type way string

const (
	anyWay      way = "any way"
	inOther     way = "a packet of another protocol"
	inDatagram  way = "a datagram"
	inPieces    way = "pieces"
	inFragments way = "fragments"
	inStream    way = "a stream"
	inTunnel    way = "a tunnel"
	atRedis     way = "the Redis port"
	atAdmin     way = "the admin port"
)

// carrier is a kind of frame on a way. The zero kind stands for all bytes on that way.
type carrier struct {
	kind wire.Kind
	way  way
}

func (c carrier) String() string {
	if c.kind == 0 {
		return string(c.way)
	}
	return fmt.Sprintf("%v in %s", c.kind, c.way)
}

// traffic is what a listener can make of packets: their payloads, joined if they were cut, and the
// frames in them.
type traffic struct {
	bytes  map[way][][]byte
	frames map[carrier][]wire.Frame
}

// of returns the bodies of a carrier's frames, or all bytes on its way.
func (t *traffic) of(c carrier) (all [][]byte) {
	if c.kind == 0 {
		return t.bytes[c.way]
	}
	for by, frames := range t.frames {
		if by == c || by.kind == c.kind && c.way == anyWay {
			for _, f := range frames {
				all = append(all, f.Body)
			}
		}
	}
	return all
}

func contains(all [][]byte, what []byte) bool {
	return slices.ContainsFunc(all, func(b []byte) bool { return bytes.Contains(b, what) })
}

// find returns the ways on which each of some words occurs. A word has at least 8 bytes. One pass
// looks for all of them, because there are hundreds.
func (t *traffic) find(words ...[]byte) map[string][]way {
	le, found := binary.LittleEndian, map[string][]way{}
	slot := func(b []byte) uint64 { return le.Uint64(b) * 0x9e3779b97f4a7c15 >> 48 }
	var begins [1 << 16]bool
	bySlot := map[uint64][][]byte{}
	for _, word := range words {
		begins[slot(word)], bySlot[slot(word)] = true, append(bySlot[slot(word)], word)
	}
	for w, all := range t.bytes {
		for _, b := range all {
			for ; len(b) >= 8; b = b[1:] {
				if !begins[slot(b)] {
					continue
				}
				for _, word := range bySlot[slot(b)] {
					if bytes.HasPrefix(b, word) && !slices.Contains(found[string(word)], w) {
						found[string(word)] = append(found[string(word)], w)
					}
				}
			}
		}
	}
	return found
}

// holders returns the frames that contain a word.
func (t *traffic) holders(word []byte) (all []carrier) {
	for c := range t.frames {
		if contains(t.of(c), word) {
			all = append(all, c)
		}
	}
	return all
}

// whole identifies something that travels in parts.
type whole struct {
	way    way
	ends   string // addresses, and ports if it has them
	number uint64
}

// parts are those of wholes, by their offsets. They may overlap, and arrive in any order.
type parts map[whole]map[int][]byte

func (p parts) add(w whole, offset int, data []byte) {
	if p[w] == nil {
		p[w] = map[int][]byte{}
	}
	if len(data) > len(p[w][offset]) {
		p[w][offset] = data
	}
}

// join returns a whole from its first part on. What was never sent is zero.
func (p parts) join(w whole) (b []byte) {
	first := 0
	for offset := range p[w] {
		first = min(first, offset)
	}
	for offset, data := range p[w] {
		b = append(b, make([]byte, max(0, offset-first+len(data)-len(b)))...)
		copy(b[offset-first:], data)
	}
	return b
}

// decode joins IP fragments, TCP segments, and the pieces and fragments of package transport.
func decode(packets [][]byte) *traffic {
	const ethernet, udp, moreFragments, syn = 14, 8, 0x2000, 2
	t := &traffic{bytes: map[way][][]byte{}, frames: map[carrier][]wire.Frame{}}
	be, datagrams, segments := binary.BigEndian, parts{}, parts{}
	began := map[string]uint32{} // the first sequence number of the newest connection
	for i, p := range packets {
		if be.Uint16(p[12:]) != unix.ETH_P_IP {
			t.bytes[inOther] = append(t.bytes[inOther], p)
			continue
		}
		ip := p[ethernet:]
		hosts, payload := string(ip[12:20]), ip[4*(ip[0]&15):be.Uint16(ip[2:])]
		switch fragment := be.Uint16(ip[6:]) & (2*moreFragments - 1); {
		case ip[9] == unix.IPPROTO_UDP && fragment != 0:
			datagrams.add(whole{inDatagram, hosts, uint64(be.Uint16(ip[4:]))}, 8*int(fragment&^moreFragments), payload)
		case ip[9] == unix.IPPROTO_UDP:
			datagrams.add(whole{inDatagram, "", uint64(i)}, 0, payload)
		case ip[9] == unix.IPPROTO_TCP:
			ends, sequence := hosts+string(payload[:4]), be.Uint32(payload[4:])
			if _, known := began[ends]; !known || payload[13]&syn != 0 {
				began[ends] = sequence
			}
			w := whole{wayOf(be.Uint16(payload), be.Uint16(payload[2:])), ends, uint64(began[ends])}
			segments.add(w, int(int32(sequence-began[ends])), payload[4*(payload[12]>>4):])
		default:
			t.bytes[inOther] = append(t.bytes[inOther], p)
		}
	}
	for w := range segments {
		t.add(w.way, segments.join(w), parts{})
	}
	cut := parts{}
	for w := range datagrams {
		t.add(inDatagram, datagrams.join(w)[udp:], cut)
	}
	for len(cut) > 0 { // a fragment may have travelled in pieces
		inner := parts{}
		for w := range cut {
			t.add(w.way, cut.join(w), inner)
		}
		cut = inner
	}
	return t
}

// wayOf tells a TCP connection by its ports.
func wayOf(from, to uint16) way {
	for port, w := range map[uint16]way{basePort: inTunnel, adminPort: atAdmin, redisPort: atRedis} {
		if from == port || to == port {
			return w
		}
	}
	return inStream
}

// add adds bytes and the frames in them. Frames that are parts of something go into cut, too.
func (t *traffic) add(w way, b []byte, cut parts) {
	if len(b) == 0 {
		return
	}
	t.bytes[w] = append(t.bytes[w], b)
	le := binary.LittleEndian
	magic := le.AppendUint32(nil, wire.Magic)
	for at := bytes.Index(b, magic); at >= 0; at = bytes.Index(b, magic) {
		f, _, rest, err := wire.Parse(b[at:])
		if err != nil {
			b = b[at+1:]
			continue
		}
		b, t.frames[carrier{f.Kind, w}] = rest, append(t.frames[carrier{f.Kind, w}], f)
		switch {
		case f.Kind == wire.KindPiece:
			size := int((uint64(f.View) + uint64(f.Chosen) - 1) / uint64(f.Chosen))
			cut.add(whole{way: inPieces, number: uint64(f.Op)}, size*int(f.Incarnation), f.Body)
		case f.Kind == wire.KindFragment && len(f.Body) > 16:
			cut.add(whole{way: inFragments, number: le.Uint64(f.Body)}, int(le.Uint32(f.Body[12:])), f.Body[16:])
		}
	}
}

// A word is found although each letter has a segment of its own, they come backwards and twice, and
// their sequence numbers wrap around.
func TestSegmentsHideNothing(t *testing.T) {
	const word, tcp, data = "a marked key", 34, 54
	var packets [][]byte
	for i := range slices.Backward([]byte(word)) {
		p := append(make([]byte, data), word[i])
		p[12], p[14], p[17], p[23], p[tcp+12] = 0x08, 0x45, 41, unix.IPPROTO_TCP, 0x50
		binary.BigEndian.PutUint32(p[tcp+4:], uint32(i-3))
		packets = append(packets, p, p)
	}
	if got := decode(packets).find([]byte(word))[word]; !slices.Equal(got, []way{inStream}) {
		t.Errorf("the word is in %v", got)
	}
}
