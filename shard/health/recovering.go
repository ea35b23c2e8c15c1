package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/admin"
)

// recovering returns the problem of a replica that cannot stand in for another member yet.
func (s *diagnosis) recovering() admin.Problem {
	what := "copies data from the other members; a restart would start the copy again"
	switch {
	case s.Presence.Copy.Bytes > 0:
		what = "copies data from the other members: " + s.copied() + "; a restart would start the copy again"
	case s.Status != paxos.Normal:
	case s.Role.Leads || s.Presence.Unsaved:
		what = "writes its data to the disk, and acknowledges nothing until then; do not stop another node"
	default:
		what = "fetches the writes that it has missed; do not stop another node"
	}
	p := s.problem(admin.CauseRecovering, admin.Passing, "recovering: the replica %s", what)
	p.Since = s.at(max(s.Presence.Since, s.Presence.InStepAt))
	return p
}

// othersCopy reports whether the replica leads, and only waits for members that recover from it, as
// after a power loss.
func (s *diagnosis) othersCopy() bool {
	return s.Role.Leads && !slices.ContainsFunc(s.Presence.Members[:len(s.Members)], func(m paxos.Member) bool {
		return m.State != paxos.MemberPresent && m.State != paxos.MemberRecovering
	})
}

// copied says how far a snapshot has come, and how long the rest takes at the speed so far.
func (s *diagnosis) copied() string {
	c := &s.Presence.Copy
	if c.Size <= c.Bytes { // the size is an estimate
		return fmt.Sprintf("%d MB so far", c.Bytes/1e6)
	}
	left := time.Duration(float64(s.Now.Sub(c.Began)) * float64(c.Size-c.Bytes) / float64(c.Bytes))
	return fmt.Sprintf("%d of %d MB, about %v left", c.Bytes/1e6, (c.Size-1)/1e6+1, max(left.Round(time.Second), time.Second))
}

// ofSlowCopy returns the problem that a member or a new node cannot catch up with the writes.
func (s *diagnosis) ofSlowCopy() admin.Problem {
	if !s.Presence.Outrun {
		return admin.Problem{}
	}
	p := s.problem(admin.CauseSlowCopy, admin.Warning, "a node that copies the shard is too slow for its writes, and may never catch up: "+
		"write less for a while, or look at the network, disk and processor of the node that is recovering")
	p.Resolved = "no copy lags behind the writes any more"
	return p
}
