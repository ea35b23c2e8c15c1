//go:build !race

package client_test

import (
	"fmt"
	"net/netip"
	"syscall"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/shard/local"
	"github.com/anodekv/anode/shard/server"
)

// BenchmarkOneCaller counts the packets and the socket's system calls of a client, and how often a
// thread of the client or of the three nodes has slept and was woken.
func BenchmarkOneCaller(b *testing.B) {
	for _, shards := range []int{1, 2} {
		for _, name := range []string{"get", "put", "rmw2"} {
			b.Run(fmt.Sprint(name, "/", shards), func(b *testing.B) {
				cfg := anodetest.Start(b, anodetest.Shards(shards), func(cfg *local.Config) {
					cfg.FastCommits = true
					cfg.Durability = server.Async
				}).Config()
				socket, err := transport.ListenUDP(netip.MustParseAddrPort("127.0.0.1:0"), transport.Options{})
				must(b, err)
				cfg.Conn = socket
				db, err := client.Open(b.Context(), cfg)
				must(b, err)
				defer db.Close()
				all := operations(db)
				must(b, all["rmw2"](b.Context()))
				before := countsOf(b, socket)
				for b.Loop() {
					must(b, all[name](b.Context()))
				}
				for unit, n := range countsOf(b, socket) {
					b.ReportMetric(float64(n-before[unit])/float64(b.N), unit)
				}
			})
		}
	}
}

func countsOf(t testing.TB, socket transport.Conn) map[string]uint64 {
	var usage syscall.Rusage
	must(t, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	s := socket.Stats()
	return map[string]uint64{
		"packets/op":  s.Sent + s.Received,
		"syscalls/op": s.SendCalls + s.RecvCalls + s.WaitCalls,
		"wakeups/op":  uint64(usage.Nvcsw),
	}
}
