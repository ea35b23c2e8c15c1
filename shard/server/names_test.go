package server_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/server"
)

// nameService resolves the names of nodes. One name can be made unknown for a while.
type nameService struct {
	ip      netip.Addr
	unknown atomic.Pointer[string]
}

func (s *nameService) lookUp(_ context.Context, host string) (netip.Addr, error) {
	if u := s.unknown.Load(); u != nil && *u == host {
		return netip.Addr{}, fmt.Errorf("no such host: %s", host)
	}
	return s.ip, nil
}

// named is a cluster of one shard whose configuration names its hosts.
func named(t *testing.T, nodes int) (*cluster, *nameService) {
	top := layOut(nodes, 1, nodes)
	s := &nameService{ip: netip.MustParseAddr(top.Nodes[0].Host)}
	for i := range top.Nodes {
		top.Nodes[i].Host = fmt.Sprintf("host%d", i)
	}
	return newCluster(t, top, bothKeys), s
}

func (c *cluster) startNamed(name string, s *nameService) *operator {
	return c.startWithAdmin(name, func(cfg *server.Config) { cfg.LookUp = s.lookUp })
}

// unresolved returns the names that a node reports as unresolved in its health.
func (o *operator) unresolved() (members []string) {
	var h admin.Health
	o.read("/readyz", &h)
	for _, p := range h.Problems {
		if p.Cause == admin.CauseUnresolved {
			members = append(members, p.Member)
		}
	}
	return members
}

// A node restarts while another one is down and its name cannot be resolved. It starts, takes part
// with the others, reports the missing name, and connects to the other node when the name is back.
func TestANodeStartsWithoutTheNamesOfOthers(t *testing.T) {
	c, s := named(t, 5)
	for _, n := range c.topology.Nodes {
		c.startNamed(n.Name, s)
	}
	c.leader(0)
	for _, n := range c.topology.Nodes {
		c.recovered(n.Name)
	}
	c.stop("n4")
	gone := "host4"
	s.unknown.Store(&gone)
	c.stop("n0")
	o := c.startNamed("n0", s)
	if missing := o.unresolved(); len(missing) != 1 || missing[0] != "n4" {
		t.Errorf("it misses the names of %v", missing)
	}
	c.recovered("n0")
	s.unknown.Store(nil)
	c.startNamed("n4", s)
	c.recovered("n4")
	c.eventually("the name is resolved", func() bool { return len(o.unresolved()) == 0 })
}

// A node whose own name cannot be resolved answers its operators, and starts its replicas when it
// can.
func TestANodeWaitsForItsOwnName(t *testing.T) {
	c, s := named(t, 3)
	own := "host0"
	s.unknown.Store(&own)
	o := c.startNamed("n0", s)
	if missing := o.unresolved(); len(missing) != 1 || missing[0] != "n0" {
		t.Errorf("it misses the names of %v", missing)
	}
	var status admin.NodeStatus
	if code := o.read("/status", &status); code != http.StatusOK || status.Normal {
		t.Errorf("status %d, normal %v", code, status.Normal)
	}
	s.unknown.Store(nil)
	c.startNamed("n1", s)
	c.startNamed("n2", s)
	c.recovered("n0")
}
