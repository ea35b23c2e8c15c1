package mvcc

// hiding is about the keys that a store holds for another shard.
type hiding struct {
	is func(key []byte) bool // nil if there are none
	// overdue are hidden keys that [Store.Due] has met. They are in no tree of expiries, so that it
	// need not pass them again. No result depends on which ones it has met.
	overdue map[string]struct{}
}

func (h *hiding) has(key []byte) bool { return h != nil && h.is != nil && h.is(key) }

// Hide makes [Store.Due] and [Reader.ChangedIn] pass over some keys. nil hides none.
func (s *Store) Hide(hidden func(key []byte) bool) {
	s.hidden.is = hidden
	for key := range s.hidden.overdue {
		if !s.hidden.has([]byte(key)) {
			s.addExpiry(s.get([]byte(key)))
		}
	}
}

// setAside takes hidden keys out of the trees of expiries.
func (s *Store) setAside(overdue []*chain) {
	for _, c := range overdue {
		if s.hidden.overdue == nil {
			s.hidden.overdue = map[string]struct{}{}
		}
		tree, e := s.expiryOf(c)
		tree.Delete(e)
		s.hidden.overdue[string(c.key())] = struct{}{}
	}
}

// Remove removes all versions of a key without a trace: the floor and the horizon stay. Nobody may
// depend on the key's past.
func (s *Store) Remove(key []byte) {
	c, floor := s.get(key), s.floor
	if c == nil {
		return
	}
	for c = s.ownChain(c); c != nil; {
		c = s.undo(c)
	}
	s.floor = floor
}
