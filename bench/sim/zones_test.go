package sim

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// A leader is 20 ms away from its followers. It transfers leadership only if its clients are with
// them.
func TestSlowADistantLeaderFollowsItsClients(t *testing.T) {
	for _, besideLeader := range []bool{true, false} {
		s := newPlanned(1, false, Cut{}, func(p *Plan) {
			p.Hosts, p.Replicas, p.Shards, p.Window = 3, 3, 1, 64
			p.Journal, p.AwaitSync, p.Large, p.OlderLevel = false, false, false, false
		})
		far := s.c.shards[0][0]
		isFar := func(host int) bool { return host == far.host.id || besideLeader && host >= len(s.c.hosts) }
		s.c.net.distance = func(from, to int) wire.Duration {
			if isFar(from) == isFar(to) {
				return 0
			}
			return 10 * wire.Millisecond
		}
		s.c.net.jitter /= 20
		s.nemesis.heal()
		s.mortality = 0
		s.startCallers(0)
		s.wait(wire.Second / 2)
		if !far.seen.Role.Serving {
			t.Fatalf("%v is not the first leader", far)
		}
		left := s.w.run(wire.Time(20*wire.Second), func() bool { return !far.seen.Role.Serving })
		if _, err := s.finish(nil); err != nil || left == besideLeader {
			t.Errorf("the clients are beside the leader: %v; it has handed over: %v (%v)", besideLeader, left, err)
		}
	}
}
