package redis

import (
	"net/netip"
	"testing"
	"time"

	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/paxos/transport"
)

func TestSlowShardFailsOnlyItsCommands(t *testing.T) {
	udp, err := transport.ListenUDP(netip.MustParseAddrPort("0.0.0.0:0"), transport.Options{})
	if err != nil {
		t.Fatal(err)
	}
	cluster, cut := anodetest.Start(t, anodetest.Nodes(1)), &cutConn{Conn: udp}
	sdk := cluster.Config()
	sdk.Conn = cut
	s := startWith(t, cluster, sdk, Config{})
	s.Timeout = 2500 * time.Millisecond
	c, up, down := s.dial(), s.keyAt(0), s.keyAt(1)
	c.do("MSET "+up+" 1 "+down+" 1", "OK")

	cut.port.Store(uint32(netip.MustParseAddrPort(sdk.Servers[0]).Port()) + 2) // of shard 1
	c.send("INCR "+up, "GET "+down, "INCR "+up)                                // the server does not know yet
	c.expect("2", "UNAVAILABLE ...", "3")
	c.send("SET "+up+" 4", "SET "+down+" 4", "MSET "+up+" 5 "+down+" 5", "GET "+up)
	c.expect("OK", "UNAVAILABLE ...", "UNAVAILABLE ...", "4")

	cut.port.Store(0)
	s.await("the shard", func() bool { return s.awaitShards([]string{down}) == nil })
	c.do("MGET "+up+" "+down, "[4 1]")
}
