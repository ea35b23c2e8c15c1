package paxos

// A member that returns after a restart lacks far less than the whole state. So the others keep the
// entries that it has missed, as long as these fit into a room that the owner sets. Followers keep
// them, too, because one of them may lead by then. They know from heartbeats what each member
// holds. With an [Archive], the room is there, and takes no memory.
//
// Nobody slows down for an absent member. When the room is used up, the log shrinks to its usual
// size, and the member gets a snapshot.

// SetAbsenceRoom sets how many bytes of log may be kept for members that are away or behind. It
// should be less than a snapshot takes. With 0, only the [Limits] count.
func (c *Core) SetAbsenceRoom(bytes int) { c.followers.setAbsenceRoom(bytes) }

func (t *tracker) setAbsenceRoom(bytes int) { t.absenceRoom = bytes }

// missedAfter returns the op after which the log is kept for other members, and the room for that.
// Half of a usual log before their claims stays, too: after a restart, a member asks for all that
// it does not know to be chosen, and a power loss takes its newest entries.
func (t *tracker) missedAfter(known *claims, log *oplog) (op Op, room int) {
	op = log.delivered
	if t.archive != nil {
		return op, 0
	}
	entries := int(log.delivered - log.base)
	if entries == 0 || !t.fitsAbsenceRoom(entries, log.kept) {
		return op, 0
	}
	average := log.kept / entries
	margin := Op(min(t.limits.KeepBytes/average, t.limits.KeepEntries) / 2)
	for _, r := range t.members.others() {
		if held := known[r].Op; held >= log.base {
			op = min(op, held-min(held, margin))
		}
	}
	return op, t.absenceRoom
}

// fitsAbsenceRoom counts small entries as larger ones, because a burst has a limited number of
// them. Otherwise they would take much longer to send than a snapshot.
func (t *tracker) fitsAbsenceRoom(entries, bytes int) bool {
	return bytes <= t.absenceRoom && entries <= t.absenceRoom/lagEntryBytes
}
