package replica

import (
	"fmt"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/paxos"
)

// Offload is the part of one replica that kernel programs do. They acknowledge entries and record
// proposals for a follower, count acknowledgements for a leader, and turn one datagram into one for
// each follower. The protocol does not depend on them: an entry that the offload has stored reaches
// the core as an ordinary Accept, and the core counts the acknowledgements again.
//
// Only the replica's goroutine calls an Offload. The kernel works concurrently. At first the
// offload is fenced (it stores nothing) and retired (it counts nothing). It is fenced unless the
// replica follows, and retired unless the replica leads.
//
// The calls for a follower are (Arm, (Drain | Claim)*, Fence)*. The node closes the offload after
// the replica has ended. Closing fences and retires it.
type Offload interface {
	// Offers returns the offloads that are possible now. It is called on every iteration and must
	// be cheap. If an offload is no longer possible, the replica switches it off on the next
	// iteration.
	Offers() Offloads

	// Arm lets the kernel store and acknowledge entries for a follower of a.Leader in a.View, from
	// op a.Last+1 on. The kernel accepts only frames with the incarnations in a.Vector. The offload
	// must be fenced and drained. After an error nothing is armed. The replica then works in user
	// space, and tries again in the next view at the latest.
	//
	// With a.Proposals, the kernel also records proposals and answers them, if all of their cells
	// are free. Those in a.Taken are not.
	Arm(a paxos.Arm) error
	// Exhausted reports that the kernel will soon run out of numbers for ops. The replica then
	// fences, drains and arms the offload again. It is called on every iteration and must be cheap.
	Exhausted() bool
	// Fence stops the acknowledgements. It waits for entries that are being stored, and calls take
	// for everything that Drain has not returned, in the same order. Only claimed ops are missing.
	// After Fence returns, the kernel acknowledges nothing, not even an entry that is sent again.
	//
	// acknowledged is the boot-time clock at the last acknowledgement of this replica, in any view,
	// or 0 if there was none. With leases, a vote must wait until the lease that it granted has
	// expired. Fencing twice has no effect.
	Fence(take func(wire.Frame)) (acknowledged wire.Time)
	// Drain calls take for each proposal and then for each entry that was stored since the last
	// call, the entries in the order of their ops. It does not stop the offload. It may leave out
	// the last entries while the kernel still stores one. A frame is as it came, perhaps encrypted.
	// It is valid until take returns, and take must not call the offload. Drain is called before
	// each frame of another replica and must be cheap if there is no entry.
	//
	// Without a journal, Drain also frees the memory of the entries.
	Drain(take func(wire.Frame))
	// Release frees the memory of everything that Drain has returned. It is in the journal now.
	// Until then it must outlive the process.
	Release()
	// AckUntil lets the kernel acknowledge entries and record proposals until a time, on the
	// boot-time clock; 0 is no limit. It is called on every iteration, also before the offload is
	// armed.
	AckUntil(t wire.Time)
	// Take takes the cells of a proposal that user space records. It fails if one of them is taken,
	// or if the kernel has recorded a proposal since the last Drain. It is called only while the
	// offload is armed, and never by take.
	Take(cells []wire.Cell) bool
	// Free makes the cells of a proposal free.
	Free(cells []wire.Cell)
	// Claim takes the next op for user space, with the same compare-and-swap by which the kernel
	// takes ops. It fails if op is not the next one, or if the offload is fenced. If it succeeds,
	// the replica appends the entry at once, and Drain and Fence leave out the op. It is called
	// only while the offload is armed, and never by take.
	Claim(op wire.Op) bool

	// Lead lets the kernel count acknowledgements for the leader of a.View, whose log ends at
	// a.Last. acked is the last op that each replica has acknowledged, 0 for the leader itself. The
	// kernel accepts only acknowledgements with the incarnations in a.Vector. Lead is called at the
	// start of a view, and when a member has a new incarnation. Earlier counts are then void. The
	// offload must be retired, and stays so after an error.
	Lead(a paxos.Arm, acked []wire.Op) error
	// Retire stops the counting. The counts can be read until the next Lead.
	Retire()
	// Extend sets the last op of the log, before that op is sent. The kernel passes
	// acknowledgements of later ops to user space.
	Extend(last wire.Op)
	// Acks appends the last op that each replica has acknowledged since Lead, 0 for the leader
	// itself.
	Acks(to []wire.Op) []wire.Op
	// Acknowledge records an acknowledgement that user space has received.
	Acknowledge(member wire.ReplicaID, op wire.Op)
	// Wake sets which acknowledgements the kernel passes to user space. Lead and Retire do not
	// change it.
	Wake(WakeMode)

	// Broadcast reports whether one datagram with [wire.FlagBroadcast] can carry a frame of size
	// bytes, header included, to all other replicas, and returns the address to send it to. It
	// returns false if it might miss a replica: without a program, without a hardware address, or
	// if the frame is too large.
	Broadcast(size int) (via wire.Addr, ok bool)
}

