package paxos

import "github.com/anodekv/anode/paxos/times"

// cutSigns collects the messages which suggest that a link is cut. A process that has stood still
// sends or reads some of them, too. Only a cut makes them go on while both processes run.
type cutSigns struct {
	at Time // of the last one
	// lasted is the time that they cover, without long gaps.
	lasted Duration
}

func (s *cutSigns) add(now Time, t *Timing) {
	s.at, s.lasted = now, s.lasted+min(now.Sub(s.at), 2*t.Heartbeat)
}

// convince reports whether they have gone on for long enough, and the last one is recent.
func (s *cutSigns) convince(now Time, recent Duration) bool {
	return s.lasted >= times.SilentAfter/2 && now.Sub(s.at) <= recent
}
