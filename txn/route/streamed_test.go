package route

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// copiesOnANarrowLink sends large requests that take 1.5 s each, between small and fast ones.
func copiesOnANarrowLink() (wrong string) {
	s, first, sent := newSender(1)
	s.Stop(first)
	var now wire.Time
	for i := range 3 {
		small := &Request{Kind: wire.KindSubmit, Shard: s.Shard(1)}
		s.Send(now, small)
		small.Answered(now, 0)
		s.Stop(small)
		r := &Request{Kind: wire.KindSubmit, Shard: s.Shard(1), Body: make([]byte, 100_000)}
		s.Send(now, r)
		*sent = nil
		for range 1500 {
			now = now.Add(wire.Millisecond)
			s.Tick(now)
		}
		r.Answered(now, 0)
		s.Stop(r)
		if n := len(*sent); n > 7 || (n > 0) != (i == 0) {
			return fmt.Sprintf("%d copies of request %d", n, i)
		}
	}
	return ""
}

func TestLargeRequestsGetTheTimeOfEarlierOnes(t *testing.T) {
	if wrong := copiesOnANarrowLink(); wrong != "" {
		t.Error(wrong)
	}
}
