package model

// round has the answers of the shards. That of a removed shard is its last entry in the metadata.
type round [maxShards]*state

// survey is what the leader of an unsure shard has in memory.
type survey struct {
	voided        int
	shards        int
	last, present *round
}

// ask is the leader of an unsure shard.
func (w *world) ask(g *shard) {
	if !g.metadata.planned {
		w.propose(g, func() bool { return g.unsure }, func() {
			g.unsure = false
			w.note(g, "confirms", g.slots)
			w.gain(g, g.slots)
		})
		return
	}
	if g.survey == nil || g.survey.voided != g.voided && w.follows(voidRounds) {
		g.survey = &survey{voided: g.voided, shards: g.metadata.shards, present: &round{}}
	}
	s := g.survey
	if !w.collect(g, s) {
		return
	}
	r, stable := s.present, true
	for i, a := range r[:s.shards] {
		same := s.last != nil && s.last[i] != nil && s.last[i].version == a.version && s.last[i].unsure == a.unsure &&
			(s.last[i].released() == a.released() || !w.follows(sameReleased))
		if !same && w.follows(twoRounds) || i < g.id && a.unsure && w.follows(lowerFirst) {
			stable = false
		}
	}
	s.last, s.present = r, &round{}
	if stable {
		w.own(g, r[:s.shards])
	}
}

// collect asks for the answers that the round lacks, and reports whether it is complete.
func (w *world) collect(g *shard, s *survey) bool {
	r, generation, complete := s.present, g.generation(), true
	for i, other := range w.shards[:s.shards] {
		switch {
		case r[i] != nil:
		case other == g:
			own := g.state
			r[i] = &own
		case g.metadata.entries[i].removed:
			r[i] = &state{entry: g.metadata.entries[i], clock: g.metadata.entries[i].changed}
		default:
			complete = false
			w.send(other, surveys, func() {
				w.logSurvey(other, g.id, generation)
				answer, shards := other.state, other.metadata.shards
				w.send(g, answers, func() {
					if !w.follows(freshAnswers) {
						s.present[i] = &answer
					} else if r[i] == nil {
						r[i] = &answer
					}
					if w.follows(countShards) {
						s.shards = max(s.shards, shards)
					}
				})
			})
		}
	}
	return complete
}

// logSurvey changes the state only for the first Survey of an asker's generation. Otherwise shards
// that wait for each other would void each other's rounds for ever.
func (w *world) logSurvey(g *shard, asker, generation int) {
	if generation <= g.askers[asker] && w.follows(voidOnce) {
		return
	}
	w.note(g, "is asked", "by", asker)
	w.apply(g, func() {
		g.askers[asker], g.voided = generation, g.op
		if w.follows(fenceAsker) {
			g.fences[asker] = max(g.fences[asker], generation*opsPerGeneration)
		}
		if g.in.peer == asker && g.in.attempt < generation*opsPerGeneration && w.follows(dropCopy) {
			g.keys, g.in = g.keys.with(g.in.slots, keys{}), move{}
		}
		if g.out.slots != 0 && g.out.peer == asker && w.follows(voidFinish) {
			g.out.attempt = g.op
		}
	})
}

func (s *state) released() set {
	if s.out.released == 0 {
		return 0
	}
	return s.out.slots
}

// taken reports whether the target has taken the slots that a sure shard has released. An unsure
// target may have forgotten it. Then a later claim to any of the slots proves it.
func (w *world) taken(all []*state, source int) bool {
	m := all[source].out
	if m.peer >= len(all) {
		return false
	}
	if target := all[m.peer]; target.sources[source] >= m.number || !target.unsure {
		return target.sources[source] >= m.number
	}
	for i, a := range all {
		switch {
		case i == source || a.unsure && !w.follows(takenByCopy):
		case a.slots&m.slots != 0 && (!a.unsure || a.changed > m.released) && w.follows(takenByOwner):
			return true
		case a.released()&m.slots == 0 || !w.follows(takenByRelease):
		case a.out.released > m.released || !a.unsure && !w.follows(onlyLaterRelease):
			return true
		}
	}
	return false
}

// heir returns the unsure shard that gets a free slot: the one whose copy had it last, or else the
// one that the metadata names, or else the last one.
func (w *world) heir(d *metadata, all []*state, slot int) int {
	heir, best := -1, 0
	for i, a := range all {
		rank := 0
		switch blank := a.keys == (keys{}) && (a.version == 0 || !w.follows(emptyCopyCounts)); {
		case !a.unsure:
			continue
		case a.slots.has(slot) && (!blank || !w.follows(blankCopyYields)) && w.follows(heirOwns):
			if rank = 3 + 2*a.changed; !w.follows(latestClaim) {
				rank += 1 << 30
			}
		case a.released().has(slot) && w.follows(heirReleased):
			rank = 2 + 2*a.out.released
		case d.entries[i].slots.has(slot) && w.follows(heirByEntry):
			rank = 1
		case !w.follows(heirOfRest):
			continue
		}
		if rank >= best {
			heir, best = i, rank
		}
	}
	return heir
}

// own proposes the Own that follows from the answers.
func (w *world) own(g *shard, all []*state) {
	free, share, sources, voided := allSlots, set(0), g.sources, g.voided
	for i, a := range all {
		if a.unsure {
			continue
		}
		switch free &^= a.slots; {
		case a.released() == 0:
		case !w.taken(all, i) && w.follows(releasedIsNotFree):
			free &^= a.released()
		case a.out.peer == g.id && w.taken(all, i) && w.follows(recordTaken):
			sources[i] = a.out.number
		}
	}
	for slot := range slotCount {
		if free.has(slot) && w.heir(&g.metadata, all, slot) == g.id {
			share |= 1 << slot
		}
	}
	w.propose(g, func() bool { return g.unsure && (g.voided == voided || !w.follows(voidOwn)) }, func() {
		for i, a := range all {
			if w.follows(fenceOthers) {
				g.fences[i] = max(g.fences[i], a.op)
			}
			if w.follows(passClocks) {
				g.clock = max(g.clock, a.clock+1)
			}
		}
		g.keys = keys{}.with(share&(g.slots|g.released()), g.keys)
		if w.follows(endMoves) {
			g.in, g.out = move{}, move{}
		}
		g.unsure, g.slots, g.sources = false, 0, sources
		g.newVersion()
		w.note(g, "owns", share)
		w.gain(g, share)
	})
}
