package offload

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/hostnet"
	"github.com/anodekv/anode/shard/replica"
)

const (
	// lookEvery is how often the keeper reads routes, interfaces and neighbours. It does not follow
	// their events, of which a host with a routing daemon has thousands a second.
	lookEvery = 400 * time.Millisecond
	// retryEvery is the first pause before the programs are attached again. It doubles up to
	// retryMax.
	retryEvery = time.Second
	retryMax   = time.Minute
	// repairAfter is for how long no replica has seen an offload working before the keeper acts.
	repairAfter = time.Second
)

// atIngress are the offloads of the program that sees incoming packets.
const atIngress = replica.OffloadAck | replica.OffloadQuorum | replica.OffloadRead

// backoff spaces attempts. The zero value allows one at once.
type backoff struct {
	next  time.Time
	pause time.Duration
}

func (b *backoff) due() bool { return !time.Now().Before(b.next) }

func (b *backoff) tried() {
	b.pause = min(max(2*b.pause, retryEvery), retryMax)
	b.next = time.Now().Add(b.pause)
}

// keeper attaches the programs of a Device, and keeps them attached. It is one goroutine.
type keeper struct {
	device *Device
	guard  guard
	kernel *bpf.Kernel
	modes  chooser
	// in has acknowledgement and quorum, and out the broadcast.
	in, out hook
	// missed is the index of the last interface at which the members' packets did not arrive.
	missed int
	epoch  uint32 // of network; 0 until the programs were attached
	state  State
	// attaching is reset when the interfaces are no longer those of seen.
	attaching, repairing backoff
	seen                 string
	// retrying spaces the attempts to attach the broadcast. broadcasted is set once it was.
	retrying    backoff
	broadcasted bool
}

func newKeeper(d *Device, native bool) *keeper {
	return &keeper{device: d, guard: guard{device: d}, modes: chooser{wanted: native, asked: native, left: d.left}, state: d.state}
}

// run keeps the programs attached while the device is used. It begins when before is closed.
func (k *keeper) run(before chan struct{}) {
	d := k.device
	defer close(d.over)
	if before != nil {
		<-before
	}
	var err error
	if k.kernel, err = shared.load(); err != nil {
		k.fail(err.Error(), true)
		close(d.tried)
		return
	}
	defer k.end()
	k.look()
	k.modes.asked = false // from now on the node may be ready
	close(d.tried)
	tick := time.Tick(lookEvery)
	for {
		select {
		case <-d.gone:
			return
		case <-d.wake:
		case <-tick:
		}
		k.look()
	}
}

// end takes the programs from the kernel.
func (k *keeper) end() {
	k.guard.stop()
	k.device.set(nil, replica.NoOffloads, k.state)
	k.in.close()
	k.out.close()
	if err := shared.unload(); err != nil {
		panic(fmt.Sprintf("offload: the slots were closed before: %v", err))
	}
}

// look compares the attachments with the network, and corrects them.
func (k *keeper) look() {
	k.guard.ensure()
	if why := k.device.forbidden(); why != "" {
		k.fail(why, true)
		k.out.close()
		if !k.in.resets { // otherwise it stays, and the replicas fence their slots
			k.in.close()
		}
		k.attaching = backoff{}
		return
	}
	s := newSurvey(k.device.home, k.device.allPaths(), k.out.link, k.in.link)
	if s.unsure && k.in.link != nil {
		return
	}
	k.follow(s)
	k.repair()
	if len(s.links) == 0 {
		k.fail(s.err.Error(), errors.Is(s.err, errTunnel))
		return
	}
	if k.in.link != nil || k.attach(s) {
		k.offer(s)
	}
}

// fail withdraws all offloads. settled is false if the cause is likely to pass.
func (k *keeper) fail(why string, settled bool) {
	k.state.AttachMode, k.state.NoBroadcast, k.state.Why, k.state.Settled = "", "", why, settled
	var kernel *bpf.Kernel
	if k.epoch > 0 {
		k.state.Fault, kernel = why, k.kernel
	}
	k.device.set(kernel, replica.NoOffloads, k.state)
}

// drop withdraws all offloads and detaches their programs.
func (k *keeper) drop(why string) {
	k.fail(why, false)
	k.in.close()
	k.out.close()
	k.attaching = backoff{}
}

// follow notices that the interface with the programs has changed.
func (k *keeper) follow(s *survey) {
	was := k.in.link
	if was == nil {
		return
	}
	switch now := s.find(was.Index); {
	case now == nil && k.in.resets && !hostnet.Removed(was.Index):
		// The reset has taken its routes, and to detach would reset it again.
	case now == nil:
		k.drop(fmt.Sprintf("%s was removed, or no longer leads to the members", was.Name))
	case k.out.link != nil && k.out.link.Index != s.links[0].Index && !k.in.resets:
		// The programs of followers reply to the card that has sent an entry.
		k.drop("the route to the members has moved to " + s.links[0].Name)
	case !bytes.Equal(now.HardwareAddr, was.HardwareAddr):
		k.epoch++
		k.device.repaired(fmt.Sprintf("the hardware address of %s has changed to %v", now.Name, now.HardwareAddr))
		fallthrough
	default:
		k.in.link = now
	}
}

