package offload

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// leavePatience bounds how long the end of a node waits for programs that are being tried.
const leavePatience = time.Second

// shared is the kernel state of this process. All nodes in the process share it: the programs are
// loaded once, and attached once for all addresses of an interface.
var shared = kernelState{devices: map[home]*Device{}, ends: map[home]chan struct{}{}}

// home identifies the addresses that share a Device. It has the name of their interface, because
// the index changes when an interface is created again.
type home struct {
	name     string
	loopback bool // other addresses on a loopback are reached from outside
}

type kernelState struct {
	mu      sync.Mutex
	devices map[home]*Device
	// ends has the end of the last Device of each interface. The next one waits for it, so that the
	// programs are never attached twice.
	ends map[home]chan struct{}

	loading sync.Mutex // held while the programs are loaded, which takes a second
	kernel  *bpf.Kernel
	loads   int // calls of load without an unload
}

// load returns the loaded programs. The caller calls unload when it no longer needs them.
func (m *kernelState) load() (*bpf.Kernel, error) {
	m.loading.Lock()
	defer m.loading.Unlock()
	if m.kernel == nil {
		k, err := bpf.Load(bpf.Options{LogSlots: int(wantedSlots.Load()), TableBytes: int(tableBytes())})
		if err != nil {
			return nil, err
		}
		m.kernel = k
		loadedSlots.Store(int64(k.LogSlots()))
		loadedTable.Store(int64(k.TableBytes()))
	}
	m.loads++
	return m.kernel, nil
}

// unload removes the programs if nobody else needs them.
func (m *kernelState) unload() error {
	m.loading.Lock()
	defer m.loading.Unlock()
	if m.loads--; m.loads > 0 {
		return nil
	}
	k := m.kernel
	m.kernel = nil
	return k.Close()
}

// Device is the network interface that leads to the other nodes, with attached programs. All
// replicas with an address of one interface share it.
type Device struct {
	home home

	users int // guarded by kernelState.mu
	// gone is closed when the last user has left, and over when nothing of the device is left in
	// the kernel.
	gone, over chan struct{}
	// tried is closed when all attach modes were tried once, and attached when one works.
	tried, attached chan struct{}
	// wake makes the keeper look at once.
	wake chan struct{}

	offered atomic.Uint32 // replica.Offloads
	network atomic.Pointer[network]

	mu      sync.Mutex
	kernel  *bpf.Kernel                // nil until the programs were attached
	peers   map[wire.Addr][]netip.Addr // of the users, by their addresses
	paths   []path                     // follow from peers
	works   replica.Offloads           // those whose programs are attached
	ipsec   restriction
	faults  faults
	state   State // without ipsec and faults
	changed chan struct{}
}

// path is a pair of addresses: one of this node, and one of another node, if there is any.
type path struct{ self, peer netip.Addr }

// network is what replicas need to know about the interface. It is replaced, never changed.
type network struct {
	// epoch rises when the slots must be armed again.
	epoch uint32
	// in is the interface at which packets arrive, and mtu that of the one with the broadcast.
	in  net.Interface
	mtu int
	// hops has the hardware address for the copies to each member, if it is known.
	hops map[netip.Addr]net.HardwareAddr
	// elsewhere has the members that are reached through another interface.
	elsewhere map[netip.Addr]bool
}

// Use returns the interface that leads from an address to peers. The first call for an interface
// attaches the programs, in the background. It does nothing that can reset a link. The caller must
// call [Device.Leave] in the end.
func Use(addr wire.Addr, peers []netip.Addr) (*Device, error) { return use(addr, peers, false) }

// UseNative is like [Use], but the first call tries native XDP once, whatever the driver. The link
// can be down until [Device.Tried] is closed.
func UseNative(addr wire.Addr, peers []netip.Addr) (*Device, error) { return use(addr, peers, true) }

