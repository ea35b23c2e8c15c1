package health

import "github.com/anodekv/anode/shard/admin"

// ofRestore reports that a restore has closed the shard.
func (s *diagnosis) ofRestore() admin.Problem {
	if !s.Presence.Led || !s.Transactions.Restoring {
		return admin.Problem{}
	}
	p := s.problem(admin.CauseRestoring, admin.Warning, "closed to clients until the restore has ended; if it was interrupted, "+
		"repeat `anode restore` with --resume, or run `anode restore --abandon` to serve the keys that it has written")
	p.Resolved = "the restore has ended or was given up, or the shard has no leader"
	return p
}
