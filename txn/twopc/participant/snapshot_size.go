package participant

// SnapshotBytes returns about how long the stream of a snapshot of the present state is.
func (r *Reader) SnapshotBytes() int64 {
	const perVersion, perRecord = 32, 64 // for the position, the time and the encoding
	s := r.store.Stats()
	return s.Bytes + int64(s.Versions)*perVersion + int64(r.records)*perRecord +
		int64(r.locks.Size().Memory()) + r.history.Bytes()
}
