package paxos

import (
	"math"
	"slices"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos/times"
)

// configuration is the place of a replica in the changes of members: the members to which it
// belongs, and those that have followed them. It compares both with the metadata and the log. The
// core acts on the answers, in reconfigure.go and enter.go.
type configuration struct {
	// It only reads these.
	cfg       *Config
	members   *members
	formation *Formation

	// names and entered are those of the promise.
	names    []string
	entered  Claim
	settled  bool // a majority has entered this configuration
	followed bool // a majority is known to have followed a leader
	later    laterConfiguration
	reported Membership
}

// laterConfiguration is one that has begun after this replica's. The zero value is none.
type laterConfiguration struct {
	names     []string
	formation Formation
	vector    []Incarnation
	heard     Time
}

func (l *laterConfiguration) known() bool { return l.names != nil }

func (l *laterConfiguration) lists(name string) bool { return slices.Contains(l.names, name) }

// start returns the op with which the configuration began.
func (l *laterConfiguration) start() Op { return l.formation.Origin.Op }

func (f *configuration) membership() Membership {
	m := Membership{Epoch: f.formation.Epoch, Names: f.names, Self: f.cfg.Self, Publish: f.formation.Stage == Served && !f.unsettled() && !f.tentative()}
	if f.learner() {
		m.Self = Guest
	}
	return m
}

// tentative reports whether the group has formed for the first time, and only a minority may know
// that. If these disks are lost, the others have to form again, which a published group never does.
// That loses nothing: a leader serves no client before a majority follows it.
func (f *configuration) tentative() bool {
	return !f.followed && !f.members.alone() && f.formation.LossEpoch == 0 && f.formation.Epoch.Configuration() == 0
}

// noteFollowed notes that a majority has followed a leader: this replica is an established one, or
// an op is chosen.
func (f *configuration) noteFollowed(established bool, log *oplog) {
	f.followed = f.followed || f.formation.Stage == Served && (established || log.chosen > f.formation.Epoch.Base())
}

// report adds the membership to a Ready if it has changed.
func (f *configuration) report(out *Ready) {
	if m := f.membership(); !m.equal(&f.reported) {
		f.reported, out.Members = m, new(m)
	}
}

// learner reports whether this replica is a member of no configuration.
func (f *configuration) learner() bool { return f.cfg.Name != "" && f.names == nil }

// wanted reports whether the metadata makes this replica a member, now or later.
func (f *configuration) wanted() bool {
	d, name := f.cfg.Metadata, f.cfg.Name
	return slices.Contains(d.Members, name) || slices.Contains(d.Next, name) || slices.Contains(d.Wanted, name)
}

// foreign reports whether a message is none between two members of this replica's configuration.
func (f *configuration) foreign(m *Message) bool {
	if f.cfg.Name == "" || m.Acked {
		return false
	}
	return m.Sender == Guest || f.learner() || m.View.Epoch().Configuration() != f.formation.Epoch.Configuration() ||
		m.From != "" && slices.Index(f.names, m.From) != int(m.Sender)
}

// unsettled reports whether this replica's configuration began with a change, and a majority is not
// known to have entered it.
func (f *configuration) unsettled() bool {
	return f.formation.Origin.Op != 0 && !f.settled && f.cfg.Past.Epoch < f.formation.Epoch
}

// precedes reports whether this replica's configuration has ended if one that has served has an
// epoch and members. An attempt to begin a generation gives way only to published members. It may
// have succeeded, and its generation would then be the later one.
func (f *configuration) precedes(e Epoch, names []string) bool {
	own, published := f.formation.Epoch, f.cfg.Past.Epoch
	switch {
	case e < published:
		return false
	case f.learner():
		return e >= own && slices.Contains(names, f.cfg.Name)
	case e > own:
		return e.Configuration() != own.Configuration() || !slices.Equal(names, f.names)
	}
	return f.formation.Stage != Served && e == published && e.Configuration() > own.Configuration()
}

// superseded reports whether the metadata has a later configuration than this replica's.
func (f *configuration) superseded() bool {
	return f.cfg.Name != "" && f.cfg.Past.Served && f.precedes(f.cfg.Past.Epoch, f.cfg.Metadata.Members)
}

// outdated reports whether this replica knows that its configuration has ended.
func (f *configuration) outdated() bool { return f.later.known() || f.superseded() }

