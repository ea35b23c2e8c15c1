package sim

import (
	"bytes"
	"math/rand"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/shard/replica"
)

// KernelPlan is the part of a plan that concerns offloads.
type KernelPlan struct {
	// Offloads are the offloads of the hosts; none disables the kernel programs.
	Offloads replica.Offloads
	// Log is the number of entries that the kernel's log of a follower can hold.
	Log int
	// Words is the largest op that a state word can hold in an epoch; 0 is the real limit, which no
	// run reaches.
	Words model.Offset
	// Switched says that offloads are switched, and programs attached and detached, during the run.
	Switched bool
	// Lag is the share of drains that find the next entry still being stored. Rivals is the share
	// of packets during which another CPU acts, between the checks of a program and its effects.
	Lag, Rivals float64
}

// drawKernel gives the hosts of two thirds of the seeds offloads. It uses a random stream of its
// own, so that it does not change the other runs.
func (p *Plan) drawKernel(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x6b65726e))
	if r.Intn(3) == 0 {
		return
	}
	k := &p.Kernel
	k.Offloads = replica.AllOffloads
	if r.Intn(2) == 0 {
		k.Offloads = replica.Offloads(1 + r.Intn(int(replica.AllOffloads)))
	}
	k.Log = []int{4, 32, 1024}[r.Intn(3)]
	k.Switched = r.Intn(2) == 0
	k.Lag, k.Rivals = calmLag*r.Float64(), calmRivals*r.Float64()
	if r.Intn(8) == 0 {
		k.Words = model.Offset(50 + r.Intn(500))
	}
}

// kernel models a host's kernel programs on several CPUs. It keeps running while the host's
// processes are paused.
type kernel struct {
	c       *cluster
	host    *host
	rand    *rand.Rand
	machine *model.Machine
	// salts is the source of the keys for reads, in a run without access control.
	salts *rand.Rand
	// attached says that packets pass the programs.
	attached bool
	// rivalry says that another CPU is acting at the moment.
	rivalry bool
	packets uint64 // that the programs have seen
}

// giveKernels gives the hosts the kernels of the plan.
func (c *cluster) giveKernels(seed int64) {
	if c.plan.Kernel.Offloads == replica.NoOffloads {
		return
	}
	r := rand.New(rand.NewSource(seed ^ 0x637075))
	for _, h := range c.hosts {
		h.kernel = &kernel{c: c, host: h, rand: r, machine: model.NewMachine(c.plan.Kernel.Log), attached: true}
		h.kernel.salts = rand.New(rand.NewSource(r.Int63()))
		h.kernel.machine.TableLines = readcache.MinLines << (r.Intn(3) * 3)
		if c.plan.Kernel.Words != 0 {
			h.kernel.machine.OpMax = c.plan.Kernel.Words
		}
	}
	if c.plan.Kernel.Switched {
		c.meddle(r)
	}
}

// openOffload gives a replica that starts its share of the host's kernel.
func (s *hosted) openOffload() replica.Offload {
	k := s.host.kernel
	if k == nil {
		return replica.UserSpace{}
	}
	s.offload = &kernelOffload{s: s, k: k, setting: s.host.setting, slot: k.machine.Open(model.Key{Addr: s.port.addr, Shard: s.shard})}
	if s.c.changes == nil {
		s.offload.self, s.offload.peers = s.self, s.c.peers(s.shard)
	}
	s.offload.slot.Pinned = s.c.plan.async()
	return s.offload
}

func (s *hosted) closeOffload() {
	if s.offload != nil {
		s.countKernel()
		s.offload.slot.Close()
		s.offload = nil
	}
}

// ingress passes an incoming datagram to the programs, and reports whether they have consumed it.
func (s *hosted) ingress(d transport.Datagram) bool {
	k := s.host.kernel
	if k == nil || s.offload == nil || !k.attached {
		return false
	}
	s.offload.remember(d)
	return k.run(s, d) != model.Pass
}

