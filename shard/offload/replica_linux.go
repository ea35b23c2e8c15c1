package offload

import (
	"errors"
	"os"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// The size of the IP and UDP headers.
const headersIPv4, headersIPv6 = 20 + 8, 40 + 8

// Replica is the offload of one replica. Only the replica's own goroutine calls it, except for Open
// and Close.
type Replica struct {
	device *Device
	peers  []wire.Addr
	// fixed is the part of the configuration that is the same in all views.
	fixed bpf.Config
	key   bpf.Key
	// With a journal, the slot is pinned in a directory while it acknowledges.
	journal replica.Journal
	pinDir  string
	pinned  bool

	slot *bpf.Slot // nil until it is needed
	// closed: no slot is opened any more. why is the reason if the kernel cannot serve this
	// replica with these members.
	closed bool
	why    error
	// acked is when one of the earlier slots acknowledged last.
	acked wire.Time
	wake  bpf.WakeMode
	until wire.Time // see AckUntil
	// led is the configuration with which the slot counts, while this replica leads.
	led *bpf.Config
	// Invariant: reachable only while led; looked has every other member's hardware address.
	reachable bool
	looked    *network
	via       wire.Addr
	headers   int
	paused    bool // see PauseAcks
	// counted are the counts at the last call of PassedUp, and refused the failed checks among them
	// that had risen.
	counted bpf.Counters
	refused []string
}

var _ replica.Offload = (*Replica)(nil)

// Open returns the offload of a replica. It fails if the kernel can never serve such a replica.
func Open(d *Device, c replica.Config) (*Replica, error) {
	self, named := c.Nodes[c.Name]
	if !named {
		self = c.Peers[c.Self]
	}
	if err := CheckKeys(c.Keys, self); err != nil {
		return nil, err
	}
	l := &Replica{device: d, key: bpf.Key{Addr: self, Shard: c.Shard}, wake: bpf.WakeOnChosen,
		journal: c.Journal, pinDir: c.PinDir, headers: headersIPv4}
	if c.Durability == replica.Sync { // the kernel stores nothing
		l.journal = nil
	}
	if self.Addr().Unmap().Is6() {
		l.headers = headersIPv6
	}
	l.fixed = bpf.Config{Cluster: c.Cluster, Key: c.Keys.Replica.Bytes(), ClientKey: c.Keys.Client.Bytes(), ProofKey: c.ProofKey.Bytes()}
	if c.Secrets != nil && seal.Usable() == nil {
		l.fixed.Decrypts, l.fixed.NoteMaster, l.fixed.Bootstrap = true, c.Secrets.NoteMaster().Bytes(), c.Secrets.Bootstrap()
	}
	l.Regroup(c.Self, c.Peers)
	return l, nil
}

// Regroup sets the members and their addresses. The offload must be fenced and retired. The slot
// stays: each arm generation has its own list of members, and to replace a slot would hold up the
// replica while the kernel waits for all processors.
func (l *Replica) Regroup(self wire.ReplicaID, peers []wire.Addr) {
	l.fixed.Self, l.peers, l.via, l.why = self, peers, wire.Addr{}, nil
	for i, a := range peers {
		if wire.ReplicaID(i) != self && !l.via.IsValid() {
			l.via = a
		}
	}
	l.device.forget(l)
}

// Offers returns what the interface offers at present.
func (l *Replica) Offers() replica.Offloads {
	if l.closed || l.why != nil {
		return replica.NoOffloads
	}
	return l.device.offers()
}

// config returns the configuration for one arm generation.
func (l *Replica) config(a *paxos.Arm) bpf.Config {
	c := l.fixed
	c.View, c.Leader, c.Proposals, c.Taken = a.View, a.Leader, a.Proposals, a.Taken
	c.Members = make([]bpf.Member, len(l.peers))
	for i, addr := range l.peers {
		c.Members[i] = bpf.Member{Addr: addr, Incarnation: a.Vector[i]}
	}
	return c
}

// begin starts an arm generation of the slot. A slot without unused generations is replaced.
func (l *Replica) begin(start func() error) error {
	if err := l.open(); err != nil {
		return err
	}
	l.slot.SetInterface(&l.device.network.Load().in)
	err := start()
	if errors.Is(err, bpf.ErrExhausted) {
		if err := errors.Join(l.shut(), l.open()); err != nil {
			return err
		}
		l.slot.SetInterface(&l.device.network.Load().in)
		err = start() // it fails again if it is the ops that are used up
	}
	if errors.Is(err, bpf.ErrConfig) {
		l.why = err // it will not be otherwise in the next view
	}
	return err
}

// open opens a slot if there is none.
func (l *Replica) open() error {
	if l.slot != nil {
		return nil
	}
	if l.closed {
		return replica.ErrNoOffload
	}
	slot, err := l.device.open(l.key)
	if err != nil {
		return err
	}
	l.slot = slot
	l.slot.Wake(l.wake)
	l.AckUntil(l.until)
	return nil
}

// pin lets the entries of the slot outlive the process, if there is a journal. The journal knows of
// them before there are any.
func (l *Replica) pin() error {
	if l.journal == nil || l.pinned {
		return nil
	}
	number, err := l.slot.Pin(l.pinDir)
	if err != nil {
		return err
	}
	l.journal.SetPinned(number)
	l.pinned = true
	return nil
}

// unpin removes what pin has created. The journal has all entries.
func (l *Replica) unpin() error {
	if !l.pinned {
		return nil
	}
	l.journal.SetPinned(0)
	l.pinned = false
	return os.RemoveAll(l.pinDir)
}

// shut closes the slot. With a journal, the journal has all entries.
func (l *Replica) shut() error {
	if l.slot == nil {
		return nil
	}
	slot, unpinned := l.slot, l.unpin()
	l.slot, l.led, l.reachable = nil, nil, false
	slot.Fence()
	l.acked = max(l.acked, slot.AckedAt())
	return errors.Join(unpinned, slot.Close())
}

// Close fences and removes the slot, and leaves the interface. The replica must have ended. If keep
// is set, entries that the journal lacks stay pinned.
func (l *Replica) Close(keep bool) error {
	l.closed, l.pinned = true, l.pinned && !keep
	err := l.shut()
	l.device.forget(l)
	l.device.Leave()
	return err
}

// Arm lets the programs acknowledge for a follower.
func (l *Replica) Arm(a paxos.Arm) error {
	c := l.config(&a)
	return l.begin(func() error {
		if err := l.pin(); err != nil {
			return err
		}
		return l.slot.Arm(c, a.Last)
	})
}

// Exhausted reports whether the slot's state word has nearly reached its last op.
func (l *Replica) Exhausted() bool { return l.slot != nil && l.slot.Exhausted() }

// Fence stops the programs and drains what they have acknowledged.
func (l *Replica) Fence(take func(wire.Frame)) wire.Time {
	if l.slot == nil {
		return l.acked
	}
	l.slot.Fence()
	l.slot.Drain(take)
	return max(l.acked, l.slot.AckedAt())
}

// Drain passes on what the programs have acknowledged.
func (l *Replica) Drain(take func(wire.Frame)) {
	if l.slot != nil {
		l.slot.Drain(take)
	}
}

// Release lets the programs use the memory again of entries that Drain has returned.
func (l *Replica) Release() {
	if l.slot != nil {
		l.slot.Release()
	}
}

// AckUntil limits for how long the programs acknowledge.
func (l *Replica) AckUntil(t wire.Time) {
	l.until = t
	if l.paused {
		t = 1 // long ago
	}
	if l.slot != nil {
		l.slot.AckUntil(t)
	}
}

// Take takes cells for user space.
func (l *Replica) Take(cells []wire.Cell) bool { return l.slot != nil && l.slot.Take(cells) }

// Free lets the programs record proposals with these cells again.
func (l *Replica) Free(cells []wire.Cell) {
	if l.slot != nil {
		l.slot.Free(cells)
	}
}

// Claim takes an op for user space.
func (l *Replica) Claim(op wire.Op) bool { return l.slot != nil && l.slot.Claim(op) }

// Lead lets the programs count for a leader.
func (l *Replica) Lead(a paxos.Arm, acked []wire.Op) error {
	c := l.config(&a)
	if err := l.begin(func() error { return l.slot.Lead(c, acked, a.Last) }); err != nil {
		return err
	}
	l.led = &c
	l.look(l.device.network.Load())
	return nil
}

// Retire stops the counting.
func (l *Replica) Retire() {
	l.led, l.reachable = nil, false
	if l.slot != nil {
		l.slot.Retire()
	}
}

// Extend sets the end of the log.
func (l *Replica) Extend(last wire.Op) {
	if l.slot != nil {
		l.slot.Extend(last)
	}
}

// Cells reads the counts.
func (l *Replica) Acks(to []wire.Op) []wire.Op {
	if l.slot == nil {
		return to
	}
	return l.slot.Acks(to)
}

// Acknowledge records an acknowledgement that came to user space.
func (l *Replica) Acknowledge(member wire.ReplicaID, op wire.Op) {
	if l.slot != nil {
		l.slot.Acknowledge(member, op)
	}
}

var wakeModes = [...]bpf.WakeMode{
	replica.WakeOnChosen: bpf.WakeOnChosen, replica.WakeNever: bpf.WakeNever, replica.WakeAlways: bpf.WakeAlways,
}

// Wake sets which acknowledgements are passed to user space.
func (l *Replica) Wake(m replica.WakeMode) {
	l.wake = wakeModes[m]
	if l.slot != nil {
		l.slot.Wake(l.wake)
	}
}

// Broadcast reports whether one datagram reaches all followers.
func (l *Replica) Broadcast(size int) (wire.Addr, bool) {
	n := l.device.network.Load()
	if l.led == nil || size+l.headers > n.mtu || !l.device.offers().Has(replica.OffloadBroadcast) {
		return wire.Addr{}, false
	}
	if n != l.looked {
		l.look(n)
	}
	return l.via, l.reachable
}

// look gives the programs the hardware addresses for the followers. While one is missing, user
// space sends to each follower itself, which makes the system look up the address.
func (l *Replica) look(n *network) {
	l.looked, l.reachable = n, true
	for i, a := range l.peers {
		hardware := n.hops[a.Addr().Unmap()]
		l.slot.SetNeighbour(wire.ReplicaID(i), hardware)
		l.reachable = l.reachable && (hardware != nil || wire.ReplicaID(i) == l.fixed.Self)
	}
}

// Describe fills in the state of the offload.
func (l *Replica) Describe(to *ReplicaState) {
	if l.why != nil {
		to.Why = l.why.Error()
	}
	if l.slot == nil {
		return
	}
	if _, armed := l.slot.Armed(); armed {
		to.Pending = l.slot.Pending()
	}
	to.Room = l.device.room()
	counts, err := l.slot.Counters()
	if err != nil {
		to.Why = err.Error()
		return
	}
	to.Reasons = packetsByReason(counts)
}

// packetsByReason returns the counts that are not 0, by name.
func packetsByReason(counts bpf.Counters) map[string]uint64 {
	named := map[string]uint64{}
	for r, n := range counts {
		if n > 0 {
			named[bpf.Reason(r).String()] = n
		}
	}
	return named
}
