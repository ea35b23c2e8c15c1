package paxos

import "github.com/anodekv/anode/internal/wire"

// A group that has served never forms again by itself. If all of its disks were replaced, no
// replica remembers that it has served, and formation would succeed with an empty log. So the owner
// of a core tells it what others know about the group. A replica that is told of a generation that
// nobody has given up does not complete the first round of formation. One such replica is enough,
// because formation needs all. It still joins as soon as it finds a replica that has served.
// Otherwise the group is lost, and an operator decides as after any other loss.

// Past is what is known about a group outside of its replicas. The zero Past is nothing.
type Past struct {
	// Served: the group has served, or may have. Epoch is the last one in which it is known to
	// have.
	Served bool
	Epoch  Epoch
}

// generationJump is how many generations a group skips if no disk of it is left. Those who
// remember the group may have been down during its last generations.
const generationJump = 64

// SetPast replaces [Config.Past].
func (c *Core) SetPast(p Past) {
	c.agenda.open()
	c.cfg.Past = p
	if c.status == Forming && !c.barred() {
		c.loss.conclude(c.now, false)
	}
}

// barred reports whether this replica must not form the group, because that would give up a
// generation without a decision. A replica that is Formed began its attempt before the group
// served, so the attempt is the one that the past tells of.
func (c *Core) barred() bool {
	past := orphanage{c}.past()
	served := past.Served || c.formation.Epoch.Configuration() > 0
	return served && c.formation.Stage == Unformed && c.formation.LossEpoch <= past.Epoch
}

// nextEpoch returns the epoch in which the group begins again: one above all that it is known to
// have had. It returns false if there is none.
func (c *Core) nextEpoch() (Epoch, bool) {
	last := max(c.formation.Epoch, orphanage{c}.past().Epoch)
	if g := last.Generation(); c.barred() && g < wire.LastGeneration-generationJump {
		return (g + generationJump).Epoch() | Epoch(last.Configuration()), true
	}
	return last.Next()
}