// WakeMode selects the counted acknowledgements that the kernel also passes to user space.
type WakeMode uint8

const (
	// WakeOnChosen passes those that make an op chosen, to wake a replica that sleeps.
	WakeOnChosen WakeMode = iota
	// WakeNever passes none, because the replica is awake and reads the counts.
	WakeNever
	// WakeAlways passes all, because user space counts.
	WakeAlways
)

// UserSpace is the [Offload] of a replica without kernel programs.
type UserSpace struct{}

// Offers returns no offloads.
func (UserSpace) Offers() Offloads { return NoOffloads }

// Arm is never called, because nothing is offered.
func (UserSpace) Arm(paxos.Arm) error { return ErrNoOffload }

// Exhausted is never called, because nothing is armed.
func (UserSpace) Exhausted() bool { return false }

// Fence does nothing.
func (UserSpace) Fence(func(wire.Frame)) wire.Time { return 0 }

// Drain does nothing.
func (UserSpace) Drain(func(wire.Frame)) {}

// Release does nothing.
func (UserSpace) Release() {}

// Take is never called, because nothing is armed.
func (UserSpace) Take([]wire.Cell) bool { return false }

// Free does nothing.
func (UserSpace) Free([]wire.Cell) {}

// AckUntil does nothing.
func (UserSpace) AckUntil(wire.Time) {}

// Claim is never called, because nothing is armed.
func (UserSpace) Claim(wire.Op) bool { return false }

// Lead is never called, because nothing is offered.
func (UserSpace) Lead(paxos.Arm, []wire.Op) error { return ErrNoOffload }

// Retire does nothing.
func (UserSpace) Retire() {}

// Extend does nothing.
func (UserSpace) Extend(wire.Op) {}

// Acks appends nothing.
func (UserSpace) Acks(to []wire.Op) []wire.Op { return to }

// Acknowledge does nothing.
func (UserSpace) Acknowledge(wire.ReplicaID, wire.Op) {}

// Wake does nothing.
func (UserSpace) Wake(WakeMode) {}

// Broadcast returns false.
func (UserSpace) Broadcast(int) (wire.Addr, bool) { return wire.Addr{}, false }

// openStored decrypts a frame that the kernel has stored. The kernel's copy stays as it is, because
// the next process reads it if this one is killed. Any user can send a proposal that does not
// decrypt. That is returned as it came, without a ticket, and the engine only frees its cells.
func (r *Replica) openStored(stored wire.Frame) wire.Frame {
	f, err := r.cipher.OpenStored(stored, &r.offload.opened)
	switch {
	case err == nil:
		return f
	case stored.Kind == wire.KindPropose:
		return stored
	}
	// The replica must not go on without an entry that was acknowledged in its name.
	panic(fmt.Sprintf("replica: op %d has a valid MAC of the leader, and does not decrypt: %v", stored.Op, err))
}

// acceptSize returns the size on the wire of an Accept with so many bytes in its body.
func (r *Replica) acceptSize(body int) int {
	if r.cfg.Secrets.EncryptsForNodes() {
		body += seal.NodeOverhead
	}
	return wire.HeaderSize + body
}
