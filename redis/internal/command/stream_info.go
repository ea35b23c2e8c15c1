package command

var xinfoArities = map[string]int{"stream": -3, "groups": 3, "consumers": 4}

func xinfo(c *call) {
	sub := c.subcommandOf(xinfoArities)
	if sub == "help" {
		c.w.Lines("XINFO <subcommand> describes a stream:",
			"STREAM <key> [FULL [COUNT <n>]]", "GROUPS <key>", "CONSUMERS <key> <group>", "HELP")
		return
	}
	switch s := c.stream(c.key(2)); {
	case !s.stored:
		fail(errNoSuchKey)
	case sub == "groups":
		s.describeGroups()
	case sub == "consumers":
		s.namedGroup().describeConsumers()
	case len(c.args) == 3:
		s.describe()
	case len(c.args) == 4 && c.word(3) == "full":
		s.describeFully(-1)
	case len(c.args) == 6 && c.word(3) == "full" && c.word(4) == "count":
		s.describeFully(c.int(5))
	default:
		c.failSubcommand()
	}
}

// labelInt writes a key of a map and its value.
func (c *call) labelInt(label string, n int64) {
	c.w.BulkString(label)
	c.w.Int(n)
}

// describeRoot begins a map with the fields of the root, to which the caller adds some more.
func (s *stream) describeRoot(more int) {
	c := s.c
	c.w.Map(7 + more)
	c.labelInt("length", s.Count)
	c.labelInt("radix-tree-keys", s.Count) // each entry has a key, and there is no tree
	c.labelInt("radix-tree-nodes", 0)
	c.w.BulkStrings("last-generated-id", s.Last.String())
	c.w.BulkStrings("max-deleted-entry-id", s.MaxDeleted.String())
	c.labelInt("entries-added", s.Added)
	c.w.BulkStrings("recorded-first-entry-id", s.Oldest.String())
}

func (s *stream) describe() {
	c := s.c
	s.describeRoot(3)
	c.labelInt("groups", s.Groups)
	if s.Count > 0 {
		s.prefetch(s.ends(s.Entries(), s.Oldest, s.Last)...)
	}
	for i, label := range []string{"first-entry", "last-entry"} {
		c.w.BulkString(label)
		if entries := s.slice(minID, maxID, i == 1, 1); len(entries) > 0 {
			c.replyEntry(entries[0])
		} else {
			c.w.Null()
		}
	}
}

// describeFully is XINFO STREAM FULL. Each of its lists has up to limit items.
func (s *stream) describeFully(limit int64) {
	if limit < 0 {
		limit = 10
	}
	c, groups := s.c, s.groups()
	s.describeRoot(2)
	c.w.BulkString("entries")
	c.replyEntries(s.slice(minID, maxID, front, limit))
	c.w.BulkString("groups")
	c.w.Array(len(groups))
	for _, g := range groups {
		c.w.Map(7)
		c.w.BulkStrings("name", g.name)
		g.describeProgress()
		c.labelInt("pel-count", g.Pending)
		g.describeDeliveries(g.Deliveries(), limit)
		members := g.members()
		c.w.BulkString("consumers")
		c.w.Array(len(members))
		for _, m := range members {
			c.w.Map(4)
			c.w.BulkStrings("name", m.name)
			c.labelInt("seen-time", m.Seen)
			c.labelInt("pel-count", m.Pending)
			g.describeDeliveries(g.DeliveriesTo(m.name), limit)
		}
	}
}

func (g *group) describeDeliveries(prefix string, limit int64) {
	c, ids := g.s.c, g.remember(g.deliveries(prefix, minID, maxID, limit))
	c.w.BulkString("pending")
	c.w.Array(len(ids))
	for _, id := range ids {
		d := g.pending[id]
		if prefix == g.Deliveries() {
			c.w.Array(4)
			c.replyID(id)
			c.w.BulkString(d.Consumer)
		} else {
			c.w.Array(3)
			c.replyID(id)
		}
		c.w.Int(d.Time)
		c.w.Int(d.Count)
	}
}

func (s *stream) describeGroups() {
	c, groups := s.c, s.groups()
	c.w.Array(len(groups))
	for _, g := range groups {
		c.w.Map(6)
		c.w.BulkStrings("name", g.name)
		c.labelInt("consumers", g.Consumers)
		c.labelInt("pending", g.Pending)
		g.describeProgress()
	}
}

// describeProgress writes three keys of a map.
func (g *group) describeProgress() {
	s, c, read := g.s, g.s.c, g.Read
	ifKnown := func(label string, n int64) {
		if c.w.BulkString(label); read == unknown {
			c.w.Null()
		} else {
			c.w.Int(n)
		}
	}
	c.w.BulkStrings("last-delivered-id", g.Delivered.String())
	ifKnown("entries-read", read)
	if s.Added == 0 || read == unknown || s.hasGapFrom(g.Delivered) {
		read = s.addedUpTo(g.Delivered)
	}
	ifKnown("lag", s.Added-read)
}

func (g *group) describeConsumers() {
	c, members, now := g.s.c, g.members(), g.s.now()
	c.w.Array(len(members))
	for _, m := range members {
		c.w.Map(3)
		c.w.BulkStrings("name", m.name)
		c.labelInt("pending", m.Pending)
		c.labelInt("idle", idleSince(m.Seen, now))
	}
}
