package server

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/shard"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
)

// switchTime bounds the wait for a replica that switches its offloads, which takes a few turns.
const switchTime = 5 * time.Second

// setNoDevice records why the node has no offload.
func (n *Node) setNoDevice(why string) {
	n.noDevice.Store(&offload.State{Mode: n.cfg.Offload, Settled: true, Why: why})
}

// openOffload attaches the kernel programs to the interface that leads to the other nodes. With
// offload.Auto it does so in the background, so that clients do not wait for it. With native it
// waits, because the link may be down meanwhile.
func (n *Node) openOffload(ctx, run context.Context, native bool) error {
	n.setNoDevice("offload is off")
	if n.cfg.Offload == offload.Off {
		return nil
	}
	self, peers := n.hosts()
	d, err := n.useDevice(self, peers, native)
	if err != nil {
		n.setNoDevice(err.Error())
		if n.cfg.Offload == offload.On {
			return fmt.Errorf("%w: %w", offload.ErrUnavailable, err)
		}
		n.cfg.Log.Warn("the node works without offloads", "why", err)
		return nil
	}
	n.device.Store(d)
	n.wg.Go(func() {
		n.logOffload(run)
		<-run.Done()
		d.Leave()
	})
	if native {
		n.cfg.Log.Info("the node tries native XDP, and waits until the link carries packets again")
	} else if n.cfg.Offload != offload.On {
		return nil
	}
	if !wait.For(ctx, d.Tried()) {
		return ctx.Err()
	}
	if s := n.Offload(); s.AttachMode == "" && n.cfg.Offload == offload.On {
		return fmt.Errorf("%w: %v", offload.ErrUnavailable, &s)
	}
	return nil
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
	n.attachOffload(run)
}

// attachOffload gives the offload to replicas that have started without it.
func (n *Node) attachOffload(run context.Context) {
	n.attachTo(run, n.hosted.all()...)
}

// attachTo gives the offload to those of some replicas that have not tried to open it.
func (n *Node) attachTo(run context.Context, replicas ...*hosted) {
	if n.device.Load() == nil {
		return
	}
	for _, s := range replicas {
		_ = s.do(run, func(r *replica.Replica) { // a replica that has ended needs none
			if s.offload != nil || s.noOffload != nil {
				return
			}
			r.AttachOffload(func(cfg replica.Config) replica.Offload {
				o, err := n.offloadReplica(s, cfg)
				if err != nil {
					s.noOffload = err
					return replica.UserSpace{}
				}
				return o
			})
		})
	}
}

// hosts returns the address of the node's base port, and the known addresses of the other nodes.
// The topology has this node only when it has taken its name.
func (n *Node) hosts() (self wire.Addr, peers []netip.Addr) {
	for _, node := range n.topology().Nodes {
		if ip := n.replicaAddr(node.Name, 0).Addr(); node.Name != n.cfg.Name && ip.IsValid() {
			peers = append(peers, ip)
		}
	}
	return n.ownAddr(), peers
}

// useDevice finds the interface that leads from an address to the other nodes.
func (n *Node) useDevice(self wire.Addr, peers []netip.Addr, native bool) (*offload.Device, error) {
	if err := offload.CheckKeys(n.cfg.Keys, self); err != nil {
		return nil, err
	}
	if native {
		return offload.UseNative(self, peers)
	}
	return offload.Use(self, peers)
}

// offloadReplica returns the offload of a replica. It does nothing if the node has none.
func (n *Node) offloadReplica(s *hosted, cfg replica.Config) (replica.Offload, error) {
	if n.device.Load() == nil {
		return replica.UserSpace{}, nil
	}
	d, err := n.useDevice(n.replicaAddr(n.cfg.Name, s.Group), nil, false)
	if err == nil {
		if s.offload, err = offload.Open(d, cfg); err == nil {
			return s.offload, nil
		}
		d.Leave()
	}
	if n.cfg.Offload == offload.On {
		return nil, fmt.Errorf("%w: %w", offload.ErrUnavailable, err)
	}
	s.noOffload = err
	n.cfg.Log.Warn("the replica works without offloads", "shard", uint32(s.Group), "why", err)
	return replica.UserSpace{}, nil
}

