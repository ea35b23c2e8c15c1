package server

import (
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/health"
	"github.com/anodekv/anode/shard/journal"
)

// unusedFiles removes what starts have kept of damaged files, when the replicas have recovered.
// Only the [fileWatch] uses it.
type unusedFiles struct {
	// done has the replicas whose directories have no such files, and logDone says the same of the
	// node log.
	done    map[*hosted]bool
	logDone bool
}

// noteRecovered takes the answers of all replicas.
func (h *hostedSet) noteRecovered(replicas []health.Replica) {
	for i := range replicas {
		r := &replicas[i]
		if s := h.find(r.Group); s != nil && r.Err == nil && r.Journal.Complete && r.Status == paxos.Normal && r.Presence.Led {
			s.recovered.Store(true)
		}
	}
}

// remove tries it once for each start of a replica.
func (u *unusedFiles) remove(cfg *Config, replicas []*hosted) {
	try := func(err error) {
		if err != nil {
			cfg.Log.Warn("the node cannot delete files that it no longer needs; it tries again when it restarts", "error", err)
		}
	}
	done := map[*hosted]bool{}
	for _, s := range replicas {
		if !s.recovered.Load() {
			continue
		}
		done[s] = true
		if !u.done[s] {
			try(journal.RemoveUnused(JournalDir(cfg.DataDir, s.Shard)))
		}
	}
	u.done = done
	if !u.logDone && len(done) > 0 && len(done) == len(replicas) {
		u.logDone = true
		try(journal.RemoveUnusedLog(cfg.DataDir))
	}
}
