package transport

import (
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/internal/transport/times"
)

const (
	// packetOverhead is about what the system adds to the size of each waiting datagram.
	packetOverhead = 768
	// maxHeard bounds the hosts that are noted in one period.
	maxHeard = 1 << 16
)

// silentHosts keeps dead hosts from filling the send buffer of a socket. Datagrams for a host that
// does not answer ARP wait for seconds, and count against the buffer. With Linux's default limits,
// two such hosts take all of it, and the living get nothing.
//
// It costs nothing while the buffer is nearly empty. When an eighth is in use, it notes from which
// hosts datagrams arrive. Above a quarter, the other hosts get hardly anything. In the first
// moments of a burst even the living have not been heard, so the limit is two thirds then.
type silentHosts struct {
	limit int // of the buffer, as the system counts
	// charged is what was sent since the buffer was looked at. pressed is set if it was above the
	// limit then. Only Send uses these fields.
	charged int
	pressed bool
	kept    []Datagram

	watching                atomic.Bool
	mu                      sync.Mutex
	watchedFrom, watchUntil time.Time
	// heard has the senders of the present period and of the one before. tried has the silent hosts
	// that have got their datagram in this period.
	heard    [2]map[netip.Addr]bool
	tried    map[netip.Addr]bool
	periodAt time.Time
}

// admit returns the datagrams of a batch that may be sent. They are valid until the next call.
func (s *silentHosts) admit(fd int, batch []Datagram) []Datagram {
	for i := range batch {
		s.charged += len(batch[i].Data) + packetOverhead
	}
	if !s.pressed && s.charged < s.limit/16 {
		return batch
	}
	queued, _ := unix.IoctlGetInt(fd, unix.SIOCOUTQ) // 0 after an error
	s.charged, s.pressed = 0, false
	if queued <= s.limit/8 && !s.watching.Load() {
		return batch
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.watch(now, queued > s.limit/8)
	if s.pressed = queued > s.limit*2/3 || queued > s.limit/4 && now.Sub(s.watchedFrom) >= times.HeardFor; !s.pressed {
		return batch
	}
	s.kept = s.kept[:0]
	for _, d := range batch {
		if host := d.Addr.Addr().Unmap(); s.heard[0][host] || s.heard[1][host] {
			s.kept = append(s.kept, d)
		} else if !s.tried[host] && !isLarge(d) {
			s.tried[host], s.kept = true, append(s.kept, d)
		}
	}
	return s.kept
}

// watch begins and ends the watching, and its periods.
func (s *silentHosts) watch(now time.Time, filling bool) {
	if now.After(s.watchUntil) {
		s.watchedFrom = now
	}
	if filling {
		s.watchUntil = now.Add(times.WatchFor)
	}
	if now.Sub(s.periodAt) >= times.HeardFor {
		s.heard, s.tried, s.periodAt = [2]map[netip.Addr]bool{{}, s.heard[0]}, map[netip.Addr]bool{}, now
	}
	s.watching.Store(now.Before(s.watchUntil))
}

// note notes the senders of datagrams.
func (s *silentHosts) note(batch []Datagram) {
	if !s.watching.Load() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := 0; i < len(batch) && len(s.heard[0]) < maxHeard; i++ {
		s.heard[0][batch[i].Addr.Addr()] = true
	}
}
