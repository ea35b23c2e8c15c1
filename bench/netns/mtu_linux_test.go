package netns

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/shard/offload"
)

// allSizes writes and reads values around the sizes at which they travel in another way.
func (c *cluster) allSizes(db *client.Client) {
	c.tb.Helper()
	for _, size := range []int{1100, 1300, 3000, 8000, 15_000, 200_000} {
		c.roundTrip(db, "k", size)
	}
}

// fillBatches sends so many small writes at once that they fill datagrams and entries.
func (c *cluster) fillBatches(db *client.Client) {
	var wg sync.WaitGroup
	for i := range 256 {
		ctx := c.within()
		wg.Go(func() {
			if err := db.Put(ctx, fmt.Sprint("small", i), make([]byte, 100)); err != nil {
				c.tb.Error(err)
			}
		})
	}
	wg.Wait()
}

// carried returns the largest datagram that reaches a node from the clients.
func (c *cluster) carried(node int) transport.Path {
	path, err := transport.ProbePath(c.within(), netip.IPv4Unspecified(), netip.MustParseAddrPort(c.Servers()[node]))
	c.must(err)
	return path
}

func TestNoNetworkStopsAShard(t *testing.T) {
	for network, want := range map[Network]transport.Path{
		NoFragments: {Bytes: 1472, Settled: true},
		MixedMTU:    {Bytes: 1472, Settled: true},
		SmallMTU:    {Bytes: 1200, Settled: true, Narrow: true},
		SmallSwitch: {Bytes: 1472, Settled: true, Narrow: true},
	} {
		t.Run(network.String(), func(t *testing.T) {
			c := start(t, Config{Offload: offload.On, Shards: 3, Network: network})
			db := c.open()
			c.allSizes(db)
			c.fillBatches(db)
			if got := c.carried(0); got != want {
				t.Errorf("the path is %+v, want %+v", got, want)
			}
		})
	}
}

// A switch with jumbo frames is replaced by one without, under a running cluster. It clamps no MSS.
func TestTheMTUFalls(t *testing.T) {
	c := start(t, Config{Offload: offload.On, Network: Jumbo})
	db := c.open()
	c.allSizes(db)
	c.eventually("the kernel stores jumbo entries", func() bool {
		_, follower := c.roles()
		before := c.replica(follower).Offload.KernelCommands
		for range 10 {
			c.roundTrip(db, "k", 8000)
		}
		return c.replica(follower).Offload.KernelCommands >= before+10
	})
	writer := c.open()
	c.roundTrip(writer, "large", 200_000)
	for _, h := range c.state.hosts() {
		c.must(ip(c.within(), c.state.Config.space(h.member), "link set eth0 gso_max_segs 1\n"))
	}
	c.must(switchRules(c.within(), c.state.Config.space(hubNamespace), "meta length > 1500 drop\n"))
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second) // before idle connections end
	defer cancel()
	_, err := db.Get(ctx, "large")
	c.must(cmp.Or(err, writer.Put(ctx, "large", make([]byte, 200_000))))
	c.allSizes(db)
	c.fillBatches(db)
	leader, _ := c.roles()
	c.eventually("the leader's log says so", func() bool {
		log, err := os.ReadFile(c.LogFile(leader))
		return err == nil && bytes.Contains(log, []byte("loses large packets"))
	})
}

// The layout of many shards, and the status of their nodes, exceed a datagram, too.
func TestALargeLayoutOnASmallPath(t *testing.T) {
	c := start(t, Config{Shards: maxShards, Network: Jumbo})
	c.must(switchRules(c.within(), c.state.Config.space(hubNamespace), "meta l4proto udp meta length > 576 drop\n"))
	db, err := client.Open(c.within(), client.Config{Servers: c.Servers(), Key: c.key(), Transport: client.TransportUDP})
	c.must(err)
	defer db.Close()
	c.allSizes(db)
}

// Datagrams for dead hosts wait for ARP. They must not fill a send buffer of Linux's default size.
func TestDeadHostsLeaveRoomInTheSendBuffer(t *testing.T) {
	c := start(t, Config{})
	own := c.state.Config.Network.clients().addr
	listen := func(o transport.Options) transport.Conn {
		conn, err := transport.ListenUDP(netip.AddrPortFrom(own, 0), o)
		c.must(err)
		t.Cleanup(func() { _ = conn.Close() })
		return conn
	}
	sender, alive := listen(transport.Options{SendBufferBytes: 212_992}), listen(transport.Options{})
	in, data := make([]transport.Datagram, 8), make([]byte, 1000)
	for round := range 500 {
		c.must(alive.Send([]transport.Datagram{{Addr: sender.Local(), Data: data}}))
		_, err := sender.Recv(in, patience)
		c.must(err)
		var batch []transport.Datagram
		for dead := range 4 {
			batch = append(batch, transport.Datagram{Addr: netip.MustParseAddrPort(fmt.Sprintf("10.77.0.20%d:1", dead)), Data: data})
		}
		c.must(sender.Send(append(batch, transport.Datagram{Addr: alive.Local(), Data: data})))
		if n, err := alive.Recv(in, patience/10); n != 1 {
			t.Fatalf("round %d: the living host got %d datagrams, %v", round, n, err)
		}
	}
	if out, err := exec.Command("ip", "neighbour").Output(); err != nil || !strings.Contains(string(out), "10.77.0.203") {
		t.Errorf("nothing waited for the dead hosts: %s, %v", out, err)
	}
}
