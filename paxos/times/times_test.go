package times

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

func TestRelations(t *testing.T) {
	for _, r := range []struct {
		rule            string
		shorter, longer wire.Duration
	}{
		{"a follower outlasts several lost heartbeats", 5 * DefaultHeartbeat, DefaultElection},
		{"an election timeout is several round trips", 3 * LongestRoundTrip, DefaultElection},
		{"a retransmission can wait for the longest round trip", LongestRoundTrip + DefaultRetransmit, DefaultRetransmitMax},
		{"no member is silent because of an election", Failover, SilentAfter},
		{"a leader sends an entry many times before it reports a stall", 10 * DefaultRetransmitMax, StalledAfter},
		{"a leader can announce more silence than busy machines get anyway", MaxElections * DefaultElection, MaxPatience},
		{"the longest silence can count as repeated", MaxElections * DefaultElection, RepeatElections * DefaultElection},
		{"a receiver repeats its request many times while its snapshot is held", 10 * DefaultRetransmitMax, SnapshotIdle},
		{"a pin outlasts the pause of a full journal", ShortPause, PinElections * DefaultElection},
		{"a full journal is tried many times before datagrams are dropped", 10 * JournalEvery, ShortPause},
		{"all followers are asked for a write before the next one is due", WriteOverdue, WriteEvery},
		{"a miss brings the next proof forward", ProofAgain, ProofEvery},
		{"a late proof does not put off the next one", ProofSlack, ProofEvery / 2},
		{"trials are rarer than proofs", ProofEvery, TrialEvery},
		{"the pause between trials grows", TrialEvery, TrialMax},
		{"ticks are finer than the timers that they serve", TickEvery,
			min(DefaultHeartbeat, DefaultRetransmit, ProbeTimeout, ForwardAfter, WriteOverdue, JournalEvery, TidyEvery, ProofAgain)},
	} {
		if r.shorter >= r.longer {
			t.Errorf("%s, but %d ns are not less than %d ns", r.rule, r.shorter, r.longer)
		}
	}
}
