package route

import "github.com/anodekv/anode/paxos/wire"

// SendFirst is like Send, but the first copy has another body.
//
// Deprecated: use [Sender.SendRevised].
func (s *Sender) SendFirst(now wire.Time, r *Request, first []byte) {
	s.Send(now, r)
	(*s.cfg.Out)[len(*s.cfg.Out)-1].Body = first
}
