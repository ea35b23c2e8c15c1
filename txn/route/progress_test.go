package route

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// A silent leader gets few copies. When it answers the newest, the others were lost, and follow.
func TestFewLargeRequestsAreRepeatedWhileALeaderIsSilent(t *testing.T) {
	s, first, sent := newSender(1)
	s.Stop(first)
	requests := make([]Request, 64)
	for i := range requests {
		requests[i] = Request{Kind: wire.KindSubmit, Shard: s.Shard(1), Body: make([]byte, largeBytes+1)}
		s.Send(0, &requests[i])
	}
	now := wire.Time(0)
	copies := func(d wire.Duration) int {
		*sent = nil
		for end := now.Add(d); now < end; now = now.Add(wire.Millisecond) {
			s.Tick(now)
		}
		return len(*sent)
	}
	if n := copies(5 * DefaultRetry); n < 3 || n > 7 {
		t.Errorf("%d copies while the leader is silent", n)
	}
	requests[63].Answered(now, 0)
	s.Stop(&requests[63])
	if n := copies(2 * DefaultRetry); n < len(requests)-5 {
		t.Errorf("%d copies after its answer", n)
	}
}
