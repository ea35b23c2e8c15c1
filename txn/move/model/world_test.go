package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

const (
	slotCount = 3
	maxShards = 4
	allSlots  = set(1<<slotCount - 1)
	// opsPerGeneration makes the generation the upper part of an op.
	opsPerGeneration = 1_000_000
)

type set uint8

func (s set) has(slot int) bool { return s>>slot&1 != 0 }
func (s set) String() string    { return fmt.Sprintf("slots %03b", uint8(s)) }

type keys [slotCount]int

func (k keys) with(of set, from keys) keys {
	for slot := range k {
		if of.has(slot) {
			k[slot] = from[slot]
		}
	}
	return k
}

// entry is what a shard publishes.
type entry struct {
	version, changed int
	slots            set
	sources          [maxShards]int // the last move that it has taken from each shard
	removed          bool
}

type state struct {
	entry
	op, clock int
	unsure    bool
	keys      keys
	out, in   move
	fences    [maxShards]int // attempts up to these are refused
	askers    [maxShards]int // the last generation in which each shard has asked
	voided    int            // an Own must name this op
}

func (s *state) generation() int { return s.op / opsPerGeneration }

type metadata struct {
	planned bool // a plan has named slots
	shards  int
	entries [maxShards]entry
}

func (d *metadata) add(g int, f entry) {
	if !d.entries[g].removed && f.version > d.entries[g].version || f.removed {
		d.entries[g] = f
	}
}

func (d *metadata) merge(other *metadata) {
	d.planned, d.shards = d.planned || other.planned, max(d.shards, other.shards)
	for g, f := range other.entries {
		d.add(g, f)
	}
}

type shard struct {
	state
	id, skew int
	log      []state
	metadata metadata
	survey   *survey
}

func (g *shard) deleted() bool { return g.metadata.entries[g.id].removed }

// A lane is a kind of message. The network holds back some lanes of some shards for a long time.
type lane int

const (
	loads lane = iota
	lastLoads
	takenReplies
	surveys
	answers
	proposals
	lanes
)

type message struct {
	to     *shard
	lane   lane
	arrive func()
}

// stored says which op has stored the present keys of a slot. at is nil if that op is lost.
type stored struct {
	at        *shard
	op, value int
}

type world struct {
	*rand.Rand
	without   rule
	shards    []*shard
	bootstrap metadata
	published metadata // all that any node knows
	network   []message
	held      [maxShards][lanes]bool
	truth     [slotCount]stored
	now       int
	counts    map[string]int
	story     []string
	tell      bool
	failure   string
}

func newWorld(seed int, without rule) *world {
	w := &world{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), without: without, counts: map[string]int{}}
	w.bootstrap.shards = 1 + w.IntN(maxShards)
	for slot := range slotCount {
		w.bootstrap.entries[slot%w.bootstrap.shards].slots |= 1 << slot
	}
	w.published = w.bootstrap
	for range w.bootstrap.shards {
		w.addShard()
	}
	return w
}

func (w *world) addShard() {
	g := &shard{id: len(w.shards), skew: w.IntN(2000)}
	w.published.shards = max(w.published.shards, g.id+1)
	g.entry, g.metadata = w.bootstrap.entries[g.id], w.published
	g.log, w.shards = []state{g.state}, append(w.shards, g)
}

func (w *world) follows(r rule) bool { return w.without != r }

func (w *world) note(g *shard, event string, details ...any) {
	w.counts[event]++
	if w.tell {
		w.story = append(w.story, fmt.Sprintln(append([]any{"shard", g.id, event}, details...)...))
	}
}

func (w *world) fail(failure string) {
	if w.failure == "" {
		w.failure = failure
	}
}

func (w *world) send(to *shard, l lane, arrive func()) {
	w.network = append(w.network, message{to, l, arrive})
}

// propose applies a command later, unless the generation has ended or it is no longer valid.
func (w *world) propose(g *shard, valid func() bool, command func()) {
	generation := g.generation()
	w.send(g, proposals, func() {
		if g.generation() == generation && valid() {
			w.apply(g, command)
		}
	})
}

func (w *world) apply(g *shard, command func()) {
	g.op, g.clock = g.op+1, max(g.clock+1, w.now+g.skew)
	command()
	g.log = append(g.log, g.state)
}

// gain makes a shard the sure owner of slots, and checks that it may be.
func (w *world) gain(g *shard, of set) {
	for _, other := range w.shards {
		if other != g && !other.unsure && other.slots&of != 0 {
			w.fail(twoOwners)
		}
	}
	g.slots |= of
	for slot, t := range w.truth {
		if of.has(slot) {
			if t.at != nil && t.value != g.keys[slot] {
				w.fail(keysLost)
			}
			w.store(g, slot)
		}
	}
}

