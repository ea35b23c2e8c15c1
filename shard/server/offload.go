package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// switchTime bounds the wait for a replica that switches its offloads, which takes a few
// iterations.
const switchTime = 5 * time.Second

// offloads attaches the kernel programs of a node, and gives each replica its part of them.
type offloads struct {
	cfg      *Config
	problems *health.Reported
	wg       *sync.WaitGroup // of the node's goroutines

	// device is the interface that has offloads. If it is nil, noDevice says why.
	device   atomic.Pointer[offload.Device]
	noDevice atomic.Pointer[offload.State]
	self     wire.Addr // the base port; set before device
	noAck    string    // see offload.State; set by checkPins
}

// checkPins sets the reason why followers must acknowledge entries themselves, if there is one.
// With a journal, the kernel can do so only if the entries outlive the process.
func (o *offloads) checkPins() {
	if o.cfg.Durability != Async || o.cfg.Offload == offload.Off {
		return
	}
	if o.cfg.BPFDir == "" {
		o.noAck = "no bpf-dir is configured"
	} else if err := offload.CheckPins(o.cfg.BPFDir); err != nil {
		o.noAck = fmt.Sprintf("entries cannot be stored in bpf-dir: %v", err)
	}
}

// setNoDevice records why the node has no offload.
func (o *offloads) setNoDevice(why string) {
	o.noDevice.Store(&offload.State{Mode: o.cfg.Offload, Settled: true, Why: why})
}

// open attaches the kernel programs to the interface that leads to the other nodes. With
// offload.Auto it does so in the background, so that clients do not wait for it. With native it
// waits, because the link may be down meanwhile.
func (o *offloads) open(ctx, run context.Context, self wire.Addr, peers []netip.Addr, native bool) error {
	o.setNoDevice("offload is off")
	if o.cfg.Offload == offload.Off {
		return nil
	}
	d, err := o.useDevice(self, peers, native)
	if err != nil {
		o.setNoDevice(err.Error())
		if o.cfg.Offload == offload.On {
			return fmt.Errorf("%w: %w", offload.ErrUnavailable, err)
		}
		o.cfg.Log.Warn("the node works without offloads", "why", err)
		return nil
	}
	o.self = self
	o.device.Store(d)
	o.wg.Go(func() {
		o.watch(run)
		<-run.Done()
		d.Leave()
	})
	if native {
		o.cfg.Log.Info("the node tries native XDP, and waits until the link carries packets again")
	} else if o.cfg.Offload != offload.On {
		return nil
	}
	if !wait.For(ctx, d.Tried()) {
		return ctx.Err()
	}
	if s := o.state(); s.AttachMode == "" && o.cfg.Offload == offload.On {
		return fmt.Errorf("%w: %v", offload.ErrUnavailable, &s)
	}
	return nil
}

// useDevice finds the interface that leads from an address to the other nodes.
func (o *offloads) useDevice(self wire.Addr, peers []netip.Addr, native bool) (*offload.Device, error) {
	if err := offload.CheckKeys(o.cfg.Keys, self); err != nil {
		return nil, err
	}
	if native {
		return offload.UseNative(self, peers)
	}
	return offload.Use(self, peers)
}

// attachTo gives the offload to those of some replicas that have not tried to open it.
func (o *offloads) attachTo(run context.Context, replicas ...*hosted) {
	if o.device.Load() == nil {
		return
	}
	for _, s := range replicas {
		_ = s.do(run, func(r *replica.Replica) { // a replica that does not run needs none
			if s.offload != nil || s.noOffload != nil {
				return
			}
			r.AttachOffload(func(cfg replica.Config) replica.Offload {
				kernel, err := o.ofReplica(s, cfg)
				if err != nil {
					s.noOffload = err
					return replica.UserSpace{}
				}
				return kernel
			})
		})
	}
}

// ofReplica returns the offload of a replica. It does nothing if the node has none.
func (o *offloads) ofReplica(s *hosted, cfg replica.Config) (replica.Offload, error) {
	if o.device.Load() == nil {
		return replica.UserSpace{}, nil
	}
	d, err := o.useDevice(gossip.ReplicaAt(o.self, s.Shard), nil, false)
	if err == nil {
		if s.offload, err = offload.Open(d, cfg); err == nil {
			return s.offload, nil
		}
		d.Leave()
	}
	if o.cfg.Offload == offload.On {
		return nil, fmt.Errorf("%w: %w", offload.ErrUnavailable, err)
	}
	s.noOffload = err
	o.cfg.Log.Warn("the replica works without offloads", "shard", uint32(s.Shard), "why", err)
	return replica.UserSpace{}, nil
}

func (o *offloads) state() offload.State {
	if o.device.Load() == nil {
		return *o.noDevice.Load()
	}
	s := o.device.Load().State()
	s.Mode = o.cfg.Offload
	if s.AttachMode != "" {
		s.NoAck = cmp.Or(o.noAck, s.NoAck)
	}
	return s
}

// watch logs how the kernel programs are attached, or why they are not, and every change of
// that. It also reports the faults of offloads as a problem.
func (o *offloads) watch(run context.Context) {
	d := o.device.Load()
	if !wait.For(run, d.Tried()) {
		return
	}
	for before := (offload.State{}); ; {
		changed := d.Changed()
		s := o.state()
		o.logChange(&before, &s)
		o.report(&s)
		before = s
		if !wait.For(run, changed) {
			return
		}
	}
}

