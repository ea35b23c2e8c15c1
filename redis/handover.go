package redis

import (
	"slices"
	"strings"
)

// runWithBlocked runs a closed batch, and serves the clients that are blocked on its keys.
//
// That usually takes a second transaction, so that neither side can stall the other. Pushes and
// pops at one shard are short and can only stall together. So they share a transaction.
func (s *server) runWithBlocked(b *batch) {
	var pops []*request
	if onlyPushes(b.requests) {
		if shard, ok := s.shardOf(b.keys); ok {
			pops = s.blocked.claimIf(b.keys, func(w *waiter) bool { return s.popsAt(shard, w) })
		}
	}
	s.runRequests(append(b.requests, pops...))
	if len(pops) > 0 {
		s.serveBlocked(s.blocked.release(pops))
	} else {
		s.serveBlocked(b.keys)
	}
}

func onlyPushes(requests []*request) bool {
	return len(requests) > 0 && !slices.ContainsFunc(requests, func(r *request) bool {
		cmd := r.single[0].data
		return r.multi != nil || cmd == nil || cmd.Name != "lpush" && cmd.Name != "rpush"
	})
}

// popsAt reports whether a waiter is ready for an attempt, and uses only lists of one shard. Call
// it with the mutex of blocked.
func (s *server) popsAt(shard uint32, w *waiter) bool {
	own, ok := s.shardOf(w.keys)
	return ok && own == shard && !w.claimed && !w.failed && !w.data.Streams && !strings.HasPrefix(w.data.Name, "bz")
}
