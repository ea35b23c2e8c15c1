package transport

import (
	"context"
	"time"

	"github.com/anodekv/anode/internal/wire"
)

// socket is a Conn that lets any goroutine send, not only its owner.
type socket interface {
	Conn
	// sendConcurrent sends a datagram, which may get lost.
	sendConcurrent(to wire.Addr, data []byte)
	// sendWhole is like sendConcurrent, and forbids IP fragments.
	sendWhole(to wire.Addr, data []byte) (fits bool)
	// sendGSOBatch is like sendConcurrent for several datagrams of one size, in one call.
	sendGSOBatch(to wire.Addr, gsoBatch []byte, each int) (sent bool)
}

// request is a request by UDP that waits for its answer.
type request struct {
	to     wire.Addr
	answer chan answer // has room for one
}

// answer is the content of an answer. Each kind uses one field.
type answer struct {
	arrived    int      // FragmentAck: how many bytes of the frame
	invitation identity // Invitation
}

// request sends a request by UDP, and retransmits it until the answer arrives.
func (s *streams) request(to wire.Addr, f *wire.Frame, patience time.Duration) (a answer, ok bool) {
	answers, forget := s.expect(to, f)
	defer forget()
	return repeat(s, to, f, answers, patience)
}

// expect gives a request its number. The channel takes its answer until forget is called.
func (s *streams) expect(to wire.Addr, f *wire.Frame) (answers <-chan answer, forget func()) {
	f.Op = wire.Op(drawNumber())
	q := request{to, make(chan answer, 1)}
	s.mu.Lock()
	s.requests[f.Op] = q
	s.mu.Unlock()
	return q.answer, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.requests, f.Op)
	}
}

// repeat sends a frame by UDP, with growing pauses, until there is a value on a channel. It sends
// one copy even if the process is held up for all of its patience.
func repeat[T any](s *streams, to wire.Addr, f *wire.Frame, until <-chan T, patience time.Duration) (v T, ok bool) {
	raw, limit := s.seal(f), time.Now().Add(patience)
	for wait := s.timeouts.resend; ; wait = s.timeouts.nextResend(wait, f.Kind) {
		s.socket.sendConcurrent(to, raw)
		if v, ok = await(s.ctx, until, wait); ok || s.ctx.Err() != nil || !time.Now().Before(limit) {
			return v, ok
		}
	}
}

// nextResend returns the pause that follows another one. Those for clients grow faster and further,
// because thousands of them can connect at once.
func (t *tcpTimeouts) nextResend(last time.Duration, kind wire.Kind) time.Duration {
	if kind == wire.KindFragment {
		return min(2*last, 8*t.resend)
	}
	return min(3*last, t.dial/2)
}

// await waits for a value, until the time has passed or the context ends.
func await[T any](ctx context.Context, from <-chan T, wait time.Duration) (v T, ok bool) {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case v = <-from:
		return v, true
	case <-timer.C:
	case <-ctx.Done():
	}
	return v, false
}

// deliverAnswer passes an answer to the goroutine that waits for it.
func (s *streams) deliverAnswer(from wire.Addr, number wire.Op, a answer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q, waits := s.requests[number]; waits && q.to == from {
		select {
		case q.answer <- a:
		default: // it is answered
		}
	}
}

// filter handles the datagrams of a batch that are for the streams, and removes them. It returns
// the number of datagrams that are left.
func (s *streams) filter(batch []Datagram) (n int) {
	if len(s.fragments.arriving) > 0 {
		s.forgetOld()
	}
	for i := range batch {
		if wire.KindOf(batch[i].Data).OfTransport() {
			s.control(&batch[i])
			continue
		}
		if n < i {
			batch[n] = batch[i]
		}
		n++
	}
	return n
}

// control handles a datagram that is for the streams.
func (s *streams) control(d *Datagram) {
	f, ok := s.frame(d.Data)
	if !ok {
		s.counters.refused.Add(1)
		return
	}
	switch {
	case f.Kind == wire.KindFragment:
		arrived := s.assemble(d.Addr, f.Body)
		if f.Op != 0 {
			s.reply(d.Addr, &wire.Frame{Header: wire.Header{Kind: wire.KindFragmentAck, Op: f.Op, Chosen: wire.Op(arrived)}})
		}
	case f.Kind == wire.KindFragmentAck:
		s.deliverAnswer(d.Addr, f.Op, answer{arrived: int(f.Chosen)})
	case f.Kind == wire.KindConnect && !s.isClient() && len(f.Body) == identityBytes: // the answer is no larger than the question
		who := s.invitation(d.Addr, f.Ticket.Credential)
		s.reply(d.Addr, &wire.Frame{Header: wire.Header{Kind: wire.KindInvitation, Op: f.Op}, Body: who[:], Ticket: f.Ticket})
	case f.Kind == wire.KindInvitation && s.isClient() && len(f.Body) == identityBytes:
		s.deliverAnswer(d.Addr, f.Op, answer{invitation: identity(f.Body)})
	case f.Kind == wire.KindInvitation && s.isClient():
		s.handleInvitation(d.Addr)
	}
}

func (s *streams) reply(to wire.Addr, f *wire.Frame) { s.socket.sendConcurrent(to, s.seal(f)) }
