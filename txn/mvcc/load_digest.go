package mvcc

// LoadDigest changes the hash as [Store.Load] does, and keeps nothing. So a new store can verify a
// snapshot without the memory for it. The store is of no other use afterwards.
func (s *Store) LoadDigest(key []byte, v *Version) { s.sum += s.digest(key, v) }
