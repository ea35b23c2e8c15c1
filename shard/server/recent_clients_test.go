package server

import (
	"net/netip"
	"slices"
	"testing"
	"time"
)

func TestClientsCountBeforeTheNextStatusIsMade(t *testing.T) {
	n := newNode(Config{}, nil)
	n.status.clearClients.saw(netip.MustParseAddrPort("127.0.0.3:1"))
	s := n.status.latest()
	if s.ClearClients != 1 || !slices.Equal(s.ClearHosts, []string{"127.0.0.3"}) {
		t.Errorf("%d clients in clear at %v", s.ClearClients, s.ClearHosts)
	}
}

func TestClientsCountForAMinute(t *testing.T) {
	var c recentClients
	before := time.Now()
	c.saw(netip.MustParseAddrPort("127.0.0.2:1"))
	c.expire(before.Add(recentFor))
	if n, _ := c.count(); n != 1 {
		t.Errorf("%d clients within the minute, want 1", n)
	}
	c.expire(time.Now().Add(recentFor + time.Second))
	if n, hosts := c.count(); n != 0 || hosts != nil {
		t.Errorf("%d clients at %v afterwards, want none", n, hosts)
	}
}
