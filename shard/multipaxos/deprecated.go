package multipaxos

// SetAdopt has no effect.
//
// Deprecated: Frames are copied.
func (*Engine) SetAdopt(func(body []byte) []byte) {}