func (k *kernel) run(s *hosted, d transport.Datagram) model.Verdict {
	k.machine.Now = k.host.clock.read(k.c.w.now).Now
	k.machine.Between, k.machine.Behind = nil, nil
	if rival := func() { k.rival(s, d) }; !k.rivalry && k.rand.Float64() < k.c.plan.Kernel.Rivals {
		if k.rand.Intn(4) == 0 {
			k.machine.Behind = rival
		} else {
			k.machine.Between = rival
		}
	}
	slot, iterations, calm := s.offload.slot, s.iterations, k.machine.Between == nil && k.machine.Behind == nil
	k.packets++
	k.machine.Salt = k.packets << 8 // as if it were drawn: a rival has another one
	v, answer := k.machine.Datagram(d.Addr, s.port.addr, bytes.Clone(d.Data))
	k.machine.Between, k.machine.Behind = nil, nil
	if wire.KindOf(d.Data) == wire.KindCachedRead && s.iterations > iterations {
		k.c.situations[hitAroundIteration]++
	}
	if v == model.Answer {
		k.c.net.send(s.port, d.Addr, answer)
		asked, read := wire.KindOf(answer) == wire.KindConfirmed, wire.KindOf(answer) == wire.KindCachedReply
		if read {
			s.checkHit(d.Data, k.machine.Now, calm)
		}
		if read && k.c.net.tap != nil {
			k.c.net.tap(s.port, d.Addr, answer)
		}
		if asked && slot.State.Fenced() {
			k.c.w.fail("%v: the kernel confirms a view behind its fence", s)
		}
		if idle := k.c.w.now.Sub(s.turnedAt); k.c.plan.async() && idle > 2*k.c.plan.lossWindow() && !asked && !read && wire.KindOf(d.Data) != wire.KindReadIndexProbe {
			k.c.w.fail("%v: the kernel acknowledges, and the replica has not run for %v", s, idle)
		}
	}
	if v != model.Pass && k.host.paused {
		k.c.situations[kernelAlone]++
	}
	return v
}

// rival does what another CPU may do while a program handles a packet: it handles a copy, or runs
// the replica.
func (k *kernel) rival(s *hosted, d transport.Datagram) {
	k.machine.Between, k.machine.Behind = nil, nil
	k.rivalry = true
	if k.rand.Intn(2) == 0 {
		if other := s.offload.recent[k.rand.Intn(len(s.offload.recent))]; other.Data != nil && k.rand.Intn(2) == 0 {
			d = other
		}
		k.run(s, d)
	} else if !s.turning {
		fenced := s.offload.fences
		if k.c.plan.Kernel.Switched && !k.c.calm && k.rand.Intn(20) == 0 {
			s.wish(replica.NoOffloads)
		}
		s.iterate()
		if s.offload.fences > fenced {
			k.c.situations[kernelFencedBetween]++
		}
	}
	k.rivalry = false
}

// egress passes an outgoing datagram to the programs. It returns the frame that is sent instead and
// its receivers, or no receivers if the datagram is sent unchanged.
func (s *hosted) egress(data []byte) (to []wire.Addr, frame []byte) {
	if k := s.host.kernel; k != nil && k.attached && s.offload != nil {
		return k.machine.Broadcast(s.port.addr, data)
	}
	return nil, nil
}

// meddle sometimes switches an offload.
func (c *cluster) meddle(r *rand.Rand) {
	c.w.after(30*wire.Millisecond+wire.Duration(r.Int63n(int64(600*wire.Millisecond))), func() {
		if c.calm {
			return
		}
		h := c.hosts[r.Intn(len(c.hosts))]
		if r.Intn(3) == 0 {
			h.kernel.attached = !h.kernel.attached
			c.situations[kernelDetached]++
		} else if len(h.hosted) > 0 {
			s := h.hosted[r.Intn(len(h.hosted))]
			s.wish(c.plan.Kernel.Offloads & replica.Offloads(r.Intn(int(replica.AllOffloads)+1)))
		}
		c.meddle(r)
	})
}

// wish switches the offloads of a running replica.
func (s *hosted) wish(o replica.Offloads) {
	if s.replica != nil && !s.host.paused {
		s.replica.SetOffloads(o)
		s.plan(0)
		s.c.situations[kernelSwitched]++
	}
}

// Limits for the delay of user space behind the kernel after all faults are repaired.
const (
	calmLag    = 0.2
	calmRivals = 0.1
)

// calmKernels enables all offloads of the plan for good, and ends the delays of user space.
func (c *cluster) calmKernels() {
	c.calm = true
	c.plan.Kernel.Lag, c.plan.Kernel.Rivals = min(c.plan.Kernel.Lag, calmLag), min(c.plan.Kernel.Rivals, calmRivals)
	for _, h := range c.hosts {
		if h.kernel == nil {
			continue
		}
		h.kernel.attached = true
		for _, s := range h.hosted {
			s.wish(c.plan.Kernel.Offloads)
		}
	}
}
