package paxos

// learnIncarnation records that a replica has restarted, and voids what its earlier incarnations
// have sent.
func (c *Core) learnIncarnation(r ReplicaID, i Incarnation) {
	if i <= c.vector[r] {
		return
	}
	c.vector[r] = i
	c.change.forget(r)
	c.recovery.forget(r)
	c.followers.forget(r)
	c.reads.forget(r)
	c.leases.forget(r)
	c.stopping.forget(r)
	c.rearmAfterRestart(r)
	if c.cfg.Journal && c.formation.Stage == Served {
		c.save() // a restart must not forget it
	}
}

// learnVector merges the incarnations that another replica knows. It reports whether the vector is
// valid.
func (c *Core) learnVector(v []Incarnation) bool {
	if len(v) != c.members.size() {
		c.ignore(IgnoredMalformed)
		return false
	}
	for r, i := range v {
		if ReplicaID(r) != c.cfg.Self {
			c.learnIncarnation(ReplicaID(r), i)
		} else {
			c.learnOwnIncarnation(i)
		}
	}
	return true
}
