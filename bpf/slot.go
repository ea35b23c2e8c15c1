//go:build linux

package bpf

import (
	"errors"
	"fmt"
	"net"

	"github.com/cilium/ebpf"

	"github.com/anodekv/anode/internal/wire"
)

// Key identifies a slot. It handles the shard's packets to and from the address.
type Key struct {
	Addr  wire.Addr
	Shard wire.ShardID
}

func (k Key) String() string { return fmt.Sprintf("%v at %v", k.Shard, k.Addr) }

var (
	// ErrTaken reports that the address and shard have a slot already, or that no slot is free.
	ErrTaken = errors.New("bpf: slot taken")
	// ErrExhausted reports that a slot cannot be armed again, because its generations or ops
	// approach the limit of the state word. A new slot has new generations.
	ErrExhausted = errors.New("bpf: generations or ops exhausted")
)

// Slot is the state of one replica in the programs' maps. Only one goroutine may use it.
type Slot struct {
	kernel   *Kernel
	key      Key
	entry    slotEntry
	index    uint32
	hardware [6]byte // address of the interface
	ifindex  int
	control  *kernelControl
	log      *ebpf.Map
	records  memory[kernelRecord]
	// entries, proposals and overflow are the parts of records. The sizes of the first two are
	// powers of two.
	entries, proposals, overflow []kernelRecord
	joined                       []byte // the last large entry, in one piece
	cells                        *kernelTaken

	// base is the op to which the follower's state words are relative since the last Arm.
	base epochBase
	// cursor is the last op that was drained. Invariant: cursor <= the op of control.State.
	cursor offset
	// claimed has the ops above cursor that user space claimed, in order.
	claimed []offset
	// recorded is the number of the last proposal that was drained.
	recorded offset
	// pinned says that records are needed until Release.
	pinned bool

	// leadBase is the op to which the leader's cells are relative since the last Lead.
	leadBase epochBase
	members  int // of the shard that the slot leads
	self     wire.ReplicaID
}

// Open opens a slot for a replica, fenced. The address must belong to an interface of this machine;
// the programs handle only frames to that interface's hardware address. It returns [ErrTaken] or
// [ErrConfig] if it fails.
func (k *Kernel) Open(key Key) (*Slot, error) {
	ifi, err := InterfaceOf(key.Addr)
	if err != nil {
		return nil, err
	}
	return k.openAt(key, ifi)
}

func (k *Kernel) openAt(key Key, ifi *net.Interface) (*Slot, error) {
	entry, err := k.slotEntry(key)
	if err != nil {
		return nil, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	s := &Slot{kernel: k, key: key, entry: entry}
	s.SetInterface(ifi)
	if err := s.take(); err != nil {
		return nil, err
	}
	err = entry.in.Update(entry.key, s.index, ebpf.UpdateNoExist)
	if errors.Is(err, ebpf.ErrKeyExist) {
		err = fmt.Errorf("%w: %v", ErrTaken, key)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("bpf: open a slot for %v: %w", key, err), s.free())
	}
	return s, nil
}

// take finds a free slot and prepares it, before packets can reach it.
func (s *Slot) take() error {
	k := s.kernel
	for int(s.index) < len(k.taken) && (k.taken[s.index] || k.worn(s.index)) {
		s.index++
	}
	if int(s.index) == len(k.taken) {
		return fmt.Errorf("%w: the kernel programs have room for %d replicas, and all slots are in use or have no generation left", ErrTaken, len(k.taken))
	}
	s.control, s.cells = &k.controls.of[s.index], &k.cells.of[s.index]
	s.clear()
	if err := s.openLog(); err != nil {
		return fmt.Errorf("bpf: open the log of %v: %w", s.key, err)
	}
	k.taken[s.index] = true
	return nil
}

// worn reports whether a slot has no generation left, as a follower or as a leader. It cannot be
// used any more, because no generation is used twice.
func (k *Kernel) worn(index uint32) bool {
	c := &k.controls.of[index]
	return loadWord(&c.State).generation() >= genMax || loadWord(&c.Lead).generation() >= genMax
}

// clear fences the slot and resets its state. The generations continue, so that a program that was
// stalled since the previous owner notices the change.
func (s *Slot) clear() {
	c := s.control
	storeWord(&c.State, fencedFlag|pack(loadWord(&c.State).generation(), 0))
	storeWord(&c.Proposals, fencedFlag|pack(loadWord(&c.State).generation(), 0))
	storeWord(&c.Lead, fencedFlag|pack(loadWord(&c.Lead).generation(), 0))
	storeWord(&c.Chosen, fencedFlag)
	for i := range c.Cells {
		storeWord(&c.Cells[i], fencedFlag)
		storeWord(&c.Neighbours[i], 0)
	}
	storeWord(&c.AckedAt, 0)
	storeWord(&c.Until, 0)
	s.Wake(WakeOnChosen)
}

func (s *Slot) openLog() (err error) {
	if s.log, err = ebpf.NewMap(s.kernel.log); err != nil {
		return err
	}
	if err = s.shareLog(); err != nil {
		return errors.Join(err, s.log.Close())
	}
	row := make([]kernelCounters, ebpf.MustPossibleCPU())
	err = errors.Join(s.kernel.objects.Counts.Put(s.index, row), s.kernel.objects.Logs.Put(s.index, s.log))
	if err != nil {
		s.records.unmap()
		return errors.Join(err, s.log.Close())
	}
	return nil
}

func (s *Slot) shareLog() (err error) {
	if s.records, err = share[kernelRecord](s.log); err == nil {
		n := logSlots(len(s.records.of))
		end := min(n+proposalSlots(n), len(s.records.of))
		s.entries, s.proposals, s.overflow = s.records.of[:n], s.records.of[n:end], s.records.of[end:]
	}
	return err
}

// Close fences the slot and removes it. Entries that were not drained are lost, so a replica that
// continues to run must drain first.
func (s *Slot) Close() error {
	k := s.kernel
	k.mu.Lock()
	defer k.mu.Unlock()
	s.Fence()
	s.Retire()
	s.EndReads()
	if err := errors.Join(s.entry.in.Delete(s.entry.key), s.free()); err != nil {
		return fmt.Errorf("bpf: close the slot of %v: %w", s.key, err)
	}
	return nil
}

func (s *Slot) free() error {
	err := s.kernel.objects.Logs.Delete(s.index)
	s.records.unmap()
	s.kernel.taken[s.index] = false
	return errors.Join(err, s.log.Close())
}

// config returns the configuration of a generation. half is configFollow or configLead.
func (s *Slot) config(half int, g armGeneration) *kernelConfig {
	return &s.kernel.configs.of[s.configIndex(half, g)]
}

func (s *Slot) configIndex(half int, g armGeneration) int {
	return int(s.index)*configsPerSlot + half + int(g&1)
}

// As in src/maps.h. A test compares the layout with the programs.
const (
	configsPerSlot = 4
	configFollow   = 0
	configLead     = 2
)
