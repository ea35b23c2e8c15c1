package paxos

import (
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// formPoll is a round of [Form] requests to all other replicas. The zero formPoll is none.
type formPoll struct {
	nonce    uint64
	repeatAt Time
	answers  formAnswers
	// askedBack holds the nonce of each replica's last request that was answered with a request.
	askedBack [wire.MaxReplicas]uint64
}

// formAnswers has an answer of each other replica, or nil.
type formAnswers [wire.MaxReplicas]*formAnswer

// formAnswer is a [FormReply] with the fields of its header.
type formAnswer struct {
	FormReply
	view        View
	incarnation Incarnation
}

// sameAs reports whether two answers of a replica have the same content.
func (a *formAnswer) sameAs(other *formAnswer) bool {
	return a.view == other.view && a.incarnation == other.incarnation && a.Status == other.Status && a.Copying == other.Copying &&
		a.Formation.DiskID == other.Formation.DiskID && a.Formation.Stage == other.Formation.Stage && a.Formation.sameGroup(&other.Formation) &&
		slices.Equal(a.Vector, other.Vector)
}

func (p *formPoll) open() bool { return p.nonce != 0 }

// due reports whether the request must be sent again.
func (p *formPoll) due(now Time) bool { return p.open() && now >= p.repeatAt }

func (p *formPoll) repeat(at Time) { p.repeatAt = at }

func (p *formPoll) request(own *Formation) []byte { return formBody.Append(nil, &Form{p.nonce, *own}) }

func (p *formPoll) received() *formAnswers { return &p.answers }

// asksBack reports whether a request is to be answered with a request, because the formation in it
// is news. That happens once for each poll of the sender.
func (p *formPoll) asksBack(from ReplicaID, f *Form) bool {
	a, theirs := p.answers[from], &f.Formation
	known := a != nil && a.Formation.DiskID == theirs.DiskID && a.Formation.Stage == theirs.Stage && a.Formation.Epoch == theirs.Epoch
	if known || p.askedBack[from] == f.Nonce {
		return false
	}
	p.askedBack[from] = f.Nonce
	return true
}

// record keeps an answer. It returns false if the answer is outdated.
func (p *formPoll) record(from ReplicaID, a *formAnswer, ignore func(Reason)) bool {
	switch was := p.answers[from]; {
	case !p.open() || a.Nonce != p.nonce:
		ignore(IgnoredStaleNonce)
		return false
	case was != nil && was.Formation.newerThan(&a.Formation):
		ignore(IgnoredDuplicate) // a newer answer arrived first
		return false
	case was != nil && was.sameAs(a):
		ignore(IgnoredDuplicate)
	}
	p.answers[from] = a
	return true
}

// firstRound returns the formation in the stage Formed, once no other participant has served. A
// replica without which the group forms joins it when it has served.
func (p *formPoll) firstRound(m *members, own Formation) (next Formation, ok bool) {
	disks := make([]uint64, m.size())
	disks[m.self] = own.DiskID
	for _, r := range m.others() {
		switch a := p.answers[r]; {
		case own.Source.absent(r):
		case a == nil || !a.Formation.sameAttempt(&own):
			return own, false
		default:
			disks[r] = a.Formation.DiskID
		}
	}
	own.Stage, own.Members = Formed, disks
	return own, !own.Source.absent(m.self)
}

// secondRound returns the formation in the stage Served, once all participants have formed with the
// same disks. If one of those disks has been replaced, they never will, and it returns another
// attempt. After the last generation there is none, and the group stays closed.
func (p *formPoll) secondRound(m *members, own Formation) (next Formation, ok bool) {
	agreed := true
	for _, r := range m.others() {
		switch a := p.answers[r]; {
		case own.Source.absent(r):
		case a != nil && !own.bootstrapNode(r, a.Formation.DiskID):
			e, ok := own.Epoch.Next()
			return own.attempt(e, own.Source), ok
		case a == nil || a.Formation.Stage != Formed || !own.sameGroup(&a.Formation):
			agreed = false
		}
	}
	own.Stage = Served
	return own, agreed
}

// withState returns the answers of the members of a group that have their state.
func (p *formPoll) withState(group *Formation) (all []*formAnswer) {
	for _, a := range p.answers {
		if a != nil && a.Status.hasState() && group.sameGroup(&a.Formation) {
			all = append(all, a)
		}
	}
	return all
}
