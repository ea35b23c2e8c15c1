package leader

// SetAdopt has no effect.
//
// Deprecated: Frames are copied.
func (*Leader) SetAdopt(func(body []byte) []byte) {}
