package health

import (
	"fmt"
	"slices"

	"github.com/anodekv/anode/shard/admin"
)

// Load is how far a replica has read its data from the disk.
type Load struct {
	Begun bool
	// Read counts the bytes of the checkpoint and of the entries after it. Only the size of the
	// Checkpoint is known in advance.
	Read, Checkpoint int64
}

func (l Load) String() string {
	if l.Read < l.Checkpoint {
		return fmt.Sprintf("%d of at least %d MB", l.Read/1e6, l.Checkpoint/1e6)
	}
	return fmt.Sprintf("%d MB so far", l.Read/1e6)
}

// notStarted returns the problem of a replica that the node should have, and that does not run yet.
func (s *diagnosis) notStarted() []admin.Problem {
	failed := func(p admin.Problem) bool {
		return p.Cause == admin.CauseStuck && p.Shard != nil && *p.Shard == s.Group
	}
	notBootstrapped := func(p admin.Problem) bool {
		return p.Severity != admin.Warning && (p.Cause == admin.CauseBootstrap || p.Cause == admin.CauseUnresolved)
	}
	var p admin.Problem
	switch {
	case s.Load.Read == 0 && slices.ContainsFunc(s.node.Reported, failed):
		p = s.problem(admin.CauseRecovering, admin.Failure, "the replica of this node takes no part, because its start has failed")
	case s.Load.Begun:
		p = s.problem(admin.CauseRecovering, admin.Passing, "recovering: the replica loads its data from the disk: %v", s.Load)
	case slices.ContainsFunc(s.node.Reported, notBootstrapped):
		return nil // the node reports what it waits for
	default:
		p = s.problem(admin.CauseRecovering, admin.Passing, "recovering: the replica is about to start")
	}
	p.Logged = true
	if s.Unused {
		p.Severity = admin.Warning // no client needs the shard yet
	}
	return []admin.Problem{p}
}
