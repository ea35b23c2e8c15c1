package client

// Stats counts what a [Client] has done since it was opened. An operation is one read, one page of
// a scan, or one commit. So a transaction consists of several.
type Stats struct {
	// Operations counts finished operations, and InFlight those that have begun and not finished.
	Operations uint64
	InFlight   int
	// Conflicts counts commits that failed because of another transaction. Retries counts how often
	// a transaction was retried for that reason.
	Conflicts uint64
	Retries   uint64
	// UnknownOutcomes counts commits that may or may not have taken effect; see
	// [ErrOutcomeUnknown].
	UnknownOutcomes uint64
	// Withdrawn counts the transactions over several shards that the client has taken back, because
	// a shard did not vote or the context ended.
	Withdrawn uint64
	// Merged counts transactions that were committed together with transactions of other callers.
	Merged uint64
	// HotCommits counts the commits over several shards that went to the shard of a hot key last,
	// to take no lock there. Pipelined counts the committed attempts that began with an uncommitted
	// value.
	HotCommits, Pipelined uint64
	// ShortReads counts the reads, pages and validations for which the client has asked the
	// followers itself, which saves a round trip: the fast path. LongReads counts the reads on the
	// slow path. Neither counts snapshot reads. A read counts once for each shard, or for each key
	// if it shares its request with other reads.
	ShortReads, LongReads uint64
	// CachedReads counts the reads among both that the kernel of a leader has answered.
	CachedReads uint64
}

// Stats returns the counters of the client.
func (c *Client) Stats() Stats {
	s := c.conn.Stats()
	return Stats{
		Operations: s.Operations, InFlight: s.InFlight,
		Conflicts: s.Conflicts, Retries: c.retries.Load(), UnknownOutcomes: s.UnknownOutcomes,
		Merged: s.Shared.Commits, ShortReads: s.Coordinator.FastReads, LongReads: s.Coordinator.SlowReads,
		HotCommits: s.Coordinator.Last, Pipelined: c.pipelined.Load(), Withdrawn: s.Coordinator.Withdrawn,
		CachedReads: s.Coordinator.CachedReads,
	}
}
