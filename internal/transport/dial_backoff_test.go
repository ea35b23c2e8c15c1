package transport

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// deafSocket counts datagrams, which nobody answers.
type deafSocket struct {
	socket
	sent    int
	sentAt  time.Time
	silence time.Duration // the longest between two datagrams
}

func (*deafSocket) Local() wire.Addr { return wire.Addr{} }
func (*deafSocket) Wake()            {}
func (d *deafSocket) sendConcurrent(wire.Addr, []byte) {
	if d.sent++; d.sent > 1 {
		d.silence = max(d.silence, time.Since(d.sentAt))
	}
	d.sentAt = time.Now()
}

// Thousands of clients that connect at once must not keep themselves and their node overloaded.
func TestAClientThatCannotConnectBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		udp := &deafSocket{}
		s := newStreams(udp, nil, nil, &Options{}, defaultTimeouts)
		defer s.shut()
		var took [2]time.Duration
		for i := range took {
			s.mu.Lock()
			p := s.peer(address("127.0.0.1", nil), false)
			s.mu.Unlock()
			began := time.Now()
			s.keepDialing(p)
			took[i] = time.Since(began)
		}
		if took[0] > 3*time.Second || took[1] < 10*time.Second || udp.sent > 20 {
			t.Errorf("two attempts take %v, with %d datagrams", took, udp.sent)
		}
		if first, late := s.redialPause(0), s.redialPause(100); first > 2*time.Second || late < 8*time.Second || late > 16*time.Second {
			t.Errorf("it pauses for %v at first, and later for %v", first, late)
		}
	})
}

// The node has ended between its invitation and the handshake.
func TestAClientKeepsAskingANodeThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		udp := &deafSocket{}
		s := newStreams(udp, nil, nil, &Options{}, defaultTimeouts)
		s.mu.Lock()
		p := s.peer(address("127.0.0.1", nil), false)
		p.blocked = true
		s.mu.Unlock()
		s.wg.Go(func() { s.keepDialing(p) })
		time.Sleep(5 * time.Minute)
		s.shut()
		s.wg.Wait()
		if udp.silence == 0 || udp.silence > 5*time.Second {
			t.Errorf("it does not ask for %v", udp.silence)
		}
	})
}
