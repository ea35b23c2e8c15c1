package model

// move is one side of a move. It has no slots if there is none.
type move struct {
	number, attempt int // ops of the source
	peer            int
	slots           set
	released        int // the time of Release, or 0
}

func (s *state) newVersion() { s.version, s.changed = s.op, s.clock }

func (w *world) offer(g *shard) {
	of, target := g.slots&set(w.Uint32()|w.Uint32()), w.IntN(g.metadata.shards)
	if g.unsure || g.out.slots != 0 || of == 0 || target == g.id {
		return
	}
	w.published.planned, g.metadata.planned = true, true
	w.apply(g, func() { g.out = move{number: g.op, attempt: g.op, peer: target, slots: of} })
}

// interrupt ends what time-outs may end: a copy, and a move before its Release.
func (w *world) interrupt(g *shard) {
	switch {
	case g.unsure:
	case g.in.slots != 0:
		w.apply(g, g.dropCopy)
	case g.out.slots != 0 && g.out.released == 0:
		w.apply(g, func() { g.out = move{} })
	}
}

func (s *state) dropCopy() {
	s.fences[s.in.peer] = max(s.fences[s.in.peer], s.in.attempt)
	s.keys, s.in = s.keys.with(s.in.slots, keys{}), move{}
}

func (w *world) retire(g *shard) {
	if g.id != 0 && !g.unsure && !g.removed && g.slots|g.in.slots|g.out.slots == 0 {
		w.published.planned = true
		w.apply(g, func() { g.removed, g.version = true, g.op })
		w.note(g, "retires")
	}
}

// advance proposes a step that is valid while the source's move is still m.
func (w *world) advance(g *shard, m move, step func()) {
	w.propose(g, func() bool { return !g.unsure && g.out == m }, step)
}

func (w *world) finish(g *shard, m move) {
	w.advance(g, m, func() {
		g.keys, g.out = g.keys.with(m.slots, keys{}), move{}
		w.note(g, "finishes")
	})
}

// drive is the leader of a source.
func (w *world) drive(g *shard) {
	m, batch := g.out, g.keys
	switch target := g.metadata.entries[m.peer]; {
	case m.slots == 0:
	case target.sources[g.id] >= m.number && (target.removed || !w.follows(finishByReply)):
		w.finish(g, m)
	case target.removed && m.released != 0 && w.follows(takeBack):
		w.advance(g, m, func() {
			g.out = move{}
			g.newVersion()
			w.note(g, "takes back", m.slots)
			w.gain(g, m.slots)
		})
	default:
		w.send(w.shards[m.peer], loads, func() { w.load(g, m, batch) })
	}
}

// load is the target, when the one batch of an attempt arrives.
func (w *world) load(source *shard, m move, batch keys) {
	g, in := w.shards[m.peer], move{number: m.number, attempt: m.attempt, peer: source.id, slots: m.slots}
	switch {
	case g.removed || g.unsure && w.follows(unsureTakesNothing):
		return
	case g.sources[source.id] >= m.number:
		w.send(source, takenReplies, func() { w.finish(source, m) })
		return
	case m.attempt <= g.fences[source.id]:
		w.advance(source, m, func() { source.out.attempt = source.op })
		return
	case g.in.slots != 0 && (g.in.peer != source.id || g.in.attempt > m.attempt), (g.slots|g.out.slots)&m.slots != 0:
		return
	case g.in != in:
		w.apply(g, func() {
			g.dropCopy()
			g.in, g.keys = in, g.keys.with(m.slots, batch)
		})
	}
	if m.released != 0 {
		w.send(g, lastLoads, func() { w.take(g, in, m.released, batch) })
		return
	}
	w.advance(source, m, func() {
		source.slots, source.out.released = source.slots&^m.slots, source.clock
		source.newVersion()
		w.note(source, "releases", m.slots, "to", g.id)
	})
}

// take is the last Load. It also stands for the batches with the keys that were written meanwhile.
func (w *world) take(g *shard, in move, released int, batch keys) {
	if g.in != in || g.unsure && w.follows(unsureTakesNothing) {
		return
	}
	w.apply(g, func() {
		g.version, g.changed, g.clock = g.op, max(g.changed, released), max(g.clock, released+1)
		g.keys, g.sources[in.peer], g.in = g.keys.with(in.slots, batch), in.number, move{}
		w.note(g, "takes", in.slots, "from", in.peer)
		w.gain(g, in.slots)
	})
}
