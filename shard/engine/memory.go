package engine

import (
	"math"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
	"github.com/anodekv/anode/shard/replica"
)

// A replica without a journal has room for its data twice. One with a journal holds it once, and
// has a budget for what only snapshots keep. As they use it up,
//
//   - a copy frees what its foremost receiver has, and the others wait for the next snapshot;
//   - a checkpoint stops resting;
//   - a leader lets writers wait, and gives up a copy that is stuck;
//   - any replica gives up a copy, and takes no entries until its checkpoint has gone on. To the
//     others that is a slow disk, so a majority goes on without it.
const (
	// The percents of the budget for these steps.
	passAt, hurryAt, brakeAt, pauseAt = 10, 25, 100, 150
	// budgetDivisor is the divisor of the memory for data that the budget of a full shard has.
	budgetDivisor = 12
	// leastBudget spares small shards the steps. overshoot is for the writes that are in flight
	// when a leader begins to brake.
	leastBudget, overshoot = 256 << 10, 2 << 20
)

// memory is what a replica knows of its memory, in real bytes.
type memory struct {
	engine *Engine
	// limit is for its data, or 0 if there is none. free is negative beyond it.
	limit, free int64
	// saved is that of [Engine.SetJournal].
	saved func() bool
	// tidyAt is the time of the next step, or 0 if the last one has left nothing to do.
	tidyAt      wire.Time
	compactions uint64
	// brakedAt is when writers were last seen to wait, or 0 if they do not.
	brakedAt wire.Time
}

// once reports whether there is no room for a second copy of the data.
func (m *memory) once() bool { return m.saved != nil && m.limit > 0 }

// budgetOf returns the memory for snapshots. The other half of what is free is for the log.
func budgetOf(taken, free int64) int64 {
	return max((taken+max(free, 0))/budgetDivisor+max(free, 0)/2, leastBudget)
}

func (m *memory) budget() int64 { return budgetOf(m.limit-m.free, m.free) }

// exceeds reports whether some bytes are more than some percent of the budget.
func (m *memory) exceeds(bytes, percent int64) bool {
	return m.once() && bytes > m.budget()/100*percent
}

// SetJournal says that the node has room for the data only once. saved reports whether a start from
// the journal would find the present state. The owner must heed [Engine.Pressure], and start the
// replica again after [replica.ErrReload].
func (e *Engine) SetJournal(saved func() bool) { e.memory.saved = saved }

// Pressure reports whether snapshots keep so much that a checkpoint must hurry, and that the
// journal must take no entries while one is written. A replica that pauses gets no ticks, so before
// that it frees what the snapshots have passed.
//
// Gaps are closed only after a checkpoint, so they make it hurry, too. They cause no pause, because
// writes can fill them.
func (e *Engine) Pressure() (hurry, pause bool) {
	kept := e.state.Kept()
	for before := kept + 1; kept < before && e.memory.exceeds(kept-overshoot, pauseAt); {
		e.state.Tidy(false)
		before, kept = kept, e.state.Kept()
	}
	return e.memory.exceeds(kept+e.state.Gaps(), hurryAt), e.memory.exceeds(kept-overshoot, pauseAt)
}

// Gaps returns the memory of the store's free slots, which is not a part of its footprint.
func (e *Engine) Gaps() int64 { return e.state.Gaps() }

// SetCompactions begins to compact the store whenever the number changes.
func (e *Engine) SetCompactions(n uint64) {
	if n != e.memory.compactions {
		e.memory.compactions = n
		e.state.Tidy(true)
	}
}

func (m *memory) tidy(now wire.Time) {
	e := m.engine
	if now >= m.tidyAt {
		if m.tidyAt = 0; e.state.Tidy(false) {
			m.tidyAt = now.Add(times.TidyEvery)
		}
	}
}

// measure updates the limits of the replicas. The lowest of them counts. They travel in the unit of
// [participant.Reader.Memory], which all releases share: as that, plus the bytes that are really
// free.
func (m *memory) measure() {
	e := m.engine
	if e.share == nil {
		return
	}
	own := e.state.Footprint()
	taken := own
	if g := e.transfers.staging; g != nil {
		taken = max(own, g.Footprint()) // one of the two stays
	}
	m.limit = min(e.share(taken), math.MaxInt64/4)
	m.free = m.limit - taken
	var limit, room int64
	if m.limit != 0 {
		limit = max(e.state.Memory()+m.limit-own, 1)
		if room = limit; !m.once() { // it keeps its own state until a copy is complete
			room = max(2*limit-e.state.Memory(), 1)
		}
	}
	e.core.SetMemoryLimit(limit)
	e.core.SetRoom(room)
	e.core.SetAbsenceRoom(m.absenceRoom())
	limit, of := e.core.MemoryLimit()
	e.leader.SetMemory(limit, nodeOf(e.core, e.nodes, of))
}

// shardBudget returns the budget of the member with the least memory, or 0 if there is no need for
// one.
func (m *memory) shardBudget() int64 {
	e := m.engine
	if limit, _ := e.core.MemoryLimit(); limit > 0 && m.saved != nil {
		return budgetOf(e.state.Footprint(), limit-e.state.Memory())
	}
	return 0
}

// keepBudget lets writers wait while snapshots keep too much, or gives up the copy.
func (m *memory) keepBudget(t replica.Instant) {
	e := m.engine
	x := &e.transfers
	if m.brakedAt != 0 {
		x.patience -= t.Now.Sub(m.brakedAt)
	}
	if m.brakedAt = 0; m.exceeds(e.state.Kept(), brakeAt) {
		m.brakedAt = t.Now
		if _, pause := e.Pressure(); x.held != nil && (pause || x.patience < 0 || x.sentAll) {
			if x.releaseHeld(); !x.sentAll {
				x.counts.Dropped++
				x.outrun = true
			}
		}
	}
	// A large transaction takes its memory only for a moment, so it can use that for garbage, too.
	e.leader.SetSpare(2*m.shardBudget(), m.brakedAt != 0)
}
