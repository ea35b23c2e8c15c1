package transport

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
)

// If no TCP connection to another node can be opened, large data travels in fragments. They are
// sent in windows. The last fragment of a window asks how much has arrived, and the next window
// begins there. So the receiver sets the pace, and a dead receiver is sent hardly anything.
const (
	// A fragment's body begins with the number of the frame, its size, and the offset of the
	// fragment.
	fragmentHeader = 16
	// maxWindow bounds a window. The smallest receive buffer that systems grant without privileges
	// holds it.
	maxWindow = 64 << 10
	// maxAssemblies bounds the number of nodes that send fragments at a time.
	maxAssemblies = wire.MaxReplicas
)

// errForgotten says that a node no longer has the beginning of a frame. It has probably restarted.
var errForgotten = errors.New("transport: the beginning of a frame is gone")

// fragments is the state of the frames that arrive in fragments. It belongs to the owner.
type fragments struct {
	size     int // size of the largest datagram to send
	arriving map[wire.Addr]*assembly
}

// assembly is the frame that a node is sending, or the last complete one.
type assembly struct {
	number  uint64
	frame   reception
	arrived int
	lastAt  time.Time
}

// sendFragments sends a frame to a node by UDP.
func (s *streams) sendFragments(to wire.Addr, frame []byte) error {
	number := drawNumber()
	fragment := func(from, end int) *wire.Frame {
		return &wire.Frame{Header: wire.Header{Kind: wire.KindFragment}, Body: fragmentOf(number, len(frame), from, frame[from:end])}
	}
	path := s.paths.PathTo(to, s.fragments.size)
	if !path.Settled && !s.answers(to) { // fragments for a dead host would fill the socket's buffer
		return errNoAnswer
	}
	size := min(s.fragments.size, path.Bytes) - wire.HeaderSize - fragmentHeader
	for at, window := 0, size; at < len(frame); {
		end, next := min(at+window, len(frame)), at
		for ; next+size < end; next += size {
			s.reply(to, fragment(next, next+size))
		}
		a, ok := s.request(to, fragment(next, end), s.timeouts.window)
		if !ok {
			return errNoAnswer
		}
		switch {
		case a.arrived < at:
			return errForgotten
		case a.arrived == end:
			window = min(2*window, maxWindow)
		default:
			window = max(window/2, size)
		}
		at = a.arrived
	}
	s.counters.fragmented.Add(1)
	return nil
}

// fragmentOf is the body of a fragment.
func fragmentOf(number uint64, size, offset int, part []byte) []byte {
	b := make([]byte, fragmentHeader, fragmentHeader+len(part))
	binary.LittleEndian.PutUint64(b, number)
	binary.LittleEndian.PutUint32(b[8:], uint32(size))
	binary.LittleEndian.PutUint32(b[12:], uint32(offset))
	return append(b, part...)
}

// answers reports whether a node answers by UDP.
func (s *streams) answers(node wire.Addr) bool {
	_, ok := s.request(node, &wire.Frame{Header: wire.Header{Kind: wire.KindFragment}}, s.timeouts.window)
	return ok
}

// assemble adds a fragment and returns how many bytes of its frame have arrived. Only the owner
// calls it.
func (s *streams) assemble(from wire.Addr, fragment []byte) int {
	if len(fragment) < fragmentHeader {
		return 0 // only asks whether this node answers
	}
	number, part := binary.LittleEndian.Uint64(fragment), fragment[fragmentHeader:]
	size, offset := int(binary.LittleEndian.Uint32(fragment[8:])), int(binary.LittleEndian.Uint32(fragment[12:]))
	a := s.fragments.arriving[from]
	if a == nil || a.number != number {
		if size > MaxStreamed || a == nil && len(s.fragments.arriving) >= maxAssemblies {
			return 0
		}
		s.forget(from)
		a = &assembly{number: number, frame: reception{from: from, size: size}}
		s.fragments.arriving[from] = a
	}
	a.lastAt = time.Now()
	if offset != a.arrived || offset+len(part) > a.frame.size || len(part) == 0 {
		return a.arrived
	}
	for len(a.frame.data)+len(part) > cap(a.frame.data) {
		if _, ok := s.inbox.tryGrow(&a.frame); !ok {
			return a.arrived // the sender retransmits it
		}
	}
	a.frame.data = append(a.frame.data, part...)
	if a.arrived += len(part); a.arrived == a.frame.size {
		s.inbox.push(&a.frame)
		a.frame = reception{size: a.frame.size}
	}
	return a.arrived
}

// forget drops the frame that a node was sending.
func (s *streams) forget(from wire.Addr) {
	if a := s.fragments.arriving[from]; a != nil {
		if len(a.frame.data) > 0 {
			s.inbox.drop(&a.frame)
		}
		delete(s.fragments.arriving, from)
	}
}

// forgetOld drops frames whose senders have given up.
func (s *streams) forgetOld() {
	for from, a := range s.fragments.arriving {
		if time.Since(a.lastAt) > times.Assembly {
			s.forget(from)
		}
	}
}
