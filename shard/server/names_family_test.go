package server_test

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

func TestANodeReportsAHostOfTheOtherFamily(t *testing.T) {
	c, s := named(t, 3)
	o := c.startWithAdmin("n0", func(cfg *server.Config) {
		cfg.LookUp = func(ctx context.Context, host string) (netip.Addr, error) {
			if host == "host2" {
				return netip.IPv6Loopback(), nil
			}
			return s.lookUp(ctx, host)
		}
		cfg.Topology.Nodes[0].Host = s.ip.String()
	})
	var h admin.Health
	o.read("/readyz", &h)
	if !slices.ContainsFunc(h.Problems, func(p admin.Problem) bool {
		return p.Member == "n2" && strings.Contains(p.Text, "only the IPv6 address ::1, and the cluster uses IPv4")
	}) {
		t.Errorf("problems: %+v", h.Problems)
	}
}
