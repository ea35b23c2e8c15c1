package client

import (
	"context"
	"slices"
	"time"

	"github.com/anodekv/anode/internal/access"
	"github.com/anodekv/anode/paxos/wire"
)

// lookUpRounds is after how many silent rounds the name of a lead is resolved again. lookUpTime is
// how long that may take.
const (
	lookUpRounds = 5
	lookUpTime   = 5 * time.Second
)

// lead is a place where the successor of a silent cluster may be, since it need not have the old
// addresses. The loop's mu protects it.
type lead struct {
	addr    wire.Addr // not valid while it is not known
	looking bool      // its name is being resolved
}

// addLeads adds the servers of the configuration, all nodes of the client's topology, and those of
// the other foundings that have answered in this round.
func (p *probe) addLeads() {
	add := func(host string, port uint16) {
		if !slices.ContainsFunc(p.nodes, func(n *probed) bool { return n.lead != nil && n.port == port && n.host == host }) {
			p.nodes = append(p.nodes, &probed{host: host, port: port, lead: &lead{}})
		}
	}
	members := slices.Clone(p.members)
	for _, n := range p.nodes {
		members = append(members, n.members...)
	}
	for _, m := range members {
		add(m.Host, m.Port)
	}
	for _, server := range p.servers {
		if host, port, err := access.SplitServer(server); err == nil {
			add(host, port)
		}
	}
}

// lookUpLeads resolves names in the background, and asks at each new address.
func (l *loop) lookUpLeads() {
	family := l.probe.family
	for _, n := range l.probe.nodes {
		if n.lead == nil || n.lead.looking || n.lead.addr.IsValid() && l.probe.silent%lookUpRounds != 0 {
			continue
		}
		n.lead.looking = true
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), lookUpTime)
			defer cancel()
			addr, err := resolve(ctx, n.host, n.port, family)
			l.mu.Lock()
			defer l.mu.Unlock()
			if n.lead.looking = false; err == nil && addr != n.lead.addr && !l.over {
				n.lead.addr = addr
				l.askNode(n)
				l.wake()
			}
		}()
	}
}