// repair detaches programs that work for no replica. They are attached again before all others, or
// in another way.
func (k *keeper) repair() {
	broken, faulty := k.device.broken(time.Now().Add(-repairAfter))
	if !faulty && time.Since(k.repairing.next) > k.repairing.pause {
		k.repairing = backoff{}
	}
	if k.in.link == nil || len(broken) == 0 || !k.repairing.due() {
		return
	}
	k.repairing.tried()
	native := k.in.mode == bpf.NativeXDP
	for _, f := range broken {
		switch {
		case f.offload == replica.OffloadBroadcast && f.unseen:
			k.device.set(k.kernel, atIngress, k.state)
			k.out.close()
		case f.offload != replica.OffloadBroadcast && (f.unseen || native):
			if native {
				k.modes.giveUp(k.in.link, f.why)
			}
			if f.unseen {
				k.missed = k.in.link.Index
			}
			k.drop(f.why)
			return
		}
	}
}

// attach attaches acknowledgement and quorum, unless it is too early for another attempt.
func (k *keeper) attach(s *survey) bool {
	hops, _ := hostnet.NextHops(s.links[0], s.routes) // a member that answers is a reason to try
	seen := fmt.Sprint(len(hops))
	for _, l := range s.links {
		seen += fmt.Sprint(l.Index, l.Flags, l.Carrier)
	}
	if seen != k.seen {
		k.seen, k.attaching = seen, backoff{}
	}
	if !k.attaching.due() {
		return false
	}
	unproven, peers := false, slices.Collect(maps.Keys(s.routes))
	first := 1 + slices.IndexFunc(s.links, func(l *hostnet.Link) bool { return l.Index == k.missed })
	for i := range s.links {
		l := s.links[(first+i)%len(s.links)]
		in, failed, err := k.modes.attach(k.kernel, l, peers)
		if err == nil || i == 0 {
			k.state.Device, k.state.Failed = l.Name, failed
		}
		if err == nil {
			k.in, k.missed = in, 0
			k.epoch++
			k.awaitNeighbour(s, peers)
			return true
		}
		unproven = unproven || errors.Is(err, bpf.ErrUnproven)
	}
	k.attaching.tried()
	// If only a test packet was missing, another host may come later and send one.
	k.fail("no attach mode works on "+k.state.Device, !unproven)
	return false
}

// awaitNeighbour waits until a link that may have been reset leads to a member again. A port that
// spanning tree still blocks has a carrier, and sends frames of its own.
func (k *keeper) awaitNeighbour(s *survey, peers []netip.Addr) {
	for until := time.Now().Add(linkPatience); k.in.resets && len(peers) > 0 && time.Now().Before(until) && !k.device.left(); {
		if hops, err := hostnet.NextHops(k.in.link, s.routes); err != nil || len(hops) > 0 {
			return
		}
		_ = k.kernel.Prove(k.in.link.Index, k.in.mode, peers...) // makes the host ask for them
		time.Sleep(carrierEvery)
	}
}

// offer attaches the broadcast where most members are reached, and lets the replicas use what is
// attached.
func (k *keeper) offer(s *survey) {
	d, out := k.device, s.links[0]
	works := atIngress
	if k.out.link == nil || k.out.link.Index != out.Index || k.out.err != nil && k.retrying.due() {
		k.retrying.tried()
		k.out.close()
		k.out.link = out
		k.out.attachment, k.out.err = k.kernel.AttachBroadcast(out.Index)
	}
	old := d.network.Load()
	n := &network{epoch: k.epoch, in: k.in.link.Interface, mtu: out.MTU}
	n.elsewhere, k.state.NoBroadcast = s.elsewhere(out)
	var err error
	if n.hops, err = hostnet.NextHops(out, s.routes); cmp.Or(k.out.err, err) != nil {
		k.state.NoBroadcast = cmp.Or(k.out.err, err).Error()
	} else {
		works |= replica.OffloadBroadcast
	}
	if n.epoch != old.epoch || n.mtu != old.mtu || !maps.Equal(n.elsewhere, old.elsewhere) ||
		!maps.EqualFunc(n.hops, old.hops, slices.Equal[net.HardwareAddr]) {
		d.network.Store(n)
	}
	k.state.Device, k.state.AttachMode = k.in.link.Name, k.in.mode.String()
	k.state.Why, k.state.Fault, k.state.Settled = "", "", true
	if k.out.err == nil {
		k.retrying, k.broadcasted = backoff{}, true
	} else if k.broadcasted {
		k.state.Fault = k.state.NoBroadcast
	}
	d.set(k.kernel, works, k.state)
	if old.epoch == 0 {
		close(d.attached)
	}
}
