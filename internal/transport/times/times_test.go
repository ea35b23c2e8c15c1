package times

import (
	"testing"
	"time"

	log "github.com/anodekv/anode/paxos/times"
)

func TestRelations(t *testing.T) {
	const farthest = time.Duration(log.LongestRoundTrip)
	for _, r := range []struct {
		rule            string
		shorter, longer time.Duration
	}{
		{"a far node connects before frames are sent in fragments", 3 * farthest, Direct},
		{"a window of fragments is repeated several times", 8 * Resend, Window},
		{"a connection opens while its invitation is good", Dial, Invitation},
		{"a frame has several steps", 2 * Step, Frame},
		{"a client checks its address while its connection is open", Check, Idle},
		{"a wait for memory does not end a tunnel", Keepalive + Room, Dead},
		{"a far port answers a repeated probe before it is suspected", Resend + farthest, Silent},
		{"a follower counts as alive between two heartbeats", 2 * time.Duration(log.DefaultHeartbeat), HeardFor},
		{"a far peer answers the first probe of its path", farthest, FirstProbeWait},
		{"one lost probe makes no peer silent", FirstProbeWait + farthest, ClientSilentAfter},
		{"a known peer gets several probes before it counts as silent", 4 * LongestProbeWait, KnownSilentAfter},
		{"a path that is still probed is not forgotten", RaiseEvery, ForgetPathAfter},
	} {
		if r.shorter >= r.longer {
			t.Errorf("%s, but %v is not less than %v", r.rule, r.shorter, r.longer)
		}
	}
}
