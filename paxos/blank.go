package paxos

// A replica is blank while its disk has held no entry of a generation that began empty. An empty
// journal does not prove that, because it may have replaced lost files. So the promise names the
// last incarnation that began blank. The next one is blank if it finds a journal without entries
// and without damage. An incarnation that finds no journal breaks the chain.

// blankStart is the incarnation if it has begun blank, or else 0.
type blankStart struct{ in Incarnation }

// blank reports whether this replica knows that its disk has held no entry of this generation.
func (c *Core) blank() bool {
	return c.blankStart.in == c.incarnation && c.formation.Stage == Served && c.log.last() == c.generation().Base()
}

// resume continues the chain at a start.
func (b *blankStart) resume(c *Core, before Incarnation) {
	if c.formation.Epoch == 0 {
		before = max(before, 1) // old promise files name none
	}
	s := c.cfg.Saved
	if c.formation.Stage == Served && before+1 == c.incarnation && s != nil && !s.Damaged && s.last() == s.last().Generation().Base() {
		b.in = c.incarnation
		c.save()
	}
}
