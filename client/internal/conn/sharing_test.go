package conn

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator"
	"github.com/anodekv/anode/txn/coordinator/times"
)

func TestRequestsForSeveralShardsOfANodeShareAPort(t *testing.T) {
	s, now := newSharing(), wire.Time(1)
	port := func(g wire.ShardID) wire.Addr {
		return netip.AddrPortFrom(netip.MustParseAddr("10.0.0.1"), uint16(7001+g))
	}
	send := func(when string, kind wire.Kind, shards []wire.ShardID, want ...string) {
		t.Helper()
		var requests []coordinator.Outgoing
		s.begin()
		for i, g := range shards {
			requests = append(requests, coordinator.Outgoing{To: coordinator.Target{Shard: g}, Kind: kind})
			s.count(port(g), &requests[i])
		}
		var got []string
		for i, g := range shards {
			to, op, _ := s.route(now, port(g), &requests[i])
			got = append(got, fmt.Sprint(to.Port()-7001, map[wire.Op]string{wire.AsksToShare: " asks"}[op]))
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	answer := func(kind wire.Kind, shard, from wire.ShardID) {
		s.answered(port(shard), port(from), &wire.Frame{Header: wire.Header{Kind: kind, Shard: shard}})
	}
	two := []wire.ShardID{0, 2}
	send("at first", wire.KindRead, two, "0 asks", "2 asks")
	answer(wire.KindReadReply, 2, 2)
	send("at a node of the last release", wire.KindRead, two, "0 asks", "2 asks")
	answer(wire.KindSharing, 2, 2)
	send("with a carrier", wire.KindRead, two, "2", "2")
	send("for one shard", wire.KindRead, []wire.ShardID{0, 0}, "0", "0")
	send("for a kernel", wire.KindConfirm, two, "0", "2")
	now = now.Add(times.CarrierPatience)
	answer(wire.KindReadReply, 0, 2)
	send("after an answer", wire.KindRead, two, "2", "2")
	now = now.Add(times.EarliestRetry)
	answer(wire.KindCachedReply, 2, 2)
	answer(wire.KindReadReply, 0, 0)
	send("when only its kernel answers", wire.KindRead, two, "0", "2")
	answer(wire.KindReadReply, 0, 0)
	send("after the answer of another port", wire.KindRead, two, "0", "0")
}
