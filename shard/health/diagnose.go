package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
)

// Diagnose returns all problems of a node, the worst first. It depends only on its arguments, and
// changes nothing.
func Diagnose(now time.Time, n *Node) []admin.Problem {
	all := slices.Clone(n.Reported)
	if o := &n.Offload; o.Mode == offload.On && o.Settled && o.AttachMode == "" {
		all = append(all, admin.Problem{Cause: admin.CauseOffload, Severity: admin.Warning, Text: "the configuration says offload: on, but the node works without offloads and needs more CPU " +
			"time; `anode doctor` shows what is missing: " + o.Why})
	}
	if p, low := n.ofSpace(); low {
		all = append(all, p)
	}
	for i := range n.Replicas {
		s := &diagnosis{&n.Replicas[i], n, now}
		if all = append(all, s.problems()...); s.Role.Serving && s.Transactions.Unanswered != "" {
			all = append(all, s.inDoubt())
		}
	}
	if s := &n.Stranger; s.Lasts(now) {
		text := fmt.Sprintf("a node with another replica key calls from %v: compare the key files of both", s.Addr)
		if len(n.Peers) == 0 {
			text += "; if this host was a member of that cluster and was installed again, it has begun a second one: give it those keys and an empty data directory, and set join"
		}
		all = append(all, admin.Problem{Cause: admin.CauseWrongKey, Severity: admin.Warning, Since: s.Since, Count: s.Count, Text: text,
			Resolved: "no node with another key calls any more"})
	}
	all = withRefusals(all, n.Replicas)
	for i := range n.Peers {
		all = withoutSymptoms(now, all, &n.Peers[i])
	}
	all = withRejections(now, all, n.Peers)
	sortProblems(all)
	return all
}

// withRefusals adds one problem for all replicas that the kernel has refused, for instance because
// it has no slot left. A problem of all offloads of the node takes its place.
func withRefusals(all []admin.Problem, replicas []Replica) []admin.Problem {
	var refused []*Replica
	for i := range replicas {
		if s := &replicas[i]; s.Offload.Offered != replica.NoOffloads && s.Offload.Err != nil {
			refused = append(refused, s)
		}
	}
	if len(refused) == 0 || slices.ContainsFunc(all, func(p admin.Problem) bool { return p.Cause == admin.CauseOffload && p.Shard == nil }) {
		return all
	}
	return append(all, admin.Problem{Cause: admin.CauseOffload, Severity: admin.Warning, Text: fmt.Sprintf(
		"the node runs %d of its %d replicas without offloads, which needs more CPU time; the first is that of shard %d: %v",
		len(refused), len(replicas), refused[0].Group, refused[0].Offload.Err)})
}

// withoutSymptoms removes the problems that only follow from another bootstrap. Its frames look as
// if they had another key, and its replicas as if they were silent.
func withoutSymptoms(now time.Time, all []admin.Problem, other *Peer) []admin.Problem {
	lately := other.WasForeign && !other.Rejected.Lasts(now)
	return slices.DeleteFunc(all, func(p admin.Problem) bool {
		return p.Member == other.Name && (p.Cause == admin.CauseWrongKey && lately || p.Cause == admin.CauseSilent && other.Foreign)
	})
}

// withRejections adds the nodes whose frames the discovery endpoint rejects, unless the replicas
// have reported the same.
func withRejections(now time.Time, all []admin.Problem, peers []Peer) []admin.Problem {
	severity := admin.Warning
	if !admin.Ready(all) {
		severity = admin.Failure // it can be why the node is not ready
	}
	for _, other := range peers {
		if !other.Rejected.Lasts(now) {
			continue
		}
		p := rejection(severity, other.Name, other.Rejected.Why)
		p.Since, p.Count = other.Rejected.Since, other.Rejected.Count
		if !slices.ContainsFunc(all, func(r admin.Problem) bool { return r.Cause == p.Cause && r.Member == p.Member }) {
			all = append(all, p)
		}
	}
	return all
}

// rejection returns the problem that frames of another node are rejected.
func rejection(severity admin.Severity, name string, why replica.Rejection) admin.Problem {
	p := admin.Problem{Severity: severity, Member: name, Resolved: "frames from " + name + " are no longer rejected"}
	switch why {
	case replica.WrongKey:
		p.Cause = admin.CauseWrongKey
		p.Text = "frames from " + name + " have a wrong MAC and are rejected: the two nodes have different keys; give both the same key file, and " +
			"restart the one that had the wrong key"
	case replica.OtherCluster:
		p.Cause = admin.CauseOtherCluster
		p.Text = "frames from " + name + " are of another cluster and are rejected: compare the key cluster in the files of both nodes"
	default:
		p.Cause = admin.CauseOtherVersion
		p.Text = "frames from " + name + " cannot be read and are rejected: it runs another version of anode; upgrade all nodes to the same"
	}
	return p
}