func use(addr wire.Addr, peers []netip.Addr, native bool) (*Device, error) {
	ifi, err := bpf.InterfaceOf(addr)
	if err != nil {
		return nil, err
	}
	at := home{ifi.Name, addr.Addr().IsLoopback()}
	shared.mu.Lock()
	defer shared.mu.Unlock()
	d, known := shared.devices[at]
	if !known {
		d = &Device{
			home: at, gone: make(chan struct{}), over: make(chan struct{}), tried: make(chan struct{}), attached: make(chan struct{}),
			wake: make(chan struct{}, 1), changed: make(chan struct{}), state: State{Device: ifi.Name}, peers: map[wire.Addr][]netip.Addr{},
		}
		d.network.Store(&network{})
	}
	d.SetPeers(addr, peers)
	if !known {
		go newKeeper(d, native).run(shared.ends[at])
		shared.devices[at], shared.ends[at] = d, d.over
	}
	d.users++
	return d, nil
}

// SetPeers replaces the peers that [Use] has got with an address.
func (d *Device) SetPeers(self wire.Addr, peers []netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.peers[self] = peers
	var paths []path
	for self, peers := range d.peers {
		for _, peer := range append([]netip.Addr{{}}, peers...) {
			paths = append(paths, path{self.Addr().Unmap(), peer.Unmap()})
		}
	}
	slices.SortFunc(paths, func(a, b path) int { return cmp.Or(a.self.Compare(b.self), a.peer.Compare(b.peer)) })
	if paths = slices.Compact(paths); slices.Equal(paths, d.paths) {
		return
	}
	d.paths = paths
	wait.Wake(d.wake)
	d.ipsec.apply(d.paths)
	d.publish()
}

func (d *Device) allPaths() []path {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clip(d.paths)
}

// Tried is closed when all attach modes were tried once.
func (d *Device) Tried() <-chan struct{} { return d.tried }

// Attached is closed when the programs are attached for the first time.
func (d *Device) Attached() <-chan struct{} { return d.attached }

// Changed is closed when the state may have changed.
func (d *Device) Changed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changed
}

// Leave ends one use. The last one detaches the programs before it returns, unless an attach mode
// is being tried: then they are detached after that.
func (d *Device) Leave() {
	shared.mu.Lock()
	d.users--
	last := d.users == 0
	if last {
		delete(shared.devices, d.home) // the next Use begins anew
		close(d.gone)
	}
	shared.mu.Unlock()
	if last {
		select {
		case <-d.over:
		case <-time.After(leavePatience):
		}
	}
}

// left reports whether nobody uses the device any more.
func (d *Device) left() bool { return wait.Closed(d.gone) }

// set records what is attached.
func (d *Device) set(k *bpf.Kernel, works replica.Offloads, s State) {
	d.mu.Lock()
	defer d.mu.Unlock()
	before := d.state
	s.LastFault = cmp.Or(s.Fault, before.LastFault)
	d.kernel, d.works, d.state = k, works, s
	if s.String() != before.String() || s.Fault != before.Fault || s.NoBroadcast != before.NoBroadcast {
		d.publish()
	}
	d.offer()
}

// repaired records a fault that has ended before anybody has noticed it.
func (d *Device) repaired(why string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.state.LastFault = why
	d.publish()
}

// publish tells replicas and observers of a change. The caller holds mu.
func (d *Device) publish() {
	d.offer()
	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *Device) offer() { d.offered.Store(uint32(d.works &^ d.ipsec.forbids)) }

// room returns how many entries each replica's log in the kernel holds.
func (d *Device) room() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.kernel == nil {
		return 0
	}
	return d.kernel.LogSlots()
}

// offers returns what a replica may use now.
func (d *Device) offers() replica.Offloads { return replica.Offloads(d.offered.Load()) }

// open returns the kernel slot of a replica. That takes milliseconds, for which other replicas must
// not wait. The programs stay loaded while the replica uses the device.
func (d *Device) open(key bpf.Key) (*bpf.Slot, error) {
	d.mu.Lock()
	kernel := d.kernel
	d.mu.Unlock()
	if kernel == nil {
		return nil, replica.ErrNoOffload
	}
	return kernel.Open(key)
}

// State describes the device.
func (d *Device) State() State {
	d.mu.Lock()
	defer d.mu.Unlock()
	state := d.state
	if state.AttachMode != "" {
		d.faults.describe(&state)
		d.ipsec.describe(&state)
	}
	if d.kernel != nil {
		if counts, err := d.kernel.Elsewhere(); err == nil {
			state.Elsewhere = packetsByReason(counts)
		}
	}
	return state
}
