package leader

import "github.com/anodekv/anode/paxos/wire"

// turnTrips is how many round trips another transaction needs to free a key: from the leader to its
// client and back, and through the log, for each of two phases.
const turnTrips = 4

// SetRoundTrip sets the round trip to the followers. Clients are taken to be as far away. If that
// is far, requests wait longer for locks and reservations of other transactions.
func (l *Leader) SetRoundTrip(d wire.Duration) { l.reservations.turn = turnTrips * d }

// prepareWait returns how long a Prepare waits for a lock.
func (l *Leader) prepareWait() wire.Duration { return max(l.cfg.LockTimeout, l.reservations.turn) }

// length returns how long a key stays reserved for a client that does not commit.
func (s *reservations) length() wire.Duration { return max(reservationTime, s.turn) }

// memory returns for how long a key stays contended.
func (s *reservations) memory() wire.Duration { return max(contendedTime, 2*s.turn) }
