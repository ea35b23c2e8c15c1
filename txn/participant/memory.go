package participant

// Footprint returns the memory that the state takes at this replica, without [Reader.Kept].
// Replicas differ in it, so no command may depend on it.
func (r *Reader) Footprint() int64 {
	return r.store.Memory() + int64(r.records)*memoryPerRecord + int64(r.locks.Size().Memory())
}

// Footprint returns the memory that the received parts take.
func (g *Staging) Footprint() int64 { return g.state.Footprint() }

// Kept returns the memory that only snapshots need.
func (r *Reader) Kept() int64 { return r.store.Kept() }

// Gaps returns the memory of the free slots for long values. [State.Tidy] frees it while there is
// no snapshot.
func (s *State) Gaps() int64 { return s.store.Gaps() }

// Tidy frees a little memory, and reports whether there is more to do. With compact it begins to
// close the gaps between all values.
func (s *State) Tidy(compact bool) (more bool) {
	if compact && !s.Dropped() {
		s.store.Compact()
	}
	return s.store.Tidy()
}

// DropKeys frees the keys and values. Nothing may read or write any before [State.Restore].
func (s *State) DropKeys() { s.store.Drop() }

// Dropped reports whether the state lacks its keys.
func (r *Reader) Dropped() bool { return r.store.Dropped() }

// Dropped reports whether the snapshot keeps keys in memory that its state has dropped. It is
// called where the state is changed.
func (n *Snapshot) Dropped() bool { return n.of.Dropped() }
