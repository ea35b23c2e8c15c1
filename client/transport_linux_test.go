package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/local"
)

// eachSocket calls fn with the sockets of this process that have a type and one of some addresses.
func eachSocket(kind int, name func(int) (unix.Sockaddr, error), addrs []string, fn func(fd int)) {
	files, _ := os.ReadDir("/proc/self/fd")
	for _, file := range files {
		number, _ := strconv.Atoi(file.Name())
		fd, err := unix.Dup(number) // the number may be reused at any time
		if err != nil {
			continue
		}
		is, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE)
		addr, _ := name(fd)
		if a, ok := addr.(*unix.SockaddrInet4); ok && is == kind && slices.Contains(addrs, fmt.Sprint(netip.AddrFrom4(a.Addr), ":", a.Port)) {
			fn(fd)
		}
		_ = unix.Close(fd)
	}
}

// receiveUDP sets whether the socket of a connection receives anything.
func receiveUDP(t *testing.T, conn transport.Conn, on bool) {
	verdict := unix.SockFilter{Code: unix.BPF_RET}
	if on {
		verdict.K = 1 << 20
	}
	eachSocket(unix.SOCK_DGRAM, unix.Getsockname, []string{conn.Local().String()}, func(fd int) {
		must(t, unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &verdict}))
	})
}

func openWith(ctx context.Context, t *testing.T, cfg client.Config) *client.Client {
	cfg.CloseWait = time.Millisecond
	db, err := client.Open(ctx, cfg)
	must(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

func awaitStatus(ctx context.Context, t *testing.T, cfg client.Config) {
	m, err := client.OpenMonitor(ctx, cfg)
	must(t, err)
	defer m.Close()
	eventually(t, "all nodes report", func() bool {
		s, err := m.Status(ctx)
		must(t, err)
		return !slices.ContainsFunc(s.Nodes, func(n client.NodeStatus) bool { return n.Err != nil })
	})
}

func TestEverythingWorksOverTCP(t *testing.T) {
	cluster := anodetest.Start(t, anodetest.Shards(4), func(cfg *local.Config) { cfg.FastCommits = true })
	ctx, cfg := within(t, time.Minute), cluster.Config()
	nodes := cfg.Servers
	cfg.Transport, cfg.Servers = client.TransportTCP, nodes[:1]
	db := openWith(ctx, t, cfg)
	for i := range 100 {
		writeAndRead(ctx, t, db, i)
	}
	large := bytes.Repeat([]byte("v"), 1<<20)
	stamp, err := db.Stamp(ctx)
	must(t, err)
	must(t, db.Put(ctx, "large", large))
	for commit, err := range db.Watch(ctx, client.WatchOptions{Prefix: "large", After: stamp}) {
		if must(t, err); bytes.Equal(commit.Changes[0].Value, large) {
			break
		}
	}
	if got, err := db.Get(ctx, "large"); err != nil || !bytes.Equal(got, large) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
	wantCount(t, db, "", 4)
	connections := 0
	eachSocket(unix.SOCK_STREAM, unix.Getpeername, nodes, func(int) { connections++ })
	if _, proposed := db.EarlyCommits(); proposed > 0 || connections == 0 || connections > len(nodes) {
		t.Errorf("%d proposals, %d connections", proposed, connections)
	}
	awaitStatus(ctx, t, cfg)

	cluster.Kill(t, 0)
	cluster.Kill(t, 1)
	copies, err := db.Copies(ctx)
	if err != nil || !slices.ContainsFunc(copies, func(c client.Copy) bool { return c.Node == "node3" }) {
		t.Errorf("%+v, %v", copies, err)
	}
}

// Connections break while requests and answers are under way, and each node restarts.
func TestExactlyOnceAcrossConnections(t *testing.T) {
	cluster := anodetest.Start(t, anodetest.Shards(2))
	ctx, cfg := within(t, time.Minute), cluster.Config()
	cfg.Transport = client.TransportTCP
	db := openWith(ctx, t, cfg)
	var added atomic.Int64
	var done atomic.Bool
	var adders sync.WaitGroup
	stop := func() { done.Store(true); adders.Wait() }
	defer stop()
	for range 4 {
		adders.Go(func() {
			for ; !done.Load(); added.Add(1) {
				if _, err := db.Add(ctx, "n", 1); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for round := range 9 {
		goal := added.Load() + 20
		eventually(t, "additions go on", func() bool { return added.Load() > goal })
		if round%3 == 1 {
			cluster.Kill(t, round/3)
			cluster.Restart(t, round/3)
		} else {
			eachSocket(unix.SOCK_STREAM, unix.Getpeername, cfg.Servers, func(fd int) { _ = unix.Shutdown(fd, unix.SHUT_RDWR) })
		}
	}
	stop()
	if sum, err := db.Add(ctx, "n", 0); err != nil || sum != added.Load() {
		t.Errorf("the sum of %d additions is %d, %v", added.Load(), sum, err)
	}
}

// No answer arrives by UDP when the client is opened, then all do, and then none again. The
// requests arrive all the time, so they are retransmitted over TCP after they have taken effect.
func TestTransportFollowsTheNetwork(t *testing.T) {
	cluster := anodetest.Start(t, anodetest.Shards(2), func(cfg *local.Config) { cfg.Open, cfg.FastCommits = true, true })
	blocked := func() client.Config {
		cfg := cluster.Config()
		cfg.Conn = transport.OpenAuto(netip.MustParseAddrPort("127.0.0.1:0"), transport.Options{}, wire.Keys{})
		receiveUDP(t, cfg.Conn, false)
		return cfg
	}
	ctx, cfg := within(t, time.Minute), blocked()
	awaitStatus(ctx, t, blocked())
	db, added := openWith(ctx, t, cfg), int64(0)
	if db.Transport() != client.TransportTCP {
		t.Error("the client begins with UDP")
	}
	for _, want := range []client.Transport{client.TransportTCP, client.TransportUDP, client.TransportTCP} {
		receiveUDP(t, cfg.Conn, want == client.TransportUDP)
		for more := true; more; more = db.Transport() != want {
			sum, err := db.Add(ctx, "n", 1)
			if added++; err != nil || sum != added {
				t.Fatalf("towards %s: the sum of %d additions is %d, %v", want, added, sum, err)
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
}

func TestTransportSetting(t *testing.T) {
	t.Setenv("ANODE_TRANSPORT", "quic")
	if _, err := client.ConfigFromEnv(); err == nil || !strings.Contains(err.Error(), "auto, udp or tcp") {
		t.Error(err)
	}
	t.Setenv("ANODE_TRANSPORT", "tcp")
	cfg, err := client.ConfigFromEnv()
	if err != nil || cfg.Transport != client.TransportTCP {
		t.Errorf("%+v, %v", cfg, err)
	}
	cfg.Servers = []string{"127.0.0.1:1"}
	eventually(t, "the error has the reason", func() bool {
		_, err := client.Open(within(t, 20*time.Millisecond), cfg)
		return strings.Contains(err.Error(), "connection refused")
	})
	cfg.Transport = "quic"
	if _, err := client.Open(t.Context(), cfg); !errors.Is(err, client.ErrInvalid) {
		t.Error(err)
	}
}
