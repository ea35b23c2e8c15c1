package paxos

import (
	"fmt"
	"slices"
)

// Guest stands for a replica number between replicas that share no configuration: learners, and
// members of different configurations. They know each other by the names of their nodes, see
// [Message.From] and [Envelope.Node].
const Guest ReplicaID = 0xFFFD

// Metadata is what the node of a replica knows about the group. Logs decide, and the metadata
// only reports: it may be behind the replica, or ahead of it. The core does not modify the lists,
// and neither may its owner.
type Metadata struct {
	// Members are the nodes of the published configuration, by replica number. Its epoch is the
	// epoch of [Past], which is set at the same time.
	Members []string
	// Next are the members that are to follow the published ones, or nil. A majority must stay.
	Next []string
	// Wanted are the members at the end of all steps. A learner stays while it is among them.
	Wanted []string
	// Leader is the member that is to lead, or "" for any. As long as it is set, any other leader
	// transfers leadership to that member when it is in step, and is not degraded or Urgent is set.
	Leader string
	Urgent bool
	// Undisputed: no other node names another Leader, so a new leader need not wait for metadata.
	Undisputed bool
}

// SetMetadata replaces [Config.Past] and [Config.Metadata]. The node's disk must have both.
func (c *Core) SetMetadata(p Past, d Metadata) {
	if p.Epoch != c.cfg.Past.Epoch {
		c.guests.publishedAt = c.now
	}
	c.cfg.Metadata = &d
	c.SetPast(p)
}

// Membership is the configuration to which a replica belongs.
type Membership struct {
	Epoch Epoch
	// Names are the nodes of the members by replica number, and Self is this replica's number. A
	// learner has no names, and its number is [Guest]. Names must not be modified.
	Names []string
	Self  ReplicaID
	// Publish: the configuration has begun, with a majority of its members. Only then may the
	// metadata have it.
	Publish bool
}

func (m *Membership) equal(o *Membership) bool {
	return m.Epoch == o.Epoch && m.Self == o.Self && m.Publish == o.Publish && slices.Equal(m.Names, o.Names)
}

// Membership returns the present configuration. Ready also reports it whenever it changes.
func (c *Core) Membership() Membership { return c.conf.membership() }

// place finds the members of a replica that has a name, and completes its configuration and its
// promise. A learner is the only replica of a group that never serves.
func (c *Config) place(p *Promise) error {
	if c.Name == "" {
		p.Names = nil
		return nil
	}
	published, own := c.Past.Epoch.Configuration(), p.Formation.Epoch.Configuration()
	if len(p.Names) == 0 && p.Replica != Guest && published > 0 {
		// An older version wrote it, and the members have changed since.
		*p = Promise{Cluster: p.Cluster, Group: p.Group, Incarnation: p.Incarnation, Bootstrap: p.Bootstrap}
	}
	switch i := slices.Index(c.Metadata.Members, c.Name); {
	case p.Formation.DiskID == 0 && i < 0:
		p.Replica, p.Formation.Epoch, p.View = Guest, c.Past.Epoch, c.Past.Epoch.First()
	case p.Formation.DiskID == 0:
		p.Replica, p.Formation.Epoch, p.Names = ReplicaID(i), Epoch(published), c.Metadata.Members
	case p.Replica != Guest && published == 0 && own == 0:
		p.Names = c.Metadata.Members
	}
	names := p.Names
	if p.Replica == Guest {
		names, p.Names, p.Replica = []string{c.Name}, nil, 0
	}
	m, ok := membersNamed(names, c.Name)
	if !ok {
		return fmt.Errorf("paxos: node %s cannot be a member of shard %d, whose members are %q: give every node its own data directory", c.Name, c.Group, names)
	}
	c.setMembers(&m)
	return nil
}

// SetKeep replaces [Limits.KeepBytes] and [Limits.PinBytes].
func (c *Core) SetKeep(keepBytes, pinBytes int) {
	c.agenda.open()
	c.cfg.Limits.KeepBytes, c.cfg.Limits.PinBytes = max(keepBytes, 0), max(pinBytes, 0)
	c.cfg.Limits.setDefaults()
}
