package route

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// overdueWatch lets the request of a watch time out. It may wait for a lock, and only the leader
// can say so.
func overdueWatch() (wrong string) {
	var out []Outgoing
	s := New(Config{Replicas: func(wire.ShardID) int { return 3 }, Rand: rand.New(rand.NewPCG(1, 1)), Out: &out})
	s.Send(wire.Time(wire.Second), &Request{Kind: wire.KindWatch, Shard: s.Shard(0)})
	due, _ := s.NextDeadline()
	out = nil
	s.Tick(due)
	if !slices.ContainsFunc(out, func(m Outgoing) bool { return m.To.Replica == 0 }) {
		return fmt.Sprint("the leader gets no copy: ", out)
	}
	return ""
}

func TestTheLeaderGetsACopyOfAnOverdueWatch(t *testing.T) {
	if wrong := overdueWatch(); wrong != "" {
		t.Error(wrong)
	}
}