func (o *offloads) logChange(before, s *offload.State) {
	log := o.cfg.Log.With("device", s.Device)
	if s.LastFault != before.LastFault || s.Fault != "" && before.Fault == "" {
		log.Warn("an offload has stopped working, and the node does that work itself until it is repaired", "why", s.LastFault)
	}
	switch {
	case s.AttachMode == "" && s.Why != before.Why:
		for _, f := range s.Failed {
			log.Warn("an attach mode has failed", "attach_mode", f.AttachMode, "why", f.Why)
		}
		log.Warn("the node works without offloads", "why", s.Why, "tried_again", !s.Settled)
	case s.AttachMode == "" || s.Fault != "":
	case s.AttachMode != before.AttachMode || s.Device != before.Device || before.Fault != "" || s.LastFault != before.LastFault:
		for _, f := range s.Failed {
			log.Info("a better attach mode has failed", "attach_mode", f.AttachMode, "why", f.Why)
		}
		log.Info("offloads are on", "attach_mode", s.AttachMode, "no_broadcast", s.NoBroadcast)
	}
	if s.NoAck != "" && s.NoAck != before.NoAck && s.Fault == "" {
		log.Warn("followers acknowledge writes without the kernel, which is slower: run `anode doctor --config FILE`", "why", s.NoAck)
	}
}

// report reports a fault. Package health reports that offloads are demanded and absent.
func (o *offloads) report(s *offload.State) {
	p := admin.Problem{Cause: admin.CauseOffload, Severity: admin.Warning, Logged: true,
		Text: "an offload has stopped working, and the node needs more CPU time until it is repaired: " + s.Fault}
	if s.Fault == "" || o.cfg.Offload == offload.On && s.Settled && s.AttachMode == "" {
		o.problems.Remove(p)
	} else {
		o.problems.Add(p)
	}
}

// closeOffload closes the offload of a replica that has ended. With keep, the next process finds
// the entries that only the kernel has.
func (s *hosted) closeOffload(log *slog.Logger, keep bool) {
	if s.offload == nil {
		return
	}
	if err := s.offload.Close(keep); err != nil {
		log.Error("the replica's kernel slot could not be removed; it ends with the process", "shard", uint32(s.Shard), "error", err)
	}
}

// describeOffload describes the offload of a replica. It is called in the replica's goroutine.
func (s *hosted) describeOffload(r *replica.Replica) (out offload.ReplicaState) {
	out.OffloadStats = r.Offload()
	if s.noOffload != nil {
		out.Why = s.noOffload.Error()
	}
	if s.offload != nil {
		s.offload.Describe(&out)
	}
	if out.Why == "" && out.Err != nil {
		out.Why = out.Err.Error()
	}
	return out
}

// openOffload opens the offloads, also for the replicas that have started without them.
func (n *Node) openOffload(ctx, run context.Context, native bool) error {
	err := n.offloads.open(ctx, run, n.entries.ownAddr(), otherHosts(n.view(), n.cfg.Name), native)
	n.offloads.attachTo(run, n.hosted.all()...)
	return err
}

// otherHosts returns the known addresses of all nodes but one.
func otherHosts(v *gossip.View, self string) (peers []netip.Addr) {
	for _, node := range v.Topology.Nodes {
		if ip := v.Bases[node.Name].Addr(); node.Name != self && ip.IsValid() {
			peers = append(peers, ip)
		}
	}
	return peers
}

// openOffloadLate opens the offload of a node that serves already. If offloads cannot be used, the
// node goes on without them even if the configuration demands them, because a stop would cost the
// node its data.
func (n *Node) openOffloadLate(run context.Context) {
	if n.cfg.NativeXDP && n.cfg.Offload != offload.Off {
		n.cfg.Log.Warn("the node does not try native XDP, because it serves already and that can reset the link: restart it now that all names are resolved")
	}
	if err := n.openOffload(run, run, false); err != nil && run.Err() == nil {
		n.cfg.Log.Error("the node works without offloads, although its configuration says offload: on", "error", err)
	}
}

// Offload describes the offloads of the node.
func (n *Node) Offload() offload.State { return n.offloads.state() }

// AwaitOffload waits until all attach modes were tried once, and describes the offloads of the
// node.
func (n *Node) AwaitOffload(ctx context.Context) offload.State {
	if d := n.offloads.device.Load(); d != nil {
		wait.For(ctx, d.Tried())
	}
	return n.Offload()
}

// SetOffloads sets the offloads of the node's replicas, or of one if id is not nil, and returns
// when they have changed. Clients notice nothing.
func (n *Node) SetOffloads(ctx context.Context, id *topology.ID, wanted replica.Offloads) error {
	if n.cfg.Offload == offload.Off && wanted != replica.NoOffloads {
		return offload.ErrOff
	}
	return n.switchOffloads(ctx, id, func(replica.Offloads) replica.Offloads { return wanted })
}

// DropOffloads switches some offloads off in the same way. The other offloads stay as they are.
func (n *Node) DropOffloads(ctx context.Context, id *topology.ID, these replica.Offloads) error {
	return n.switchOffloads(ctx, id, func(now replica.Offloads) replica.Offloads { return now &^ these })
}

func (n *Node) switchOffloads(ctx context.Context, id *topology.ID, change func(replica.Offloads) replica.Offloads) error {
	found := false
	ctx, cancel := context.WithTimeout(ctx, switchTime)
	defer cancel()
	for _, s := range n.hosted.all() {
		if id != nil && s.Shard != *id {
			continue
		}
		found = true
		wanted, err := offload.Switch(ctx, s.do, change)
		if err != nil {
			return fmt.Errorf("shard %d: %w", s.Shard, err)
		}
		n.cfg.Log.Info("the offloads were switched", "shard", uint32(s.Shard), "offloads", wanted)
	}
	if !found && id != nil {
		return n.notHere(*id)
	}
	return nil
}
