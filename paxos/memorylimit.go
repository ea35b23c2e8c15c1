package paxos

// SetMemoryLimit sets how many bytes the group's data may take on this replica's node; 0 is no
// limit. A follower reports its limit to the leader.
func (c *Core) SetMemoryLimit(limit int64) { c.memoryLimit = limit }

// MemoryLimit returns the lowest limit in the group and the replica that has set it, as far as this
// replica knows; 0 is no limit. Only a leader knows the limits of others. The limit of a follower
// that does not answer stays in force, because the follower will need room for the data when it is
// back.
func (c *Core) MemoryLimit() (limit int64, of ReplicaID) {
	limit, of = c.memoryLimit, c.cfg.Self
	if !c.leads() {
		return limit, of
	}
	for _, r := range c.members.all() {
		if m := c.followers.memoryLimit(r); m > 0 && (limit == 0 || m < limit) {
			limit, of = m, r
		}
	}
	return limit, of
}

// SetRoom sets how many bytes this replica's node has for a snapshot and the entries after it; 0 is
// no limit. Requests for the log report it, because a replica that copies a log sends no echoes.
// Unlike the memory limit, it does not restrict the group's data.
func (c *Core) SetRoom(room int64) { c.xfer.setRoom(room) }

// RoomOf returns the room that a replica has reported last, or 0.
func (c *Core) RoomOf(r ReplicaID) int64 { return c.rooms[r] }
