package paxos

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// Stage tells how far the formation of a group has come, according to one replica's disk.
type Stage uint8

const (
	// Unformed: the disk is new, or the group is forming again.
	Unformed Stage = iota
	// Formed: this replica has learned from all others that none has served. The group may begin to
	// serve with these disks at any time.
	Formed
	// Served: the group may have served. A replica that starts in this stage has lost its state and
	// must recover.
	Served
)

func (s Stage) String() string {
	return nameOf("Stage", s, []string{Unformed: "unformed", Formed: "formed", Served: "served"})
}

// Formation is the part of a promise that identifies the disk and the generation of the group that
// it belongs to.
type Formation struct {
	// DiskID is a random number, drawn when the disk is first written. It distinguishes a disk from
	// the one that it replaces.
	DiskID uint64
	// Epoch is the first one of the generation.
	Epoch Epoch
	// LossEpoch is the last epoch that began because an operator accepted a loss of data, or 0. The
	// state of older epochs is void.
	LossEpoch Epoch
	Stage     Stage
	// Members are the disk IDs of all replicas, by replica, since the stage is Formed. These
	// replicas are the bootstrap nodes. A bootstrap node that has not served in this epoch has
	// acknowledged nothing in it.
	Members []uint64
	// Layout is the [Config.Layout] of the replica, or 0.
	Layout uint64
	// Source names the copy with which the group begins after a loss. The zero Source is none.
	Source Source
	// Origin is the change of members with which the epoch began, if it did. The named disks are
	// then the bootstrap nodes.
	Origin Origin
}

// ErrOtherLayout is returned if a group has served with another layout of the cluster than the
// configured one.
var ErrOtherLayout = errors.New("paxos: the layout of the cluster cannot be changed")

// bootstrapNode reports whether the disk is one of those with which the group was formed.
func (ch *Formation) bootstrapNode(r ReplicaID, diskID uint64) bool {
	return len(ch.Members) > int(r) && ch.Members[r] == diskID
}

// sameAttempt reports whether two disks are being formed in the same epoch and with the same
// initial state.
func (ch *Formation) sameAttempt(other *Formation) bool {
	return ch.Epoch == other.Epoch && ch.Source == other.Source
}

// sameGroup reports whether two disks belong to the same group.
func (ch *Formation) sameGroup(other *Formation) bool {
	return ch.sameAttempt(other) && slices.Equal(ch.Members, other.Members)
}

// newerThan reports whether f is a later state of the same disk than other.
func (ch *Formation) newerThan(other *Formation) bool {
	switch {
	case ch.DiskID != other.DiskID || ch.LossEpoch != other.LossEpoch:
		return false
	case ch.Stage == Served || other.Stage == Served:
		return other.Stage != Served // a bootstrap node returns from attempts in later epochs to the group that serves
	case ch.Epoch != other.Epoch:
		return ch.Epoch > other.Epoch
	}
	return ch.Stage > other.Stage
}

// attempt returns the formation with which the same disk forms again, after an attempt that can no
// longer succeed.
func (ch *Formation) attempt(e Epoch, source Source) Formation {
	return Formation{DiskID: ch.DiskID, Epoch: e, LossEpoch: ch.LossEpoch, Layout: ch.Layout, Source: source}
}

// disregards reports whether a replica must not act on the formation of another one. It is Formed,
// so its attempt may have succeeded, and the other one is no participant. That one could lead it
// away, to an attempt with other participants.
func (ch *Formation) disregards(from ReplicaID, theirs *Formation) bool {
	return ch.Stage == Formed && ch.Source.absent(from) && theirs.LossEpoch <= ch.Epoch &&
		(theirs.Stage != Served || theirs.Epoch < ch.Epoch)
}

// valid reports whether the formation can belong to a group of these members.
func (ch *Formation) valid(m *members) bool {
	disks := 0
	if ch.Stage > Unformed {
		disks = m.size()
	}
	return ch.DiskID != 0 && ch.Stage <= Served && ch.LossEpoch <= ch.Epoch && len(ch.Members) == disks && m.has(ch.Source.Replica) &&
		!m.isMajority(bits.OnesCount16(ch.Source.Absent)) &&
		m.has(ch.Origin.Leader)
}

// NextIncarnation returns the promise with which a replica starts that finds p on its disk. The
// caller must sync it before the replica sends anything. The incarnation rises if the replica may
// have promised or acknowledged something since its last start. While its group is forming it does
// neither. It then keeps the incarnation, because the other members may already count it under that
// number.
func (p Promise) NextIncarnation() Promise {
	if p.Formation.Stage == Served || p.Incarnation == 0 || p.Replica == Guest {
		p.Incarnation++
	}
	return p
}

