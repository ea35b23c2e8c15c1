package replica_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// follower is the engine of a follower whose kernel has acknowledged op 1 before it is fenced. It
// notes what happens.
type follower struct {
	listener
	stored bool
	freed  []wire.Cell // returned with the next records
	steps  []string
	claim  func(wire.Op, []byte) bool
	// exhausted says that the kernel has used its last op.
	exhausted bool
}

func (f *follower) note(step string) { f.steps = append(f.steps, step) }

// kernel is the offload of a follower.
type kernel struct {
	replica.UserSpace
	*follower
}

func (kernel) Offers() replica.Offloads    { return replica.AllOffloads }
func (kernel) Acks(to []wire.Op) []wire.Op { return to }
func (k kernel) Exhausted() bool           { return k.exhausted }
func (k kernel) Claim(wire.Op) bool        { return !k.exhausted }

func (k kernel) Arm(paxos.Arm) error {
	k.note("arm")
	return nil
}

func (k kernel) Fence(take func(wire.Frame)) wire.Time {
	k.note("fence")
	take(wire.Frame{Header: wire.Header{Kind: wire.KindAccept, Op: 1}})
	return 0
}

func (k kernel) Free(cells []wire.Cell) {
	if len(cells) > 0 {
		k.note("free")
	}
}

func (f *follower) Acked(replica.Instant, wire.Frame)         { f.stored = true }
func (f *follower) SetClaim(claim func(wire.Op, []byte) bool) { f.claim = claim }
func (f *follower) ArmConfig() (paxos.Arm, bool)              { return paxos.Arm{Leader: 1}, true }

func (f *follower) RecordClaimed(func(*paxos.JournalRecords) error) error {
	f.note("record")
	return nil
}

func (f *follower) Ready(replica.Instant) (r replica.Ready) {
	if f.stored {
		f.stored = false
		r.Journal = &paxos.JournalRecords{Entries: []paxos.Entry{{Op: 1}}}
		r.Freed = f.freed
	}
	return r
}

// notingJournal is the journal of a follower.
type notingJournal struct {
	replica.NoopJournal
	f *follower
}

func (j notingJournal) Append(*paxos.JournalRecords) error {
	j.f.note("append")
	return nil
}

// armable returns a follower with a journal and an offload, and its replica.
func armable() (*follower, *replica.Replica) {
	f := &follower{}
	cfg := replica.Config{Durability: replica.Async, Journal: notingJournal{f: f}, PinDir: "bpf", Offloads: replica.AllOffloads, DatagramBytes: 1400}
	return f, replica.New(cfg, f, &replica.MemoryDisk{}, kernel{follower: f})
}

// When the kernel is armed again, it may overwrite what it has stored before. So the journal gets
// it first.
func TestTheJournalHasWhatAFenceFinds(t *testing.T) {
	if got := switchArmed(t); got != "" {
		t.Error(got)
	}
}

// switchArmed switches one offload of an armed follower. It returns what happened, if that is
// wrong.
func switchArmed(t *testing.T) string {
	f, r := armable()
	for _, wanted := range []replica.Offloads{replica.AllOffloads, replica.OffloadAck} {
		r.SetOffloads(wanted)
		if err := r.Step(replica.Instant{}, nil, &post{}); err != nil {
			t.Fatal(err)
		}
	}
	if want := []string{"arm", "fence", "append", "arm"}; !slices.Equal(f.steps, want) {
		return strings.Join(f.steps, ", ")
	}
	return ""
}

// The journal must not have an op that nobody appends.
func TestAnExhaustedOffloadIsNotAsked(t *testing.T) {
	if got := claimExhausted(t); got != "" {
		t.Error(got)
	}
}

// claimExhausted claims an op before and after the offload has used its last one. It returns what
// happened, if that is wrong.
func claimExhausted(t *testing.T) string {
	f, r := armable()
	if err := r.Step(replica.Instant{}, nil, &post{}); err != nil {
		t.Fatal(err)
	}
	first := f.claim(1, nil)
	f.exhausted = true
	second := f.claim(2, nil)
	if want := []string{"arm", "record"}; !first || second || !slices.Equal(f.steps, want) {
		return fmt.Sprintf("claimed %v and %v: %s", first, second, strings.Join(f.steps, ", "))
	}
	return ""
}

// claiming is a follower that claims and appends each entry.
type claiming struct{ *follower }

func (f claiming) Step(_ replica.Instant, _ wire.Addr, _ string, entry wire.Frame) {
	f.stored = f.claim(entry.Op, entry.Body)
}

// A claim cannot wait for the disk, so it would drop each copy of an entry that is larger than the
// ring. The shard would never commit again.
func TestALargeEntryIsNotClaimed(t *testing.T) {
	if got := stepLarge(t); got != "" {
		t.Error(got)
	}
}

// stepLarge gives an armed follower large entries. It returns what happened, if that is wrong.
func stepLarge(t *testing.T) string {
	for bytes, want := range map[int][]string{
		1 << 20: {"arm", "record", "append"},
		2 << 20: {"arm", "fence", "append", "arm"},
	} {
		f := &follower{}
		cfg := replica.Config{Durability: replica.Async, Journal: notingJournal{f: f}, PinDir: "bpf", Offloads: replica.AllOffloads, DatagramBytes: 1400, Peers: []wire.Addr{at(0, 0), at(0, 1), at(0, 2)}}
		r := replica.New(cfg, claiming{f}, &replica.MemoryDisk{}, kernel{follower: f})
		entry := wire.Frame{Header: wire.Header{Kind: wire.KindAccept, Sender: 1, Op: 2}, Body: make([]byte, bytes)}
		data, err := entry.Append(nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := r.Step(replica.Instant{}, []transport.Datagram{{Addr: at(0, 1), Data: data}}, &post{}); err != nil {
			t.Fatal(err)
		}
		if !slices.Equal(f.steps, want) {
			return fmt.Sprintf("%d bytes: %s", bytes, strings.Join(f.steps, ", "))
		}
	}
	return ""
}

// The kernel may record another proposal with the same cells as soon as they are free. So the
// journal has the entry first that has settled the old one.
func TestCellsAreFreeWhenTheJournalHasTheEntry(t *testing.T) {
	if got := settle(t); got != "" {
		t.Error(got)
	}
}

// settle lets an armed follower settle a proposal. It returns what happened, if that is wrong.
func settle(t *testing.T) string {
	f, r := armable()
	f.freed = []wire.Cell{1}
	for range 2 {
		if err := r.Step(replica.Instant{}, nil, &post{}); err != nil {
			t.Fatal(err)
		}
		f.stored = true
	}
	if want := []string{"arm", "append", "free"}; !slices.Equal(f.steps, want) {
		return strings.Join(f.steps, ", ")
	}
	return ""
}
