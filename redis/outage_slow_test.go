package redis

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/internal/transport"
)

// One timeout ends the commands of both shards. If a busy machine lets it pass for the shard that
// is up, the test repeats with a longer one. A wrong value fails it at once.
func TestSlowShardFailsOnlyItsCommands(t *testing.T) {
	want := []string{"2", "UNAVAILABLE", "3", "OK", "UNAVAILABLE", "UNAVAILABLE", "4", "[4 1]"}
	for timeout := 2500 * time.Millisecond; timeout < patience; timeout *= 4 {
		got := repliesInAnOutage(t, timeout)
		if slices.Equal(got, want) {
			return
		}
		t.Logf("with a timeout of %v: %q", timeout, got)
		if !firstDiffersByTimeout(got, want) {
			break
		}
	}
	t.Errorf("want %q", want)
}

// firstDiffersByTimeout reports whether the first reply that differs is the error of a timeout.
// Later values depend on that command.
func firstDiffersByTimeout(got, want []string) bool {
	for i, reply := range got {
		if reply != want[i] {
			return strings.HasPrefix(reply, "UNAVAILABLE") || strings.HasPrefix(reply, "UNKNOWN")
		}
	}
	return false
}

// repliesInAnOutage sends commands while shard 1 is cut off, and one afterwards. It returns their
// replies, without the reasons of UNAVAILABLE.
func repliesInAnOutage(t *testing.T, timeout time.Duration) (replies []string) {
	udp, err := transport.ListenUDP(netip.MustParseAddrPort("0.0.0.0:0"), transport.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cluster, cut := anodetest.Start(t, anodetest.Nodes(1)), &cutConn{Conn: udp}
	sdk := cluster.Config()
	sdk.Conn = cut
	s := startWith(t, cluster, sdk, Config{})
	s.Timeout = timeout
	up, down := s.keyAt(0), s.keyAt(1)
	pipeline := func(commands ...string) {
		c := s.dial()
		c.send(commands...)
		for range commands {
			reply := c.read()
			if strings.HasPrefix(reply, "UNAVAILABLE ") {
				reply = "UNAVAILABLE"
			}
			replies = append(replies, reply)
		}
	}
	if reply := s.dial().ask("MSET " + up + " 1 " + down + " 1"); reply != "OK" {
		return []string{reply}
	}

	cut.on.Store(true)
	pipeline("INCR "+up, "GET "+down, "INCR "+up) // the server does not know yet
	pipeline("SET "+up+" 4", "SET "+down+" 4", "MSET "+up+" 5 "+down+" 5", "GET "+up)

	cut.on.Store(false)
	s.await("the shard", func() bool { return s.awaitShards([]string{down}) == nil })
	pipeline("MGET " + up + " " + down)
	return replies
}
