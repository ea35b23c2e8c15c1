package sim

import (
	"bytes"
	"errors"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// kernelOffload is a replica's slot in the model of the kernel programs. Where the interface allows
// several behaviours, it sometimes chooses the worst one.
type kernelOffload struct {
	s    *hosted
	k    *kernel
	slot *model.Slot
	// setting is that of the process that has opened the slot.
	setting *setting
	// self and peers are the members, as the replica has last told them.
	self  wire.ReplicaID
	peers []wire.Addr
	// recent has Accepts and proposals that have arrived. The network may still deliver copies of
	// them.
	recent [8]transport.Datagram
	next   int
	fences int
	// found says that a fence has found entries in this iteration that only the kernel had.
	found bool
	// gapped and full say that entries were passed on to user space for this reason, and none was
	// stored since.
	gapped, full bool
	gaps, fulls  uint64
	// scratch holds the body of a drained frame until it is processed.
	scratch []byte
	reads   generation
	// coming is the last read that a client has sent here, until it or a copy arrives.
	coming transport.Datagram
}

func (f *kernelOffload) Offers() replica.Offloads {
	if !f.k.attached {
		return replica.NoOffloads
	}
	return f.s.c.plan.Kernel.Offloads
}

func (f *kernelOffload) config(a paxos.Arm) model.Config {
	c := model.Config{Cluster: f.s.c.clusterID(), View: a.View, Self: f.self, Leader: a.Leader, Proposals: a.Proposals, Taken: a.Taken}
	f.setting.arm(&c)
	for i, addr := range f.peers {
		c.Members = append(c.Members, model.Member{Addr: addr, Incarnation: a.Vector[i]})
	}
	return c
}

// errExhausted says that the state word cannot hold more ops of this epoch.
var errExhausted = errors.New("sim: ops exhausted")

// errAlone says that a leader has no followers. The real slot refuses to count for it, too.
var errAlone = errors.New("sim: a leader of one member")

// wordsMargin is the distance from the last op of a state word at which a slot is fenced.
const wordsMargin = 8

// spent reports whether a log has almost reached the last op of a state word.
func (f *kernelOffload) spent(a paxos.Arm) bool {
	return a.Last-a.View.Epoch().Base() > wire.Op(f.k.machine.OpMax-wordsMargin)
}

func (f *kernelOffload) Exhausted() bool {
	worn := f.slot.Exhausted(wordsMargin)
	if worn {
		f.s.c.situations[kernelExhausted]++
	}
	return worn
}

func (f *kernelOffload) Arm(a paxos.Arm) error {
	if f.spent(a) {
		return errExhausted
	}
	f.demand(a.Last, "arms the kernel after")
	if view, _ := f.s.journal.last(); f.slot.Pinned && view.Epoch() != a.View.Epoch() {
		f.s.c.w.fail("%v arms the kernel in view %#x, and its journal has view %#x", f.s, uint64(a.View), uint64(view))
	}
	f.slot.Arm(f.config(a), a.Last)
	f.gapped, f.full = false, false
	return nil
}

func (f *kernelOffload) Fence(take func(wire.Frame)) wire.Time {
	armed := !f.slot.State.Fenced()
	f.slot.Fence()
	if n := f.drain(take); armed {
		f.fences++
		if n > 0 {
			f.s.c.situations[kernelFenceFound]++
			f.found = true
		}
	}
	return f.slot.AckedAt
}

func (f *kernelOffload) Drain(take func(wire.Frame)) {
	if f.slot.Pending() > 0 && f.k.rand.Float64() < f.s.c.plan.Kernel.Lag {
		return // the next one is still being stored
	}
	f.drain(take)
}

// drain passes frames in memory that is reused afterwards, as the kernel's log is.
func (f *kernelOffload) drain(take func(wire.Frame)) int {
	n := f.slot.Drain(func(frame wire.Frame) {
		f.scratch = append(f.scratch[:0], frame.Body...)
		frame.Body = f.scratch
		take(frame)
		for i := range f.scratch {
			f.scratch[i] = 0xEE
		}
	})
	f.note(&f.gapped, &f.gaps, model.ReasonGap, n, kernelGapResumed)
	f.note(&f.full, &f.fulls, model.ReasonLogFull, n, kernelFullResumed)
	return n
}

// note counts that entries are stored again after one was passed on.
func (f *kernelOffload) note(passed *bool, seen *uint64, why model.Reason, stored int, situation string) {
	if stored > 0 && *passed {
		*passed = false
		f.s.c.situations[situation]++
	}
	if n := f.slot.Counts[why]; n > *seen {
		*passed, *seen = true, n
	}
}

func (f *kernelOffload) remember(d transport.Datagram) {
	if bytes.Equal(d.Data, f.coming.Data) {
		f.coming = transport.Datagram{}
	}
	if kind := wire.KindOf(d.Data); kind == wire.KindAccept || kind == wire.KindPropose {
		f.recent[f.next%len(f.recent)] = transport.Datagram{Addr: d.Addr, Data: bytes.Clone(d.Data)}
		f.next++
	}
}

// Claim sometimes fails because another CPU handles a copy of the packet at the same time.
func (f *kernelOffload) Claim(op wire.Op) bool {
	if f.k.attached && f.k.rand.Intn(4) == 0 {
		for _, d := range f.recent {
			if frame, _, _, err := wire.Parse(bytes.Clone(d.Data)); err == nil && frame.Op == op {
				f.k.run(f.s, d)
				break
			}
		}
	}
	f.demand(op, "claims")
	return f.slot.Claim(op)
}

func (f *kernelOffload) Take(cells []wire.Cell) bool { return f.slot.Take(cells) }

func (f *kernelOffload) Free(cells []wire.Cell) { f.slot.Free(cells) }

func (f *kernelOffload) Release() {
	f.demand(f.slot.Drained(), "releases")
	f.slot.Release()
}

// demand checks that the journal has an op. After this step, the process may be killed at any
// moment, and nobody else has the entry.
func (f *kernelOffload) demand(op wire.Op, step string) {
	if _, last := f.s.journal.last(); f.slot.Pinned && last < op {
		f.s.c.w.fail("%v %s op %d, and its journal ends at op %d", f.s, step, op, last)
	}
}

func (f *kernelOffload) Lead(a paxos.Arm, acked []wire.Op) error {
	if len(f.peers) == 1 {
		return errAlone
	}
	if f.spent(a) {
		return errExhausted
	}
	f.slot.Lead(f.config(a), acked, a.Last)
	return nil
}

func (f *kernelOffload) BeginReads(view wire.View, incarnation wire.Incarnation) (*readcache.Table, readcache.Generation, error) {
	a := paxos.Arm{View: view, Leader: f.self, Vector: make([]wire.Incarnation, len(f.peers))}
	a.Vector[f.self] = incarnation
	c := f.config(a)
	c.ProofKey, c.AnswerBytes = f.setting.proofKey(), transport.LimitBytes
	table, number := f.slot.BeginReads(c)
	e := f.s.stepped
	f.reads = generation{table: table, term: e.term(), ownership: e.Participant().Ownership().Version}
	f.s.admitRead()
	return table, number, nil
}

func (f *kernelOffload) ExtendReads(t readcache.Times) {
	f.s.stepped.noteConfirmation()
	f.slot.ExtendReads(t)
	f.s.between(false)
}

// EndReads lets the program run once more. The state may have changed, but nobody knows that yet.
func (f *kernelOffload) EndReads() {
	f.reads.ending = true
	f.s.admitRead()
	f.slot.EndReads()
	f.reads = generation{}
}

func (f *kernelOffload) AckUntil(t wire.Time)                         { f.slot.Until = t }
func (f *kernelOffload) Retire()                                      { f.slot.Retire() }
func (f *kernelOffload) Extend(last wire.Op)                          { f.slot.Extend(last) }
func (f *kernelOffload) Acks(to []wire.Op) []wire.Op                  { return f.slot.Acks(to) }
func (f *kernelOffload) Acknowledge(member wire.ReplicaID, o wire.Op) { f.slot.Acknowledge(member, o) }

func (f *kernelOffload) Wake(m replica.WakeMode) {
	f.slot.Wake = [...]model.Wake{
		replica.WakeOnChosen: model.WakeOnChosen, replica.WakeNever: model.WakeNever, replica.WakeAlways: model.WakeAlways,
	}[m]
}

func (f *kernelOffload) Broadcast(size int) (wire.Addr, bool) {
	via := f.peers[(int(f.self)+1)%len(f.peers)]
	return via, f.k.attached && size <= wire.HeaderSize+model.MaxBody && len(f.peers) > 1 && via.IsValid()
}

// Regroup takes other members or addresses.
func (f *kernelOffload) Regroup(self wire.ReplicaID, peers []wire.Addr) {
	if !f.slot.State.Fenced() {
		f.s.c.w.fail("%v gives other members to a kernel that is armed", f.s)
	}
	f.self, f.peers = self, peers
}