// asksLeader reports whether the metadata asks the leader for other members or another leader.
func (f *configuration) asksLeader() bool {
	d := f.cfg.Metadata
	return f.cfg.Name != "" && (d.Next != nil || d.Leader != "" && d.Leader != f.cfg.Name)
}

// changes reports whether this replica has a part in a change of members.
func (f *configuration) changes(leads bool) bool {
	return f.outdated() || f.unsettled() || f.cfg.Name != "" && f.tentative() || leads && f.asksLeader()
}

// noteLater remembers the latest configuration of which a notice has told.
func (f *configuration) noteLater(now Time, k *contact) {
	if e := k.Formation.Epoch; k.Formation.Stage == Served && e >= f.later.formation.Epoch && f.precedes(e, k.Names) {
		f.later = laterConfiguration{k.Names, k.Formation, k.Vector, now}
	}
}

// named reports whether the later configuration began with this replica's disk.
func (f *configuration) named() bool {
	l := &f.later
	return l.start() != 0 && l.lists(f.cfg.Name) && l.formation.Epoch.Generation() == f.formation.Epoch.Generation() &&
		l.formation.bootstrapNode(ReplicaID(slices.Index(l.names, f.cfg.Name)), f.formation.DiskID)
}

// planned returns the members that are to follow the present ones, or nil.
func (f *configuration) planned() []string {
	d := f.cfg.Metadata
	if d.Next == nil || f.cfg.Past.Epoch != f.formation.Epoch || !slices.Equal(d.Members, f.names) || slices.Equal(d.Next, f.names) {
		return nil
	}
	return d.Next
}

// joining returns the nodes that the metadata adds in the next step.
func (f *configuration) joining() []string {
	return slices.DeleteFunc(slices.Clone(f.cfg.Metadata.Next), func(name string) bool { return slices.Contains(f.names, name) })
}

// isStep reports whether one change leads to some members. A majority of the present ones stays, so
// that every cold start of this configuration needs a replica that would know of the next one.
func (f *configuration) isStep(next []string) bool {
	if len(next) == 0 || f.formation.Epoch.Configuration() == math.MaxUint16 {
		return false
	}
	_, ok := membersNamed(next, next[0])
	return ok && f.members.majority(func(r ReplicaID) bool { return slices.Contains(next, f.names[r]) })
}

// changeAt returns the change that ends this replica's configuration at an op, or nil.
func (f *configuration) changeAt(log *oplog, op Op) *reconfigure {
	var b Batch
	r := new(reconfigure)
	if f.names == nil || DecodeBatch(log.body(op), &b) != nil || len(b.Reconfigure) == 0 || wire.DecodeValue(b.Reconfigure, r) != nil {
		return nil
	}
	if n := len(r.Names); r.Origin.Op != op || r.Origin.View.Epoch() != f.formation.Epoch || !f.isStep(r.Names) ||
		len(r.Disks) != n || len(r.Vector) != n || int(r.Origin.Leader) >= n {
		return nil
	}
	return r
}

// lastChange returns the change with which the log ends, or nil.
func (f *configuration) lastChange(log *oplog) *reconfigure { return f.changeAt(log, log.last()) }

// stayers returns the named disk of each member, or 0, if the log ends with a change.
func (f *configuration) stayers(log *oplog) (disks []uint64) {
	if r := f.lastChange(log); r != nil {
		for _, name := range f.names {
			disks = append(disks, r.diskOf(name))
		}
	}
	return disks
}

// noteChosen remembers the configuration that begins with a change.
func (f *configuration) noteChosen(now Time, r *reconfigure) {
	next := Formation{Epoch: f.formation.Epoch + 1, LossEpoch: f.formation.LossEpoch, Stage: Served, Members: r.Disks, Origin: r.Origin}
	f.later = laterConfiguration{r.Names, next, r.Vector, now}
}

// preferredLeader returns a list of the member to which the metadata wants this leader to transfer
// the leadership, or nil.
func (f *configuration) preferredLeader(ledFor Duration) []string {
	d := f.cfg.Metadata
	if d.Leader == f.cfg.Name || !slices.Contains(f.names, d.Leader) || d.Next != nil && !slices.Contains(d.Next, d.Leader) ||
		!d.Undisputed && ledFor < times.SettleElections*f.cfg.Timing.Election {
		return nil
	}
	return []string{d.Leader}
}

// numberOf returns the number of the member on a node.
func (f *configuration) numberOf(name string) ReplicaID {
	return ReplicaID(slices.Index(f.names, name))
}
