package engine

// Gaps is that of the state.
func (s *Saved) Gaps() int64 { return s.state.Gaps() }