// validate returns an error if the promise does not fit the configuration.
func (p *Promise) validate(cfg *Config, m *members) error {
	ch := &p.Formation
	switch {
	case p.Incarnation == 0 || p.Replica != cfg.Self || p.Group != cfg.Group || p.Cluster != cfg.Cluster:
		return fmt.Errorf("paxos: the promise %+v does not belong to replica %d of shard %d in cluster %x",
			*p, cfg.Self, cfg.Group, uint64(cfg.Cluster))
	case len(p.Vector) != 0 && len(p.Vector) != m.size():
		return fmt.Errorf("paxos: the promise %+v is inconsistent", *p)
	case ch.Stage > Unformed && len(ch.Members) != m.size():
		return fmt.Errorf("paxos: shard %d was formed with %d replicas, but %d are configured: the nodes of a shard cannot be changed, restore the configuration",
			p.Group, len(ch.Members), m.size())
	case ch.Stage == Served && layoutsDiffer(ch.Layout, cfg.Layout):
		return fmt.Errorf("%w: the data directory says that shard %d has served with other values of shards, replicas, nodes or placement: restore the configuration; "+
			"for a new cluster, empty the data directories of all nodes",
			ErrOtherLayout, p.Group)
	case ch.DiskID != 0 && !ch.valid(m), ch.DiskID == 0 && ch.Stage != Unformed,
		ch.Stage == Served && p.View.Epoch() != ch.Epoch:
		return fmt.Errorf("paxos: the promise %+v is inconsistent", *p)
	}
	return nil
}

// layoutsDiffer reports whether two layouts are known and different.
func layoutsDiffer(a, b uint64) bool { return a != 0 && b != 0 && a != b }

// hasOtherLayout reports whether the sender's layout of the cluster differs from this replica's.
// Its messages are then ignored, because keys would have two owners. It still gets an answer, so
// that it detects the difference, too.
func (c *Core) hasOtherLayout(m *Message, theirs *Formation) bool {
	if !layoutsDiffer(theirs.Layout, c.cfg.Layout) {
		c.otherLayout[m.Sender] = false
		return false
	}
	c.ignore(IgnoredOtherLayout)
	if !c.otherLayout[m.Sender] {
		c.otherLayout[m.Sender] = true
		c.out.OtherLayout = append(c.out.OtherLayout, m.Sender)
	}
	return true
}

// save writes the current promise to disk.
func (c *Core) save() {
	c.formation.Layout = c.cfg.Layout
	c.out.Persist = &Promise{Cluster: c.cfg.Cluster, Group: c.cfg.Group, Replica: c.cfg.Self,
		Incarnation: c.incarnation, View: c.promised, Formation: c.formation, Bootstrap: c.bootstrap,
		Names: c.conf.names, Entered: c.conf.entered, BlankIn: c.blankStart.in}
	if c.conf.learner() {
		c.out.Persist.Replica = Guest
	}
	if c.cfg.Journal && c.formation.Stage == Served {
		c.out.Persist.Vector = slices.Clone(c.vector)
	}
}

// Form asks how far the group has been formed. It commits nobody to anything. Replicas answer it in
// every status and whatever the incarnation of the sender, because a replica with a new disk does
// not know its incarnation yet.
type Form struct {
	Nonce     uint64
	Formation Formation
}

// FormReply answers a [Form]. Header.View is the promised view.
type FormReply struct {
	Nonce     uint64
	Formation Formation
	Status    Status
	// Copying: the sender is recovering and has found a log to copy.
	Copying bool
	Vector  []Incarnation
	// Copy describes the state that the sender holds. NewDisk: the sender's disk replaces a lost
	// one, which may have held a higher promise.
	Copy    Copy
	NewDisk bool
	// Proposals are the commands that the sender has recorded in the view of its copy. They are
	// sent while a group forms that continues from a copy.
	Proposals [][]byte
	// Stayers is set if the copy ends with a change of members. It has the named disk of each
	// member that stays, and 0 for the other members.
	Stayers []uint64
	// Blank: the sender has no copy because its disk has held no entry of this generation.
	Blank bool
}

var (
	formBody      = wire.Define[Form](wire.KindForm)
	formReplyBody = wire.Define[FormReply](wire.KindFormReply)
)
