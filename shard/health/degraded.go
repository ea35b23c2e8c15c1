package health

import (
	"cmp"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/paxos/fitness"
	"github.com/anodekv/anode/shard/admin"
)

// symptoms say what was measured of a degraded node or link, and where to look. They have no
// figures, so that one line reports all shards.
var symptoms = map[fitness.Cause]string{
	fitness.Latency:   "its round trips take much longer than the others'; look at the network",
	fitness.Loss:      "it loses many more packets than the others; look at cables, NICs and firewalls",
	fitness.Processor: "its process often stands still; look at its CPU limit, at other programs, and at swapping",
	fitness.Disk:      "its disk is much slower than the others'; look at the disk, and at other programs that use it",
	fitness.Clients:   "most clients reach the other nodes, and get no answer from it; look at firewalls and routes",
}

// ofFitness returns the problem that a member is degraded, or that the link to it is bad.
func (s *diagnosis) ofFitness(r wire.ReplicaID) (p admin.Problem) {
	seen, name, self := &s.Presence, s.Members[r], s.Members[s.ReplicaRef.Replica]
	v := seen.Degraded[r]
	symptom := cmp.Or(symptoms[v.Cause], "it is much slower than the others")
	switch {
	case seen.Members[r].State == paxos.MemberCutOff:
		p, v.Since = s.cut(admin.Warning, self, name), seen.Members[r].Since
	case r == seen.Leader && s.cutOff():
		p, v.Since = s.cut(admin.Failure, name, self), seen.LedAt
	case r == seen.Leader && seen.Unheard:
		p = s.cut(admin.Warning, self, name)
	case v.Cause == fitness.None:
		return p
	case v.Link:
		p = s.problem(admin.CauseBadLink, admin.Warning, "the link between %s and %s is bad: %s", self, name, symptom)
	case v.Delay == 0:
		p = s.problem(admin.CauseDegraded, admin.Warning, "%s was sick as the leader, and is passed over for a while: %s", name, symptom)
	default:
		p = s.problem(admin.CauseDegraded, admin.Warning, "%s is sick: %s", name, symptom)
	}
	if p.Member = name; v.Since != 0 {
		p.Since = s.at(v.Since)
	}
	return p
}

// cutOff reports whether the shard has a leader that this replica has not heard for some time.
func (s *diagnosis) cutOff() bool { return s.Presence.CutOff && !s.ledLately() }

func (s *diagnosis) cut(severity admin.Severity, from, to string) admin.Problem {
	return s.problem(admin.CauseBadLink, severity, "the link from %s to %s is cut: both nodes run, and the shard serves with one member less; "+
		"look at firewalls and routes", from, to)
}
