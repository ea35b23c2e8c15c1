package paxos

import "github.com/anodekv/anode/internal/wire"

// One acknowledgement for a burst. An Accepted covers all earlier ops. So of the entries that a
// leader logs at once, all but the last have [wire.FlagSilent], and followers store them without an
// answer.
//
// The flag only withholds a message that the network could have lost, so no safety property depends
// on it. If the last entry is lost, the next heartbeat is acknowledged, or the overdue entries are.
// An entry that is sent again never has the flag, and a follower answers every entry that it holds
// already.

// markBurst sets the flag in new entries that another one follows closely.
//
// A quarter of the window is acknowledged at a time, so that the window moves on while the rest is
// on its way. Large entries travel by TCP, and small ones overtake them, so neither waits for the
// other.
func markBurst(burst []Envelope, window int) {
	most := max(2, window/4)
	for i := 1; i < len(burst); i++ {
		f, next := &burst[i-1].Frame, &burst[i].Frame
		if i%most != 0 && max(len(f.Body), len(next.Body)) <= instantBytes {
			f.Flags |= wire.FlagSilent
		}
	}
}

// wantsAnswer reports whether a follower acknowledges its log after it has appended the entry m. It
// also does if later entries have overtaken a silent one, because they could not be acknowledged.
func wantsAnswer(m *Message, last Op) bool {
	return m.Flags&wire.FlagSilent == 0 || last > m.Op
}
