package participant

import "github.com/anodekv/anode/txn"

// quotaKey is the key by which sessions are counted.
type quotaKey struct {
	host        string // of the client
	deletesOnly bool   // the session admits only deletes
}

// quotaFor returns the quota for a session: for old, or for a new session if old is nil. No host
// gets more sessions than are free for others. So one host can take half of the sessions, and never
// all.
func (s *State) quotaFor(old *session, o *txn.OpenSession) (q quotaKey, ok bool) {
	q.host = o.Host
	if old != nil && !old.deletesOnly {
		return q, true
	}
	if free := maxSessions - (len(s.sessions) - s.deleteSessions); s.quota[q] < free {
		return q, true
	}
	q.deletesOnly = true
	return q, o.DeletesOnly && (old != nil || s.quota[q] < maxDeleteSessions-s.deleteSessions)
}

// count adds a session to the quota, and uncount removes it.
func (s *State) count(of *session, q quotaKey) {
	of.quotaKey = q
	s.quota[q]++
	if q.deletesOnly {
		s.deleteSessions++
	}
}

func (s *State) uncount(of *session) {
	if s.quota[of.quotaKey]--; s.quota[of.quotaKey] == 0 {
		delete(s.quota, of.quotaKey)
	}
	if of.deletesOnly {
		s.deleteSessions--
	}
}
