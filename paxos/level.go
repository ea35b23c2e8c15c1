package paxos

import (
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
)

// Feature levels. What a command in the log does may change only at a new feature level. The level
// of a group rises by a log entry, so all replicas change at the same point of the log. The core
// does not read entries. It has two tasks: it tells the leader to which level it may rise, and it
// keeps a replica out of a group whose level the replica does not know. That replica would apply
// entries in another way than the others.

// Levels are the feature levels of one replica.
type Levels struct {
	// Known is the newest level that the replica knows.
	Known wire.Level
	// Allowed is the newest level to which the replica lets its group rise.
	Allowed wire.Level
}

// groupLevel is what a replica knows about the feature level of its group.
type groupLevel struct {
	applied wire.Level // that of the applied state, see SetLevel
	// unknown is a level of the group that this replica does not know, or 0. A level never goes
	// back, so this replica stays out until another version of the program replaces it.
	unknown wire.Level
}

// SetLevel sets the feature level of the applied state. Recovering replicas are told.
func (c *Core) SetLevel(l wire.Level) {
	if l != c.level.applied {
		c.agenda.open()
		c.level.applied = l
	}
}

// KnowsLevel reports whether this replica may take part in a group of that feature level.
func (c *Core) KnowsLevel(l wire.Level) bool { return l <= c.cfg.Levels.Known }

// offered returns the newest feature level that this replica knows and allows.
func (l Levels) offered() wire.Level { return min(l.Known, l.Allowed) }

// CommonLevel returns the feature level to which the group may rise, or 0 if this replica does not
// lead. That is the newest one that all members know and allow. A member that is away may come back
// with an older version, so it keeps the level down.
//
// For [feature.Oldest] a majority is enough. The group does not serve below it, and one dead member
// must not lock the data in.
func (c *Core) CommonLevel() wire.Level {
	if !c.serving() {
		return 0
	}
	common := c.levelOfAll()
	knowsOldest := func(r ReplicaID) bool { return c.followers.level(r) >= feature.Oldest }
	if max(common, c.level.applied) < feature.Oldest && c.cfg.Levels.offered() >= feature.Oldest && c.members.majorityWithSelf(knowsOldest) {
		return feature.Oldest
	}
	return common
}

// levelOfAll returns the newest level that all members know and allow, or 0 if one is away.
func (c *Core) levelOfAll() wire.Level {
	if !c.followers.allReachable(c.now) {
		return 0
	}
	common := c.cfg.Levels.offered()
	for _, r := range c.members.others() {
		common = min(common, c.followers.level(r))
	}
	return common
}

// Leave gives up the state of this replica, because the log or a snapshot has a feature level that
// the replica does not know. The replica starts again, in a new incarnation. The other members then
// tell it the level, and it stays out.
func (c *Core) Leave() {
	c.agenda.open()
	c.end(Recovering)
}
