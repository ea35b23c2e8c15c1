package offload

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/hostnet"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/replica"
)

// restriction is what IPsec forbids. The programs run outside of it: their copies and replies would
// leave in plaintext, and they would take packets that a policy rejects.
type restriction struct {
	policies []hostnet.Policy
	err      error // why the policies are not known

	forbids replica.Offloads
	why     string
}

// apply decides what the policies forbid. One that covers a member forbids all offloads. One that
// covers the node and any other address forbids acknowledgements, because followers reply to
// clients, too. The system applies no policies on a loopback.
func (r *restriction) apply(paths []path) {
	r.forbids, r.why = replica.NoOffloads, ""
	for _, at := range paths {
		if at.self.IsLoopback() {
			continue
		}
		if r.err != nil {
			r.forbids, r.why = replica.AllOffloads, r.err.Error()
			return
		}
		for _, p := range r.policies {
			switch {
			case !p.Local.Contains(at.self.WithZone("")):
			case p.Remote.Contains(at.peer.WithZone("")):
				r.forbids, r.why = replica.AllOffloads, fmt.Sprintf("%v covers the member %v, and the programs would bypass it", p, at.peer)
				return
			default:
				r.forbids, r.why = replica.OffloadAck|replica.OffloadRead, fmt.Sprintf("%v may cover clients, and replies of the programs would bypass it", p)
			}
		}
	}
}

func (r *restriction) describe(s *State) {
	if r.forbids.Has(replica.OffloadAck) {
		s.NoAck, s.NoRead = cmp.Or(r.why, s.NoAck), cmp.Or(r.why, s.NoRead)
	}
}

// guard watches the policies of a device. It has a goroutine of its own, so that an offload ends at
// once, whatever the keeper is waiting for.
type guard struct {
	device *Device
	watch  *hostnet.PolicyWatch
	done   chan struct{}
	// absent: the kernel had no IPsec. To ask again would make it search for the module again.
	absent bool
}

// ensure begins to watch, unless the guard does so already.
func (g *guard) ensure() {
	if wait.Closed(g.done) { // after an error
		g.stop()
	}
	if g.watch != nil || g.absent && !hostnet.IPsecLoaded() {
		return
	}
	watch, err := hostnet.WatchPolicies()
	if g.absent = errors.Is(err, hostnet.ErrNoIPsec); g.absent {
		return
	}
	if err != nil {
		g.device.restrict(nil, err)
		return
	}
	if !g.read() {
		watch.Close()
		return
	}
	done := make(chan struct{})
	g.watch, g.done = watch, done
	go func() {
		defer close(done)
		for watch.Wait() == nil && g.read() {
			wait.Wake(g.device.wake)
		}
	}()
}

// read passes the policies to the device, or why they are not known. It reports whether they are.
func (g *guard) read() bool {
	policies, err := hostnet.Policies()
	g.device.restrict(policies, err)
	return err == nil
}

func (g *guard) stop() {
	if g.watch != nil {
		g.watch.Close()
		<-g.done
		g.watch, g.done = nil, nil
	}
}

// restrict withdraws the offloads that policies forbid.
func (d *Device) restrict(policies []hostnet.Policy, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ipsec.policies, d.ipsec.err = policies, err
	d.ipsec.apply(d.paths)
	d.publish()
}

// forbidden returns why IPsec allows no offload, or nothing.
func (d *Device) forbidden() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ipsec.forbids != replica.AllOffloads {
		return ""
	}
	return d.ipsec.why
}
