package client_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/offload"
)

// silentAt returns an address of a host at which nobody answers, by UDP or by TCP.
func silentAt(t *testing.T, host string) string {
	var err error
	for range 20 {
		var tcp net.Listener
		tcp, err = net.Listen("tcp", net.JoinHostPort(host, "0"))
		if errors.Is(err, syscall.EADDRNOTAVAIL) || errors.Is(err, syscall.EAFNOSUPPORT) {
			t.Skipf("this machine lacks %s: %v", host, err)
		} else if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = tcp.Close() })
		var udp net.PacketConn
		if udp, err = net.ListenPacket("udp", tcp.Addr().String()); err == nil {
			t.Cleanup(func() { _ = udp.Close() })
			return tcp.Addr().String()
		}
	}
	t.Fatal(err)
	return ""
}

// A cluster works on IPv6. A client finds it by every transport, also if its first server has the
// other family, as a name with both kinds of addresses does.
func TestClustersOfEitherFamily(t *testing.T) {
	t.Parallel()
	for host, other := range map[string]string{"::1": "127.0.0.1", "127.0.0.1": "::1"} {
		t.Run(host, func(t *testing.T) {
			t.Parallel()
			silentAt(t, host)
			silent := silentAt(t, other)
			c, err := local.Start(within(t, patience), local.Config{Nodes: 3, Shards: 2, Host: host, Offload: offload.Off, FastCommits: true})
			must(t, err)
			t.Cleanup(c.Stop)
			for _, transport := range []client.Transport{client.TransportAuto, client.TransportUDP, client.TransportTCP} {
				t.Run(fmt.Sprint(transport), func(t *testing.T) {
					t.Parallel()
					useCluster(t, client.Config{Servers: append([]string{silent}, c.Servers()...), Key: c.ClientKey(), Transport: transport})
				})
			}
		})
	}
}

// useCluster stores values that fit a datagram and values that need a stream, and asks all nodes
// for their status.
func useCluster(t *testing.T, cfg client.Config) {
	ctx := within(t, patience)
	db, err := client.Open(ctx, cfg)
	must(t, err)
	defer db.Close()
	for _, size := range []int{1, 1400, 3000, 100_000} {
		key, want := fmt.Sprint(t.Name(), size), strings.Repeat("v", size)
		must(t, db.Put(ctx, key, []byte(want)))
		if got, err := db.Get(ctx, key); err != nil || string(got) != want {
			t.Errorf("put %d bytes, got %d: %v", size, len(got), err)
		}
	}
	m, err := client.OpenMonitor(ctx, cfg)
	must(t, err)
	defer m.Close()
	for answered := map[int]bool{}; len(answered) < 3; {
		s, err := m.Status(ctx)
		must(t, err)
		for i, n := range s.Nodes {
			if n.Err == nil {
				answered[i] = true
			}
		}
	}
}

func TestLinkLocalServersAreRefused(t *testing.T) {
	_, err := client.Open(within(t, patience), client.Config{Servers: []string{"[fe80::1%lo]:7000"}})
	if err == nil || !strings.Contains(err.Error(), "link-local") {
		t.Error(err)
	}
}