// checkPins sets the reason why followers must acknowledge entries themselves, if there is one.
// With a journal, the kernel can do so only if the entries outlive the process.
func (n *Node) checkPins() {
	if n.cfg.Durability != Async || n.cfg.Offload == offload.Off {
		return
	}
	if n.cfg.BPFDir == "" {
		n.noAck = "no bpf-dir is configured"
	} else if err := offload.CheckPins(n.cfg.BPFDir); err != nil {
		n.noAck = fmt.Sprintf("entries cannot be stored in bpf-dir: %v", err)
	}
}

// pinDir returns the directory for a replica's pins. It is empty if there is no place for them. The
// nodes of a machine share Config.BPFDir, so who is the replica's number, which earlier versions
// expect, or the name of the node. A number can pass to another node when the members change.
func (n *Node) pinDir(id shard.ID, who any) string {
	if n.cfg.BPFDir == "" {
		return ""
	}
	return filepath.Join(n.cfg.BPFDir, fmt.Sprintf("%x-%d-%v", n.founding.Load(), id, who))
}

// pinDirs returns where the last process may have pinned a replica's entries. If it has started
// before the first change of the members, it has used the number that the replica had then.
func (n *Node) pinDirs(s *hosted) (dirs []string) {
	for number := 0; !s.founding && number < shard.MaxReplicas; number++ {
		dirs = append(dirs, n.pinDir(s.Group, number))
	}
	return append(dirs, s.pinDir) // last, because its error is the one to report
}

// closeOffload closes the offload of a replica that has ended. With keep, the next process finds
// the entries that only the kernel has.
func (n *Node) closeOffload(s *hosted, keep bool) {
	if s.offload == nil {
		return
	}
	if err := s.offload.Close(keep); err != nil {
		n.cfg.Log.Error("the replica's kernel slot could not be removed; it ends with the process", "shard", uint32(s.Group), "error", err)
	}
}

// Offload describes the offloads of the node.
func (n *Node) Offload() offload.State {
	if n.device.Load() == nil {
		return *n.noDevice.Load()
	}
	s := n.device.Load().State()
	s.Mode = n.cfg.Offload
	if s.AttachMode != "" {
		s.NoAck = cmp.Or(n.noAck, s.NoAck)
	}
	return s
}

// AwaitOffload waits until all attach modes were tried once, and describes the offloads of the
// node.
func (n *Node) AwaitOffload(ctx context.Context) offload.State {
	if d := n.device.Load(); d != nil {
		wait.For(ctx, d.Tried())
	}
	return n.Offload()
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

// SetOffloads sets the offloads of the node's replicas, or of one if id is not nil, and returns
// when they have changed. Clients notice nothing.
func (n *Node) SetOffloads(ctx context.Context, id *shard.ID, wanted replica.Offloads) error {
	if n.cfg.Offload == offload.Off && wanted != replica.NoOffloads {
		return offload.ErrOff
	}
	return n.switchOffloads(ctx, id, func(replica.Offloads) replica.Offloads { return wanted })
}

// DropOffloads switches some offloads off in the same way. The others stay as they are.
func (n *Node) DropOffloads(ctx context.Context, id *shard.ID, these replica.Offloads) error {
	return n.switchOffloads(ctx, id, func(now replica.Offloads) replica.Offloads { return now &^ these })
}

func (n *Node) switchOffloads(ctx context.Context, id *shard.ID, change func(replica.Offloads) replica.Offloads) error {
	found := false
	ctx, cancel := context.WithTimeout(ctx, switchTime)
	defer cancel()
	for _, s := range n.hosted.all() {
		if id != nil && s.Group != *id {
			continue
		}
		found = true
		wanted, err := offload.Switch(ctx, s.do, change)
		if err != nil {
			return fmt.Errorf("shard %d: %w", s.Group, err)
		}
		n.cfg.Log.Info("the offloads were switched", "shard", uint32(s.Group), "offloads", wanted)
	}
	if !found && id != nil {
		return n.notHere(*id)
	}
	return nil
}
