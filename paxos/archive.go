package paxos

// A log in memory holds a moment of writes. The journal holds far more, so a replica that lags gets
// older entries from there. They are chosen, and therefore the same at all members and in all
// views. If the journal cannot deliver them, the replica gets a snapshot.

// Archive has the chosen entries that a log has dropped from memory. Its methods never wait.
type Archive interface {
	// Oldest returns the op after which it has all entries, within a room of so many bytes. The op
	// rises when entries turn out to be damaged or gone.
	Oldest(room int) Op
	// Bytes returns about how large the entries after an op are, up to the end of the log.
	Bytes(after Op) int
	// Entries returns some of the entries after an op, up to a later op that is chosen and in the
	// journal. It returns none while it reads them; the reader then retries.
	Entries(reader ReplicaID, after, upTo Op) [][]byte
}

// oldest returns the op after which all entries can be sent.
func (l *oplog) oldest() Op { return l.base - l.archived }

// noteArchive finds out how far the archive extends a log. Unless the log is recorded, the
// journal may end with entries that were never chosen.
func (t *tracker) noteArchive(log *oplog, recorded bool) {
	if log.archived = 0; t.archive != nil && recorded {
		log.archived = log.base - min(log.base, t.archive.Oldest(t.absenceRoom))
	}
}

// archiveRoom returns how many bytes of entries a replica can get from the archive.
func (t *tracker) archiveRoom() int {
	if t.archive == nil {
		return 0
	}
	return t.absenceRoom
}

// bytesAfter is [oplog.bytesAfter]. The entries in memory tell little about the size of older ones.
func (t *tracker) bytesAfter(op Op, log *oplog) int {
	if op < log.base && t.archive != nil {
		return t.archive.Bytes(op)
	}
	return log.bytesAfter(op)
}

// size returns the length of an entry, or an estimate if only the archive has it.
func (t *tracker) size(op Op, log *oplog) int {
	if op <= log.base {
		return t.bytesAfter(op-1, log) / int(log.last()-op+1)
	}
	return len(log.at(op))
}

// after returns a log with the next entries after op, which must not be below [oplog.oldest]. It
// returns nil while the archive reads them.
func (t *tracker) after(r ReplicaID, op Op, log *oplog) *oplog {
	if op >= log.base {
		return log
	}
	if bodies := t.archive.Entries(r, op, log.base); len(bodies) > 0 {
		return &oplog{base: op, bodies: bodies}
	}
	return nil
}
