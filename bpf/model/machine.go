package model

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
)

// MaxBody is the largest body that one record holds, and the largest proposal.
const MaxBody = 1400

// MaxEntry is the largest entry that the programs store.
const MaxEntry = 16320

// Hardware is a hardware address.
type Hardware [6]byte

// Key identifies a slot.
type Key struct {
	Addr  wire.Addr
	Shard wire.ShardID
}

// Member is one replica of a shard.
type Member struct {
	Addr        wire.Addr
	Incarnation wire.Incarnation
}

// Config configures a slot for one arm generation.
type Config struct {
	Cluster  wire.ClusterID
	View     wire.View
	Self     wire.ReplicaID
	Leader   wire.ReplicaID
	Members  []Member
	Key      wire.Key
	Hardware Hardware // our own
	// ClientKey is the key of clients' frames. With Proposals, a follower records proposals, except
	// those with a cell in Taken.
	ClientKey wire.Key
	Proposals bool
	Taken     []wire.Cell
	// Decrypts lets a follower store encrypted entries, too. With a NoteMaster it records only
	// encrypted proposals, under keys that follow from it, their tickets and Bootstrap.
	Decrypts   bool
	NoteMaster wire.Key
	Bootstrap  uint64
	// ProofKey and AnswerBytes are for reads: the key for the proofs of clients' addresses, and the
	// largest datagram that the interface sends.
	ProofKey    wire.Key
	AnswerBytes int
}

func (c *Config) quorum() int { return wire.MaxFailures(len(c.Members)) }

// Record is one entry of a follower's log, or a proposal.
type Record struct {
	Tag StateWord
	// Frame is the frame as it came.
	Frame []byte
}

// Slot is the state of one replica.
type Slot struct {
	machine *Machine
	key     Key

	State    StateWord
	AckedAt  wire.Time
	Released StateWord
	Until    wire.Time // 0 is no limit
	Log      []Record
	follow   [2]Config // by the parity of the generation

	// Proposals is the state word of the proposals, and Recorded has them. Taken has a bit for each
	// cell.
	Proposals         StateWord
	ProposalsReleased StateWord
	Recorded          []Record
	Taken             [(int(wire.CellMask) + 1) / 64]uint64

	LeadState  StateWord
	LeadLast   StateWord
	Wake       Wake
	ChosenMark StateWord
	Cell       [wire.MaxReplicas]StateWord
	lead       [2]Config
	// Neighbours has the members' hardware addresses, nil if unknown.
	Neighbours [wire.MaxReplicas]*Hardware

	reader reader

	// Counts has the number of packets for each reason.
	Counts [Reasons]uint64

	// Pinned says that records are kept until Release, because they outlive the process.
	Pinned bool

	// State of user space, see user.go.
	cursor  Offset
	claimed []Offset
	drained Offset // the last proposal
}

// Machine is one kernel.
type Machine struct {
	logSlots int
	slots    []*Slot
	// Elsewhere counts packets that belong to no slot.
	Elsewhere [Reasons]uint64
	// Now is the boot-time clock.
	Now wire.Time
	// OpMax is the largest op of a state word. Tests set it to less than the constant.
	OpMax Offset
	// Between, if set, is called after all checks and before the claim, where another CPU could
	// act. Behind is called between the publication of a record and the reply.
	Between, Behind func()
	// Salt is the salt of the next answer to a read. The model adds 1 after each.
	Salt uint64
	// TableLines and TableKey are the size of the table for reads, and the key of its index. They
	// must be set before the first read begins.
	TableLines int
	TableKey   [2]uint64
	table      *readcache.Table
}

// NewMachine returns a kernel whose followers' logs have logSlots records, a power of two.
func NewMachine(logSlots int) *Machine {
	return &Machine{logSlots: logSlots, OpMax: OpMax, TableLines: readcache.MinLines}
}

// Open opens a slot for a replica, fenced. It panics if the key has a slot.
func (m *Machine) Open(key Key) *Slot {
	if m.find(key) != nil {
		panic("model: slot taken")
	}
	s := &Slot{machine: m, key: key, State: Fenced, Proposals: Fenced, LeadState: Fenced, ChosenMark: Fenced,
		Log: make([]Record, m.logSlots), Recorded: make([]Record, (m.logSlots-1)>>2+1)}
	for i := range s.Cell {
		s.Cell[i] = Fenced
	}
	m.slots = append(m.slots, s)
	return s
}

// Close removes the slot.
func (s *Slot) Close() {
	s.Fence()
	s.Retire()
	s.EndReads()
	s.machine.slots = slices.DeleteFunc(s.machine.slots, func(o *Slot) bool { return o == s })
}

// find returns the slot of a key, or nil.
func (m *Machine) find(key Key) *Slot {
	for _, s := range m.slots {
		if s.key == key {
			return s
		}
	}
	return nil
}

func (m *Machine) between() {
	if m.Between != nil {
		m.Between()
	}
}

func (m *Machine) behind() {
	if m.Behind != nil {
		m.Behind()
	}
}