// store records the keys of a slot. A shard of the bootstrap without any keys cannot be told from
// one that has lost everything, so nothing is promised for it.
func (w *world) store(g *shard, slot int) {
	w.truth[slot] = stored{g, g.op, g.keys[slot]}
	if g.version == 0 && g.keys[slot] == 0 {
		w.truth[slot].at = nil
	}
}

func (w *world) write(g *shard) {
	if slot := w.IntN(slotCount); !g.unsure && g.slots.has(slot) {
		w.apply(g, func() {
			g.keys[slot] = w.now * min(w.IntN(4), 1)
			w.store(g, slot)
			w.note(g, "writes", set(1<<slot), g.keys[slot])
		})
	}
}

// lose accepts a loss, after which a shard has the first states of its log.
func (w *world) lose(g *shard, kept int) {
	if w.follows(freshMetadata) && w.published.entries[g.id].removed {
		return
	}
	if w.IntN(2) == 0 {
		g.metadata = w.bootstrap
		g.metadata.shards, g.metadata.planned = max(w.bootstrap.shards, g.id+1), g.id >= w.bootstrap.shards
	}
	if w.follows(freshMetadata) {
		g.metadata.planned, g.metadata.shards = w.published.planned, w.published.shards
	}
	w.note(g, "loses", len(g.log)-kept, "ops, back to", g.log[kept-1].slots)
	next := g.generation() + 1
	g.log, g.state, g.survey = g.log[:kept], g.log[kept-1], nil
	for slot, t := range w.truth {
		if t.at == g && t.op > g.op {
			w.truth[slot].at = nil
		}
	}
	g.op = next * opsPerGeneration
	w.apply(g, func() { g.unsure = !g.removed || !w.follows(retiredStaysSure) })
}

func (w *world) anyShard() *shard { return w.shards[w.IntN(len(w.shards))] }

// disturb is a step of clients, operators or faults.
func (w *world) disturb(lossRate int) {
	switch g, k := w.anyShard(), w.IntN(400); {
	case k < lossRate:
		for range 1 + w.IntN(3) {
			g = w.anyShard()
			n := len(g.log)
			w.lose(g, []int{1, n, 1 + w.IntN(n), max(1, n-w.IntN(12))}[w.IntN(4)])
		}
	case k < 30:
		w.held[g.id][w.IntN(int(lanes))] = w.IntN(6) == 0
	case k < 34 && len(w.shards) < maxShards:
		w.published.planned = true
		w.addShard()
	case k == 34 && w.IntN(2) == 0:
		w.retire(g)
	case k < 100:
		w.write(g)
	case k < 110:
		w.interrupt(g)
	case k < 300:
		w.offer(g)
	}
}

// step lets a leader act, and delivers some messages.
func (w *world) step() {
	w.now++
	switch g := w.anyShard(); {
	case g.deleted():
	case w.IntN(10) == 0:
		if !g.unsure {
			w.published.add(g.id, g.entry)
		}
		if w.IntN(3) == 0 {
			g.metadata.merge(&w.published)
		}
	case g.unsure:
		w.ask(g)
	default:
		w.drive(g)
	}
	for n := 1 + len(w.network)/3; n > 0 && len(w.network) > 0; n-- {
		i := w.IntN(len(w.network))
		m := w.network[i]
		held := w.held[m.to.id][m.lane]
		if held && len(w.network) > 30 || !held && w.IntN(10) != 0 {
			w.network = slices.Delete(w.network, i, i+1)
		}
		if !held && !m.to.deleted() {
			m.arrive()
		}
	}
}

// settle runs without faults until all slots have an owner that the metadata names.
func (w *world) settle() {
	clear(w.held[:])
	for range 5000 {
		owned, busy := set(0), len(w.network) > 0
		for _, g := range w.shards {
			if !g.deleted() {
				owned |= g.slots
				busy = busy || g.unsure || g.out.slots != 0 || w.published.entries[g.id] != g.entry || g.removed
			}
		}
		if w.failure != "" || !busy && owned == allSlots {
			return
		}
		if w.step(); w.IntN(50) == 0 {
			w.interrupt(w.anyShard())
		}
	}
	w.fail(noOwner)
}

func (w *world) run() {
	lossRate := 1 + w.IntN(6)
	for _, g := range w.shards {
		w.held[g.id][takenReplies] = w.IntN(3) == 0
	}
	for n := 100 + w.IntN(900); n > 0 && w.failure == ""; n-- {
		w.disturb(lossRate)
		w.step()
	}
	w.settle()
}
