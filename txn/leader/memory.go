package leader

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
)

const (
	// numberBytes is the least that a value counts in [memoryLimit.growth]. So no counter ever
	// grows.
	numberBytes = 20
	// bytesPerExpiry is about what an expiry takes.
	bytesPerExpiry = 96
	// deleteReserves is how many times as much as other writes deletes may have in flight at a full
	// shard.
	deleteReserves = 4
)

// memoryLimit is how much memory the data of a shard may take, and the name of the node that sets
// the limit. 0 is no limit.
type memoryLimit struct {
	state    *participant.Reader
	inFlight *inFlight

	bytes int64
	node  string
	// refused is the size of the last command for which there was no room.
	refused int
	// wanted is the memory for lack of which a write was refused. It counts until wantedUntil.
	wanted      int64
	wantedUntil wire.Time
	// spare and brake are those of [Leader.SetSpare].
	spare int64
	brake bool
}

// full reports whether data of a size leaves no room for ordinary writes: for the last one that was
// refused, or for the longest key. A shard that only refuses large values is not full.
func (m *memoryLimit) full(taken int64) bool {
	return m.bytes != 0 && taken+int64(min(max(m.refused, txn.MaxKeyBytes), txn.BasicValueBytes+txn.MaxKeyBytes)) > m.bytes
}

// SetMemory sets how much memory the shard's data may take, and which member's node has the least
// room. 0 is no limit. The leader refuses more data beyond the limit. The log is applied
// regardless of it.
func (l *Leader) SetMemory(bytes int64, node string) { l.memory.bytes, l.memory.node = bytes, node }

// SetSpare sets how much memory large transactions may take beside the data; 0 is as much as the
// data may. With brake, writers wait because snapshots have used up theirs.
func (l *Leader) SetSpare(bytes int64, brake bool) { l.memory.spare, l.memory.brake = bytes, brake }

// taken returns the memory that counts against the limit.
func (m *memoryLimit) taken() int64 {
	return m.state.Memory() - min(m.garbageBytes(), m.garbageReserve())
}

// check returns why a new request must wait for memory or is refused, or nil.
func (m *memoryLimit) check(now wire.Time, r *request) *txn.Refusal {
	work := r.work()
	if m.bytes == 0 || work == nil || len(work.Writes) == 0 {
		return nil
	}
	if m.brake {
		return &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "a checkpoint or a copy keeps the overwritten data in memory"}
	}
	free := max(m.bytes-m.taken(), 0)
	if m.garbageBytes() > free+2*m.garbageReserve()+txn.ReserveBytes {
		return &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "old versions take the memory, and are being removed"}
	}
	copied := m.estimate(r, work)
	if bad := m.outOfMemory(now, work, max(len(r.bytes), r.room)+copied); bad != nil {
		return bad
	}
	// Old versions go only after the new ones have come.
	if over := int64(m.inFlight.adds) - free; over > txn.ReserveBytes && (writesValues(work) || over > deleteReserves*txn.ReserveBytes) {
		return &txn.Refusal{Reason: txn.ReasonOverloaded, Detail: "the memory is full, and other writes are in flight"}
	}
	return nil
}

// estimate records what the versions of a request will take. That is far more than the command if
// its values are short, or if it appends. It returns the size of the values that appends copy.
func (m *memoryLimit) estimate(r *request, work *txn.Work) (copied int) {
	for i := range work.Writes {
		if w := &work.Writes[i]; w.Appends() {
			copied += len(m.state.Value(w.Key).Value)
			r.appends += len(w.Value)
		}
	}
	r.adds = len(r.bytes) + len(work.Writes)*bytesPerVersion + copied
	if r.appends > 0 {
		r.adds += m.inFlight.appends // they may be for the same keys
	}
	return copied
}

// outOfMemory returns why there is no room for a command of so many bytes, or nil. Only commands
// that add to the data are refused.
func (m *memoryLimit) outOfMemory(now wire.Time, work *txn.Work, size int) *txn.Refusal {
	if m.taken()+int64(m.inFlight.bytes+size) <= m.bytes || !writesValues(work) || m.freesMemory(work) {
		return nil
	}
	m.wanted, m.wantedUntil = int64(m.inFlight.bytes+size), now.Add(times.WantedTime)
	m.refused = size
	return m.noRoomFor(size)
}

// freesMemory reports whether a full shard accepts work. Work with outdated reads writes nothing,
// and its client has to learn of the conflict, because the next attempt may free memory.
func (m *memoryLimit) freesMemory(work *txn.Work) bool {
	growth := m.growth(work)
	fits := m.taken()+int64(m.inFlight.bytes+growth) <= m.bytes+txn.ReserveBytes
	return growth <= 0 || fits && txn.AsksForReserve(work) || !m.state.ReadsHold(work)
}

// growth returns about how many bytes work adds to the live data. A new expiry and a longer number
// count as nothing, until many of them have taken the live data well beyond the limit.
func (m *memoryLimit) growth(work *txn.Work) (bytes int) {
	exact := m.state.Memory()-m.garbageBytes() > m.bytes+2*m.garbageReserve()+2*txn.ReserveBytes
	for i := range work.Writes {
		w := &work.Writes[i]
		old, size := m.state.Value(w.Key), len(w.Value)
		if w.Appends() {
			size += len(old.Value)
		}
		least := numberBytes
		if exact && !w.Adds() {
			least = 0
		}
		if exact && old.Expires == 0 && w.Expiry != 0 {
			bytes += bytesPerExpiry
		}
		if old.Found {
			bytes -= bytesPerVersion + len(w.Key) + max(len(old.Value), least)
		}
		if !w.Delete {
			bytes += bytesPerVersion + len(w.Key) + max(size, least)
		}
	}
	return bytes
}

// noRoomFor asks for more than is lacking, because other shards keep a part of it as old versions.
func (m *memoryLimit) noRoomFor(size int) *txn.Refusal {
	needs := ""
	if size > quickBytes {
		needs = fmt.Sprintf("the transaction needs %d MB, ", size/1e6)
	}
	lacks := m.taken() + int64(m.inFlight.bytes+size) - m.bytes
	return &txn.Refusal{Reason: txn.ReasonOutOfMemory, Detail: needs + fmt.Sprintf(
		"the shard's data takes %d MB of memory, and it lacks %d kB at node %s, whose shards share the free memory: "+
			"delete twice that for each of them, or raise memory-limit there", m.state.Footprint()/1e6, lacks/1e3+1, m.node)}
}

func writesValues(work *txn.Work) bool {
	return work != nil && slices.ContainsFunc(work.Writes, func(w txn.Write) bool { return !w.Delete })
}
