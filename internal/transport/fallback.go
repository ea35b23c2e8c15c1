package transport

import (
	"sync/atomic"
	"time"
)

// The fallback from UDP to tunnels. Silence alone does not show that UDP is blocked: the node may
// be down, or a request may wait for a lock. So a client falls back only if a replica does not
// answer probes by UDP while its node accepts a tunnel. It returns when a probe is answered.

// maxProbePauses bounds the pause between two probes, as a multiple of the first one.
const maxProbePauses = 8

// choose returns how to send a datagram to a port. It is called with mu held.
func (c *ClientConn) choose(now time.Time, p *remotePort) (udp, tcp bool) {
	if c.udp == nil {
		return false, true
	}
	n := p.node
	if n.fallback && p.addr != n.base {
		return false, true
	}
	if p.unanswered.IsZero() {
		p.unanswered = now
		return true, false
	}
	silent := now.Sub(p.unanswered) >= c.timeouts.silent
	if p.addr == n.base { // its questions change nothing, so they serve as probes
		return true, silent
	}
	if silent && !n.probing {
		n.probing = true
		c.wg.Go(func() { c.suspect(p) })
	}
	return true, false
}

// answered records what has arrived by UDP.
func (c *ClientConn) answered(batch []Datagram) {
	if len(batch) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range batch {
		if p := c.ports[batch[i].Addr]; p != nil {
			p.unanswered, c.heard = time.Time{}, true
		}
	}
}

// assumeBlocked falls back without a probe. It is called with mu held.
func (c *ClientConn) assumeBlocked(p *remotePort) {
	if p.addr == p.node.base {
		p.unanswered = time.Now().Add(-c.timeouts.silent)
	} else if !p.node.probing {
		c.fallBack(p)
	}
}

// suspect finds out whether UDP to a silent port is blocked. The second probe is for a node that
// has started or resumed after the first one.
func (c *ClientConn) suspect(p *remotePort) {
	began := time.Now()
	blocked := !c.probe(p) && c.opens(p.node) && !c.probe(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	p.node.probing = false
	if blocked && c.ports[p.addr] == p && !p.unanswered.IsZero() && p.unanswered.Before(began) {
		c.fallBack(p)
	}
	p.unanswered = time.Time{}
}

// fallBack uses the tunnel to a node until a port answers by UDP. It is called with mu held.
func (c *ClientConn) fallBack(p *remotePort) {
	if c.ctx.Err() != nil {
		return
	}
	p.node.fallback, p.node.probing = true, true
	c.fallen.Add(1)
	c.wg.Go(func() {
		for pause := c.timeouts.probe; p != nil; pause = min(2*pause, maxProbePauses*c.timeouts.probe) {
			await[struct{}](c.ctx, nil, pause)
			p = c.nextProbe(p, c.ctx.Err() != nil || c.probe(p))
		}
	})
}

// nextProbe returns the port to probe after p: another one of its node, if p is forgotten. If there
// is none, or the fallback is over, it ends the fallback and returns nil.
func (c *ClientConn) nextProbe(p *remotePort, over bool) *remotePort {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !over && c.ports[p.addr] == p {
		return p
	}
	for _, other := range c.ports {
		if !over && other.node == p.node && other.addr != p.node.base {
			return other
		}
	}
	p.node.fallback, p.node.probing = false, false
	c.fallen.Add(-1)
	return nil
}

// probe reports whether a replica answers by UDP. It asks for an invitation, which all versions
// give at once, whatever the state of the shard.
func (c *ClientConn) probe(p *remotePort) bool {
	question := newConnect()
	answers, forget := c.udp.streams.expect(p.addr, question)
	defer forget()
	if _, ok := repeat(c.udp.streams, p.addr, question, answers, c.timeouts.silent); ok {
		return true
	}

	// On a full host the answer may lie unread in the socket. A tunnel would add to the load.
	received := c.nextRecv.await()
	c.Wake()
	select {
	case <-received:
	case <-c.ctx.Done():
	}
	return len(answers) > 0
}

// nextRecv lets probes wait until the socket has been read.
type nextRecv struct {
	done atomic.Pointer[chan struct{}] // or nil if nobody waits
}

// await returns a channel that is closed at the end of the next Recv that begins.
func (r *nextRecv) await() <-chan struct{} {
	for {
		if done := r.done.Load(); done != nil {
			return *done
		}
		if done := make(chan struct{}); r.done.CompareAndSwap(nil, &done) {
			return done
		}
	}
}

// begin returns the channel that this Recv must close, or nil.
func (r *nextRecv) begin() chan struct{} {
	if r.done.Load() == nil {
		return nil
	}
	return *r.done.Swap(nil) // only the owner takes it
}

// opens reports whether a node accepts a tunnel.
func (c *ClientConn) opens(n *remoteNode) bool {
	c.mu.Lock()
	t := c.tunnelTo(n)
	opened := n.opened
	c.mu.Unlock()
	select {
	case <-opened:
	case <-t.ctx.Done():
	}
	return t.ctx.Err() == nil
}
